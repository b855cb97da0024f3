"""The log's LMDB table while it is being repaired: it may have holes, and its end may move."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Final

from storage.durable import write_durably
from storage.env import LmdbEnv
from storage.format import key_u64, u64_key
from storage.log_records import HOLE, LogRecord, decoded, patch_records
from storage.log_table import COMMITTED_KEY, DATABASE, read_base, write_base
from storage.meta import LmdbMeta
from storage.salvage.replacement import aside_path
from storage.tail_doubt import TailDoubt, add_doubt, add_evidence

BATCH_RECORDS: Final = 1024
"""Records written in one transaction."""


class DamagedLog:
    """A log under repair, which may have holes. Its LMDB pages are sound.

    It implements `PatchableLog`.

    Attributes:
        base: index and chain digest of the entry before the first.
        damaged: the holes that are known; `find_holes` finds all.
    """

    def __init__(self, env: LmdbEnv) -> None:
        self.env = env
        self.meta = LmdbMeta(env)
        self.damaged: set[int] = set()
        self._db = env.database(DATABASE)
        with env.read() as txn:
            self.base = read_base(env, txn)
            cursor = txn.cursor(self._db)
            self.last_index = max(key_u64(cursor.key()) if cursor.last() else 0, self.base[0])

    @property
    def committed_index(self) -> int:
        """The stored commit index."""
        return int.from_bytes(self.meta.get(COMMITTED_KEY.decode()) or b"", "little")

    def store_committed(self, index: int) -> None:
        """Set the stored commit index."""
        self.meta.put_many({COMMITTED_KEY.decode(): index.to_bytes(8, "little")})

    def stored(self, index: int) -> bytes | None:
        """The bytes of a record, sound or not."""
        with self.env.read() as txn:
            return txn.get(u64_key(index), db=self._db)

    def sound_record(self, index: int) -> LogRecord | None:
        """The record at `index`; None if it is damaged or not in the log."""
        return decoded(self.env, index, self.stored(index)) if index > 0 else None

    def digest(self, index: int) -> bytes | None:
        """The chain digest at an entry or at the base, if it can be read."""
        if index == self.base[0]:
            return self.base[1]
        record = self.sound_record(index)
        return record.digest if record else None

    def patch(self, records: Mapping[int, LogRecord]) -> None:
        """Fill holes; durable on return."""
        patch_records(self.env, records)
        self.damaged.difference_update(records)

    def put(self, records: Iterable[tuple[int, bytes]]) -> None:
        """Store encoded records by index, with a hole for each index that they skip."""
        filled = self._without_gaps(records)
        while batch := list(islice(filled, BATCH_RECORDS)):
            with self.env.write() as txn:
                for index, record in batch:
                    key = u64_key(index)
                    if not txn.put(key, record, append=True, db=self._db):
                        txn.put(key, record, db=self._db)

    def find_holes(self) -> None:
        """Mark each record that is damaged, or that the next one does not vouch for."""
        after = None
        for index in range(self.last_index, self.base[0], -1):
            record = self.sound_record(index)
            if not record or (after and not after.follows(record.digest)):
                self.damaged.add(index)
            after = record
        left = ((index, self.stored(index) or b"") for index in sorted(self.damaged))
        self.put((index, HOLE + record) for index, record in left if not record.startswith(HOLE))

    def holes_after(self, index: int) -> list[int]:
        """The holes that a replay from that entry would meet."""
        return [hole for hole in self.damaged if hole > index]

    def cut(self, last_kept: int) -> None:
        """Remove the later entries, and record that the log lacks them."""
        self._set_aside(last_kept + 1, self.last_index)
        add_evidence(self.meta, self.last_index, self.committed_index)
        add_doubt(self.meta, TailDoubt(last_kept, self.last_index))
        self.store_committed(min(self.committed_index, last_kept))
        self.delete_after(last_kept)

    def delete_after(self, last_kept: int) -> None:
        """Remove the later entries."""
        while self.last_index > last_kept:
            kept = max(last_kept, self.last_index - BATCH_RECORDS)
            with self.env.write() as txn:
                for index in range(self.last_index, kept, -1):
                    txn.delete(u64_key(index), db=self._db)
                    self.damaged.discard(index)
            self.last_index = kept

    def clear(self) -> None:
        """Remove all entries and the base, and record that the log lacks them."""
        self._set_aside(self.base[0] + 1, self.last_index)
        add_doubt(self.meta, TailDoubt(0, self.last_index))
        self.store_committed(0)
        with self.env.write() as txn:
            txn.drop(self._db, delete=False)
            self.base = read_base(self.env, txn)
        self.last_index = 0
        self.damaged.clear()

    def continues(self, index: int, digest: bytes) -> bool:
        """Whether the log is known to have that chain digest at an entry, readable or not."""
        after = self.sound_record(index + 1)
        return self.digest(index) == digest or (after is not None and after.follows(digest))

    def begin_after(self, index: int, digest: bytes) -> None:
        """Remove the entries up to `index`, for which a snapshot stands."""
        removed = range(self.base[0] + 1, min(index, self.last_index) + 1)
        self._set_aside(removed.start, removed.stop - 1)
        with self.env.write() as txn:
            write_base(self.env, txn, index, digest)
            for at in removed:
                txn.delete(u64_key(at), db=self._db)
        self.base, self.last_index = (index, digest), max(index, self.last_index)
        self.damaged.difference_update(removed)

    def extend_back(self, index: int, digest: bytes, at_base: LogRecord) -> None:
        """Begin after an earlier entry, with holes up to the record of the present base."""
        base, holes = self.base[0], range(index + 1, self.base[0])
        with self.env.write() as txn:
            write_base(self.env, txn, index, digest)
            for at in holes:
                txn.put(u64_key(at), HOLE, db=self._db)
            txn.put(u64_key(base), self.env.records.encode_log(base, *at_base), db=self._db)
        self.base = index, digest
        self.damaged.update(holes)

    def _set_aside(self, first: int, last: int) -> None:
        if first <= last:
            records = filter(None, map(self.stored, range(first, last + 1)))
            write_durably(aside_path(self.env.path / f"entries-{first}-{last}"), records)

    def _without_gaps(self, records: Iterable[tuple[int, bytes]]) -> Iterator[tuple[int, bytes]]:
        for index, record in records:
            if index > self.base[0]:
                yield from ((skipped, HOLE) for skipped in range(self.last_index + 1, index))
                self.last_index = max(self.last_index, index)
                yield index, record
