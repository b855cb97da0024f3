"""Copy what can be read from the log's damaged LMDB file into a new one.

A record that the B-tree still reaches is taken if its checksum holds. Other pages may hold deleted
records, so theirs are taken only where the digest chain vouches for them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from itertools import groupby
from pathlib import Path

from storage import meta
from storage.archive import archived
from storage.data_directory import archive_path
from storage.env import LmdbEnv
from storage.errors import CorruptionError
from storage.format import GENESIS_DIGEST, corruption, key_u64, unseal
from storage.log_records import LogRecord, decoded, patch_verified
from storage.log_table import BASE, BASE_KEY, DATABASE, write_base
from storage.salvage.damaged_log import BATCH_RECORDS, DamagedLog
from storage.salvage.meta_copy import read_meta_copy
from storage.salvage.raw_lmdb import RawLmdb
from storage.segment import read_segment


class LogPages:
    """Copies what is readable from a log's damaged LMDB file, `raw`, into a new environment."""

    def __init__(self, raw: RawLmdb, env: LmdbEnv, directory: Path) -> None:
        self._raw, self._env, self._directory = raw, env, directory
        self._tree = raw.tree(DATABASE)

    def copy_meta(self) -> bool:
        """Copy the metadata; False if its older copy had to fill in. Raises CorruptionError."""
        tree, values = self._raw.tree(meta.DATABASE), {}
        for key, record in self._raw.records(tree):
            with suppress(CorruptionError):
                value = unseal(meta.DATABASE, key, record, file="", name="")
                values[key.decode()] = value
        is_whole = tree is not None and 0 < len(values) == tree.records
        older = {} if is_whole else read_meta_copy(self._directory)
        if older is None:
            what = "the node's identity and its second copy are both unreadable"
            raise corruption(str(self._directory), meta.DATABASE, "", what)
        meta.LmdbMeta(self._env).put_many(older | values)
        return is_whole

    def copy_entries(self, snapshots: Mapping[int, bytes]) -> DamagedLog:
        """Copy the base record and the entries that the B-tree reaches."""
        index, digest = self._stated_base() or self._guess_base(snapshots)
        with self._env.write() as txn:
            write_base(self._env, txn, index, digest)
        log = DamagedLog(self._env)
        records = ((key_u64(key), stored) for key, stored in self._raw.records(self._tree))
        log.put(record for record in records if decoded(self._env, *record))
        return log

    def fill_holes(self, log: DamagedLog) -> None:
        """Take the missing entries from pages that the B-tree no longer reaches."""
        for batch, _ in groupby(sorted(log.damaged, reverse=True), _batch_of):
            patch_verified(log, [copy for copy in self._copies(batch) if copy[0] in log.damaged])

    def stated_end(self) -> int | None:
        """The last entry by LMDB's count of records, if that and the base can be read."""
        base = self._stated_base()
        return base[0] + self._tree.records - bool(base[0]) if self._tree and base else None

    def highest_index(self) -> int:
        """The last entry in any page."""
        for batch in sorted(self._pages_by_batch, reverse=True):
            if copies := list(self._copies(batch)):
                return max(copies)[0]
        return 0

    @cached_property
    def _pages_by_batch(self) -> dict[int, set[int]]:
        pages = defaultdict(set)
        for number, node in self._raw.all_leaves():
            if len(node.key) == len(BASE_KEY):
                pages[_batch_of(key_u64(node.key))].add(number)
        return pages

    def _stored(self, batch: int) -> Iterator[tuple[int, bytes]]:
        for number in self._pages_by_batch.get(batch, ()):
            for node in self._raw.leaf(number):
                yield key_u64(node.key), self._raw.value(node)

    def _copies(self, batch: int) -> Iterator[tuple[int, LogRecord]]:
        for index, stored in self._stored(batch):
            if record := decoded(self._env, index, stored):
                yield index, record

    def _stated_base(self) -> tuple[int, bytes] | None:
        _, first = next(self._raw.records(self._tree), (b"", b""))
        is_empty = self._tree is not None and self._tree.is_empty
        return (0, GENESIS_DIGEST) if is_empty or decoded(self._env, 1, first) else _base_in(first)

    def _guess_base(self, snapshots: Mapping[int, bytes]) -> tuple[int, bytes]:
        known = [base for _, stored in self._stored(0) if (base := _base_in(stored))]
        for _, _, file in archived(archive_path(self._directory))[-1:]:
            with suppress(CorruptionError):
                segment = read_segment(file, self._env.cipher)
                known.append((segment.last_index, segment.last_chain_digest))
        if known:
            return max(known)
        has_first = any(index == 1 for index, _ in self._copies(0))
        counts_all = self._tree is not None and self._tree.records >= self.highest_index() > 0
        if has_first or counts_all or not snapshots:
            return 0, GENESIS_DIGEST
        return min(snapshots.items())


def _batch_of(index: int) -> int:
    return index // BATCH_RECORDS


def _base_in(record: bytes) -> tuple[int, bytes] | None:
    try:
        index, digest = BASE.unpack(unseal(DATABASE, BASE_KEY, record, file="", name=""))
    except CorruptionError:
        return None
    return index, digest
