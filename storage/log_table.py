"""The log's LMDB table: entries by index, the base record and the commit index.

Entries are opaque bytes at consecutive indexes, the first is 1. It must not know what an entry
means, nor of the write-ahead log in front of it (`storage.journal`).

Invariants
    - indexes are contiguous from `first_index` to `last_index`;
    - each record carries its CRC32C and a digest chained over all entries before it, also over
      those dropped by `delete_prefix`: the base record keeps the digest of the last one dropped;
    - a removed tail is in a flushed quarantine file before it leaves the log;
    - what is noted as committed is never removed from the end;
    - a write to a damaged page raises CorruptionError and changes nothing.

Threads: `append`, `truncate_suffix`, `delete_prefix` and `begin_after` belong to the one writer
thread; reads may run in any thread. The base record is the sealed record of key 0: u64 index, 16
bytes chain digest. The committed index is the key `committed_index` (u64) of the meta database.
"""

from __future__ import annotations

import struct
from bisect import bisect_right
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import accumulate
from pathlib import Path
from typing import Final, NamedTuple

import lmdb

from storage import meta
from storage.env import LmdbEnv
from storage.errors import CorruptionError, EntryNotFoundError
from storage.format import (
    ENTRY_BYTES_MAX,
    GENESIS_DIGEST,
    corruption,
    encode_log_record,
    key_u64,
    next_chain_digest,
    seal,
    u64_key,
    u64_keys,
    unseal,
)
from storage.log_records import HOLE, LogRecord, entry_range, patch_records
from storage.pacing import paced
from storage.page_layout import KeyRange
from storage.segment import QUARANTINE, SegmentHeader, check_removable, write_segment

DATABASE: Final = "log"

TAIL_ENTRIES_CHECKED: Final = 64
"""Entries at the end of the log that opening verifies; the rest is verified by scan or verify."""

_SLICE_BYTES: Final = 4 * 1024 * 1024  # longest stretch read in one read transaction
_SLICE_ENTRIES: Final = 4096
_BULK_BYTES: Final = 128 * 1024  # most of one call to LMDB, so that `paced` can pause in between
_BULK_ENTRIES: Final = 256
BASE_KEY: Final = u64_key(0)
BASE = struct.Struct("<Q16s")
COMMITTED_KEY: Final = b"committed_index"
_COMMITTED = struct.Struct("<Q")


Records = list[tuple[int, bytes]]
"""Encoded log records by index, in order."""


class RecordRun(NamedTuple):
    """Encoded log records at consecutive indexes, from `first` on."""

    first: int
    records: list[bytes]

    @property
    def last(self) -> int:
        return self.first + len(self.records) - 1

    def parts(self, bytes_max: int, entries_max: int) -> Iterator[RecordRun]:
        """Split it into runs within both limits, except where one record is larger."""
        start = 0
        while records := self.records[start : start + entries_max]:
            if sum(map(len, records)) > bytes_max:
                count = bisect_right(list(accumulate(map(len, records))), bytes_max)
                del records[max(count, 1) :]
            yield RecordRun(self.first + start, records)
            start += len(records)


class LogTable:
    """The LMDB table of a node's log entries, with its base record and commit index.

    Attributes:
        damaged: the entries that a read found damaged, until they are patched.
    """

    def __init__(self, env: LmdbEnv) -> None:
        """Open the log and verify its base and its last entries.

        Args:
            env: the log environment, opened with the database "log".

        Raises:
            CorruptionError: base, bounds, or one of the last entries is damaged.
        """
        self._env = env
        self.cipher = env.cipher
        self._db = env.database(DATABASE)
        self._committed: int | None = None  # loaded lazily
        self.damaged: set[int] = set()
        while True:
            try:
                self._load_and_check_tail()
            except EntryNotFoundError:
                first_index = self.first_index
                self.look_again()
                if self.first_index == first_index:  # otherwise the node has just pruned the log
                    raise
            else:
                return

    def _load_and_check_tail(self) -> None:
        with self._env.read() as txn:
            self._base = read_base(self._env, txn)
            self._last_index = self._read_last_index(txn)
            start = max(self.first_index, self._last_index - TAIL_ENTRIES_CHECKED + 1)
            for index in range(start - 1, self._last_index):
                if txn.get(u64_key(index), b"", db=self._db).startswith(HOLE):
                    start = index + 2  # known damage; a scan reads the entry before its start
        self._last_digest = self.chain_digest(self._last_index)
        for _ in self.scan(start):
            pass  # scan verifies what it yields

    @property
    def first_index(self) -> int:
        """Index of the first entry stored, or that the next append gets when there is none."""
        return self._base[0] + 1

    def look_again(self) -> None:
        """Reload `first_index`, since another process may have pruned the log."""
        with self._env.read() as txn:
            self._base = read_base(self._env, txn)

    @property
    def last_index(self) -> int:
        """Index of the last entry, stored or dropped as prefix; 0 for a new log."""
        return self._last_index

    @property
    def last_chain_digest(self) -> bytes:
        """Chain digest of entry `last_index`; 16 zero bytes for a new log."""
        return self._last_digest

    @property
    def committed_index(self) -> int:
        """Highest stored commit index; 0 if none was stored.

        This is a lower bound, because it is written with later appends. Raises CorruptionError.
        """
        if self._committed is None:
            with self._env.read() as txn:
                record = txn.get(COMMITTED_KEY, db=self._env.database(meta.DATABASE))
            self._committed = 0 if record is None else self._unsealed(record)
        return self._committed

    def append(self, entries: Sequence[tuple[int, bytes]], *, committed: int = 0) -> None:
        """Append entries in one transaction; all are durable on return, or none is there.

        Args:
            entries: (log_index, entry) pairs, contiguous from `last_index + 1`; entries of at
                most ENTRY_BYTES_MAX bytes. An empty sequence does nothing.
            committed: commit index to store with them, if higher than the stored one.

        Raises:
            ValueError: an index is not the next one, or an entry is too long; nothing is written.
            DiskFaultError: the commit failed; the process must stop.
        """
        if entries:
            run, digest = self._sealed(entries)
            self._put(run, max(committed, self.committed_index))
            self._committed = max(committed, self.committed_index)
            self._last_index = run.last
            self._last_digest = digest

    def _sealed(self, entries: Sequence[tuple[int, bytes]]) -> tuple[RecordRun, bytes]:
        """Validate and encode the next entries; return the records and the last chain digest."""
        expected = self._last_index
        digest = self._last_digest
        records: list[bytes] = []
        for index, entry in entries:
            expected += 1
            if index != expected:
                raise ValueError(f"entry of index {index} where index {expected} is next")
            if len(entry) > ENTRY_BYTES_MAX:
                raise ValueError(f"entry {index}: {len(entry)} bytes exceed {ENTRY_BYTES_MAX}")
            digest = next_chain_digest(digest, entry)
            records.append(self._env.records.encode_log(index, digest, entry))
        return RecordRun(self._last_index + 1, records), digest

    def _put(self, run: RecordRun, committed: int) -> None:
        """Write records and the commit index in one transaction; durable on return."""
        with self._env.write(KeyRange(DATABASE, u64_key(run.first)), meta.ALL_KEYS) as txn:
            cursor = txn.cursor(self._db)
            for part in paced(run.parts(_BULK_BYTES, _BULK_ENTRIES)):
                items = zip(u64_keys(part.first, part.last), part.records, strict=True)
                _, added = cursor.putmulti(items, append=True)
                if added != len(part.records):
                    what = "an entry that is not known is stored at or after this index"
                    raise corruption(self._env.file, DATABASE, f"index {part.first}", what)
            if committed:
                self._note_committed(txn, committed)

    def read(self, index: int) -> bytes:
        """Return the entry at `index`, its record verified.

        Raises:
            EntryNotFoundError: `index` is not in `first_index..last_index`.
            CorruptionError: the record is damaged or missing.
        """
        return self._record(index)[1]

    def sound_record(self, index: int) -> LogRecord | None:
        """Return the record at `index`; None if it is damaged or not in the log."""
        try:
            return LogRecord(*self._record(index))
        except CorruptionError, EntryNotFoundError:
            return None

    def stored_record(self, index: int) -> bytes:
        """Return the bytes that LMDB holds for `index`, unverified; empty if there are none."""
        with self._env.read() as txn:
            return txn.get(u64_key(index), db=self._db) or b""

    def patch(self, records: Mapping[int, LogRecord]) -> None:
        """Replace damaged records, on any thread; durable on return."""
        patch_records(self._env, records)
        self.damaged.difference_update(records)

    def chain_digest(self, index: int) -> bytes:
        """Return the chain digest (16 bytes) of entry `index`, or of the base `first_index - 1`.

        Raises:
            EntryNotFoundError: `index` is not in `first_index - 1..last_index`.
            CorruptionError: the record is damaged or missing.
        """
        base_index, base_digest = self._base  # one read: the writer replaces both at once
        if index != base_index:
            try:
                return self._record(index)[0]
            except EntryNotFoundError:
                base_index, base_digest = self._base
                if index != base_index:  # otherwise a concurrent prune just made it the base
                    raise
        return base_digest

    def scan(self, start: int, stop: int | None = None) -> Iterator[tuple[int, bytes]]:
        """Yield (log_index, entry) from `start` up to, not including, `stop`; verify each.

        CRC, index and chain digest are checked. Read transactions are short: a slow consumer pins
        no pages. Without `stop` it ends at the entry that is last when the scan starts.

        Raises:
            EntryNotFoundError: `start` or `stop - 1` is outside of the log.
            CorruptionError: an entry is damaged or missing, or the chain breaks.
        """
        end = self._last_index + 1 if stop is None else stop
        if start == end or (stop is not None and start > stop):
            return
        if start < self.first_index or end > self._last_index + 1 or start > end:
            raise self._not_found(
                start if not self.first_index <= start <= self._last_index else end - 1
            )
        digest = self.chain_digest(start - 1)
        while start < end:
            for index, record in self._slice(start, end):
                found, entry = self._decode(index, record)
                digest = next_chain_digest(digest, entry)
                if found != digest:
                    what = f"chain digest is {found.hex()}, the entries give {digest.hex()}"
                    raise corruption(self._env.file, DATABASE, f"index {index}", what)
                yield index, entry
                start = index + 1

    def truncate_suffix(self, first_removed: int, quarantine_dir: Path, reason: str) -> Path | None:
        """Remove the entries from `first_removed` on, after writing them to a quarantine file.

        Args:
            first_removed: first index to go; at least `first_index`.
            quarantine_dir: where the file goes (`DataDirectory.quarantine_path`).
            reason: why, for the person who reads the file.

        Returns:
            The quarantine file, or None when there was nothing to remove.

        Raises:
            ValueError: `first_removed` reaches below `first_index`, or is committed.
            DiskFaultError: file or commit failed; the process must stop.
        """
        check_removable(first_removed, self.first_index, self.committed_index)
        if first_removed > self._last_index:
            return None
        digest = self.chain_digest(first_removed - 1)
        header = SegmentHeader(first_removed, self._last_index, digest, reason)
        path = write_segment(
            quarantine_dir, QUARANTINE, header, self._raw(first_removed), self.cipher
        )
        with self._env.write(entry_range(first_removed, header.last_index)) as txn:
            self._delete(txn, first_removed, header.last_index)
            self._last_index = first_removed - 1  # before the commit, as in delete_prefix
            self._last_digest = digest
        return path

    def check_prefix(self, before: int) -> None:
        """Check the pages of a coming `delete_prefix`, without holding up any writer."""
        with self._env.read() as txn:
            self._env.check_layout(txn.id(), [entry_range(0, before - 1)])

    def delete_prefix(self, before: int) -> None:
        """Drop the entries below `before`; the chain stays checkable. Durable on return.

        Args:
            before: first index that stays, at most `last_index + 1`. Lower than `first_index`:
                nothing happens.

        Raises:
            ValueError: `before` is beyond `last_index + 1`.
            DiskFaultError: the commit failed; the process must stop.
        """
        if before > self._last_index + 1:
            raise ValueError(f"cannot drop before {before}: the log ends at {self._last_index}")
        if before <= self.first_index:
            return
        digest = self.chain_digest(before - 1)
        first = self.first_index
        with self._env.write(entry_range(0, before - 1)) as txn:
            write_base(self._env, txn, before - 1, digest)
            self._delete(txn, first, before - 1)
            # Set before the commit, so that readers report the entry as pruned, not corrupt.
            self._base = (before - 1, digest)

    def begin_after(self, index: int, chain_digest: bytes) -> None:
        """Discard all entries and restart the log after the snapshot at `index`.

        Used when a node installs a snapshot beyond the end of its log. Durable on return. `index`
        becomes the commit index, since snapshots hold only committed state.

        Args:
            index: the entry before the next one; beyond `last_index`.
            chain_digest: of that entry, 16 bytes.

        Raises:
            ValueError: `index` is not beyond the end, or the digest has another length.
            DiskFaultError: the commit failed; the process must stop.
        """
        if index <= self._last_index or len(chain_digest) != len(GENESIS_DIGEST):
            raise ValueError(
                f"cannot begin after {index} ({len(chain_digest)} digest bytes): the log ends at "
                f"{self._last_index}"
            )
        with self._env.write(KeyRange(DATABASE), meta.ALL_KEYS) as txn:
            txn.drop(self._db, delete=False)
            write_base(self._env, txn, index, chain_digest)
            self._note_committed(txn, index)
            # Set before the commit, as in delete_prefix.
            self._base = (index, chain_digest)
            self._last_index, self._last_digest = index, chain_digest
        self._committed = index

    def _delete(self, txn: lmdb.Transaction[bytes], first: int, last: int) -> None:
        delete = partial(txn.delete, db=self._db)
        for start in paced(range(first, last + 1, _BULK_ENTRIES)):
            keys = u64_keys(start, min(start + _BULK_ENTRIES - 1, last))
            deque(map(delete, keys), maxlen=0)  # the loop runs inside the iterators

    def _note_committed(self, txn: lmdb.Transaction[bytes], index: int) -> None:
        record = seal(meta.DATABASE, COMMITTED_KEY, _COMMITTED.pack(index))
        txn.put(COMMITTED_KEY, record, db=self._env.database(meta.DATABASE))

    def _unsealed(self, record: bytes) -> int:
        name = f"key {COMMITTED_KEY.decode()!r}"
        body = unseal(meta.DATABASE, COMMITTED_KEY, record, file=self._env.file, name=name)
        if len(body) != _COMMITTED.size:
            raise corruption(self._env.file, meta.DATABASE, name, f"it has {len(body)} bytes")
        committed: int = _COMMITTED.unpack(body)[0]
        return committed

    def _read_last_index(self, txn: lmdb.Transaction[bytes]) -> int:
        cursor = txn.cursor(self._db)
        last = key_u64(cursor.key()) if cursor.last() else 0
        stored = txn.stat(self._db)["entries"] - (1 if self._base[0] else 0)
        last = max(last, self._base[0])
        if stored != last - self._base[0]:
            what = f"{stored} entries are stored for indexes {self._base[0] + 1}..{last}"
            raise corruption(self._env.file, DATABASE, "", what)
        return last

    def _record(self, index: int) -> tuple[bytes, bytes]:
        if not self.first_index <= index <= self._last_index:
            raise self._not_found(index)
        with self._env.read() as txn:
            record = txn.get(u64_key(index), db=self._db)
        if record is None:
            raise self._lost(index)
        return self._decode(index, record)

    def _decode(self, index: int, record: bytes) -> tuple[bytes, bytes]:
        try:
            return self._env.records.decode_log(record, index, self._env.file)
        except CorruptionError:
            self.damaged.add(index)
            raise

    def _raw(self, start: int) -> Iterator[bytes]:
        while start <= self._last_index:
            for index, record in self._slice(start, self._last_index + 1):
                if self.cipher is None:
                    yield record
                else:  # a segment holds plain records and is encrypted as a whole
                    digest, entry = self._decode(index, record)
                    yield encode_log_record(index, digest, entry)
                start = index + 1

    def _slice(self, start: int, end: int) -> list[tuple[int, bytes]]:
        """Copy consecutive records out of one short read transaction; at least one."""
        records: list[tuple[int, bytes]] = []
        size = 0
        with self._env.read() as txn:
            cursor = txn.cursor(self._db)
            found = cursor.set_key(u64_key(start))
            for index in range(start, min(end, start + _SLICE_ENTRIES)):
                if not found or key_u64(cursor.key()) != index:
                    raise self._lost(index)
                record = cursor.value()
                records.append((index, record))
                size += len(record)
                if size >= _SLICE_BYTES:
                    break
                found = cursor.next()
        return records

    def _lost(self, index: int) -> Exception:
        with self._env.read() as txn:
            dropped, _ = read_base(self._env, txn)  # the owning process may have pruned the log
        if not max(self._base[0], dropped) < index <= self._last_index:
            return self._not_found(index, dropped)  # dropped while a scan was under way
        what = self._env.note_page_damage("the entry is missing")
        return corruption(self._env.file, DATABASE, f"index {index}", what)

    def _not_found(self, index: int, dropped: int = 0) -> EntryNotFoundError:
        first = max(self.first_index, dropped + 1)
        first = first if self._last_index >= first else 0
        last = self._last_index if first else 0
        return EntryNotFoundError("log index", index, first=first, last=last)


def read_base(env: LmdbEnv, txn: lmdb.Transaction[bytes]) -> tuple[int, bytes]:
    """Return index and chain digest of the last entry dropped; (0, genesis) for a whole log.

    Raises CorruptionError when the base record is damaged.
    """
    record = txn.get(BASE_KEY, db=env.database(DATABASE))
    if record is None:
        return 0, GENESIS_DIGEST
    body = unseal(DATABASE, BASE_KEY, record, file=env.file, name="base record")
    if len(body) != BASE.size:
        raise corruption(env.file, DATABASE, "base record", f"its body has {len(body)} bytes")
    index, digest = BASE.unpack(body)
    return index, digest


def write_base(env: LmdbEnv, txn: lmdb.Transaction[bytes], index: int, digest: bytes) -> None:
    """Store what `read_base` is to return."""
    database = env.database(DATABASE)
    if index:
        txn.put(BASE_KEY, seal(DATABASE, BASE_KEY, BASE.pack(index, digest)), db=database)
    else:
        txn.delete(BASE_KEY, db=database)
