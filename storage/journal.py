"""The journal: the durable, ordered log of entries of one node.

Entries are opaque bytes at consecutive indexes, the first is 1. It must not know what an entry
means. The sequencer appends, and only what `append` has returned for may be acknowledged.

    append ─▶ write-ahead log, one flush ─▶ memory ─▶ LMDB, many appends in one transaction
              (`storage.wal`)                         (`storage.log_table`)

An LMDB commit takes two flushes, so small appends go to the write-ahead log (WAL), which takes one.
When a lap (one pass over half of the WAL file) is full, a background thread checkpoints it to LMDB
while appends continue in the other half. A large append goes straight to LMDB, together with all
pending entries. Startup recovers from the WAL any entries missing from LMDB.

Invariants
    - indexes are contiguous from `first_index` to `last_index`;
    - each record carries its CRC32C and a digest chained over all entries before it, also over
      those dropped by `delete_prefix`: the base record keeps the digest of the last one dropped;
    - a removed tail is in a flushed quarantine file before it leaves the log, and the write-ahead
      log is empty by then: nothing that was removed comes back at the next start;
    - what is noted as committed is never removed from the end.

Threads: only the writer thread may call `append`, `truncate_suffix`, `delete_prefix`, `begin_after`
and `close`; any thread may read. The checkpoint thread never writes the WAL. The writer collects
its result before reusing that half of the WAL; a disk fault fails the next append. While the writer
lends the WAL to the native loop, any one thread at a time may `adopt` what that has written.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import Final, NamedTuple, TypeVar, TypeVarTuple

from storage.env import LmdbEnv
from storage.errors import StorageError
from storage.format import corruption, next_chain_digest
from storage.log_table import DATABASE, LogTable, Records
from storage.meta import LmdbMeta
from storage.pacing import background_thread
from storage.tail_doubt import TailDoubt, add_doubt
from storage.wal import LAP_BYTES, WAL_FILE, Lap, WriteAheadLog, inspect_wal, read_live, read_wal

T = TypeVar("T")
Ts = TypeVarTuple("Ts")

LAP_ENTRIES: Final = 1024
"""Maximum entries per WAL lap; they stay in memory until checkpointed to LMDB."""

SHORT_BYTES: Final = LAP_BYTES // 4
"""Larger appends bypass the WAL: it would save few flushes and write all data twice."""

_INDEX_MAX: Final = (1 << 64) - 1
_COMMITTED = struct.Struct("<Q")
_RECORD = struct.Struct("<QI")

Written = tuple[int, int, int, list[bytes], bytes, int]
"""Lap, frames and end of the WAL after some records; those; their chain digest and commit index."""


class WalLoan(NamedTuple):
    """What the native loop needs to take over writing the journal's write-ahead log.

    The key is empty without encryption.
    """

    fd: int
    lap: int
    frames: int
    end: int
    salt: bytes
    entries: int
    key_name: bytes
    key: bytes


class LmdbJournal(LogTable):
    """A node's log: an LMDB table with a write-ahead log in front of it."""

    def __init__(self, env: LmdbEnv) -> None:
        """Open the log, verify its base and last entries, and recover entries from the WAL.

        Args:
            env: the log environment, opened with the database "log". Read-only, it may be one that
                a node writes to.

        Raises:
            CorruptionError: base, bounds, one of the last entries, or the write-ahead log is
                damaged.
            DiskFaultError: the write-ahead log cannot be written.
        """
        path = env.path / WAL_FILE
        lap = wal_of(env)  # read before LMDB, so that a concurrent checkpoint hides no entry
        self._waiting: dict[int, bytes] = {}  # records not yet known to be in LMDB
        self._moving: Records = []  # the previous lap's records, being checkpointed
        self._moved: Future[None] | None = None
        self._mover = background_thread("journal")
        self._stored = _INDEX_MAX  # newest index in LMDB
        super().__init__(env)
        self._stored = self._last_index
        records, digest, committed = follow_up(lap, self._last_index, self._last_digest, env)
        if records:
            self._take(records, digest, committed)
        self._wal: WriteAheadLog | None = None
        if not env.readonly:
            if lap.number and not inspect_wal(path).is_end_proven:
                add_doubt(LmdbMeta(env), TailDoubt(self._last_index))
            self._wal = self.on_disk(WriteAheadLog, path, lap)
            if records and lap.before:
                self.settle()  # the next lap will overwrite the previous one

    def append(self, entries: Sequence[tuple[int, bytes]], *, committed: int = 0) -> None:
        """Append entries atomically; they are durable on return.

        Args:
            entries: (log_index, entry) pairs, contiguous from `last_index + 1`; entries of at
                most ENTRY_BYTES_MAX bytes. An empty sequence does nothing.
            committed: commit index to store with them, if higher than the stored one.

        Raises:
            ValueError: an index is not the next one, or an entry is too long; nothing is written.
            DiskFaultError: the write failed; the process must stop.
        """
        if not entries:
            return
        records, digest = self._sealed(entries)
        size = _COMMITTED.size
        for _, record in records:
            size += _RECORD.size + len(record)
        if len(records) > LAP_ENTRIES or size > SHORT_BYTES:
            self._settle(records, digest, committed)
            return
        if self._in_lap + len(records) > LAP_ENTRIES or not self._log.has_room(size):
            self._join()
            self.on_disk(self._log.begin_anew)
            self._move()
        self._env.refuse_after_fault()
        self.on_disk(self._log.append, encode_append(records, committed))
        self._take(records, digest, committed)

    def note_durable(self) -> None:
        """Mark the last append as durable, so that damage to it is not taken for a torn write.

        The writer calls this off the latency path; the next append has the same effect. Raises
        DiskFaultError.
        """
        self.on_disk(self._log.note_durable)

    def lend(self) -> WalLoan:
        """Let another writer append. It may begin only laps that `after_checkpoint` has freed."""
        self._env.refuse_after_fault()
        cipher = self._env.cipher
        key = cipher.new_message_key() if cipher else (b"", b"")
        return WalLoan(*self._log.lend(), self._in_lap, *key)

    def adopt(self, written: Written) -> bool:
        """Take records that the borrower has flushed, without I/O; True if they begin a lap."""
        lap, frames, end, records, digest, committed = written
        if is_new := lap != self._log.lap:
            self._join()
        self._log.move_to(lap, frames, end)
        if is_new:
            self._move()
        self._take(list(enumerate(records, self._last_index + 1)), digest, committed)
        return is_new

    def take_back(self) -> None:
        """The borrower has finished without a fault, and all its records are adopted."""
        self._log.is_lent = False

    def after_checkpoint(self, report: Callable[[int | None], None]) -> None:
        """Report the next lap's number, on any thread, once it may begin; None after a fault."""
        lap = self._log.lap + 1
        if self._moved is None:
            report(lap)
        else:
            self._moved.add_done_callback(lambda moved: report(None if moved.exception() else lap))

    @property
    def checkpointed_index(self) -> int:
        """The entries up to this one are in LMDB, so deleting them does not touch the WAL."""
        return self._stored

    def truncate_suffix(self, first_removed: int, quarantine_dir: Path, reason: str) -> Path | None:
        """Quarantine and remove the entries from `first_removed` on; return the file, if any.

        The WAL is checkpointed and wiped first, so recovery cannot bring them back. See
        `LogTable.truncate_suffix` for arguments and errors.
        """
        if max(self.first_index, self.committed_index + 1) <= first_removed <= self._last_index:
            self.settle()
            self.on_disk(self._log.wipe)
        path = super().truncate_suffix(first_removed, quarantine_dir, reason)
        self._stored = min(self._stored, self._last_index)
        return path

    def delete_prefix(self, before: int) -> None:
        """Durably delete the entries below `before`, checkpointing the WAL first if needed."""
        if self._stored + 1 < before <= self._last_index + 1:
            self.settle()
        super().delete_prefix(before)

    def begin_after(self, index: int, chain_digest: bytes) -> None:
        """Discard all entries and restart the log after the snapshot at `index`."""
        self._join()
        super().begin_after(index, chain_digest)
        self._stored, self._waiting = index, {}
        self._leave_checkpointed_lap()

    def settle(self) -> None:
        """Checkpoint all pending entries to LMDB; durable on return. Raises DiskFaultError."""
        self._settle([], self._last_digest, 0)

    def close(self) -> None:
        """Checkpoint to LMDB if possible, and close the write-ahead log."""
        if self._wal is None:
            return
        try:
            self.settle()
        except StorageError:
            pass  # full or failed disk: the entries are still durable in the WAL
        finally:
            self._mover.shutdown()
            self._wal.close()

    @property
    def _in_lap(self) -> int:
        return len(self._waiting) - len(self._moving)

    @property
    def _log(self) -> WriteAheadLog:
        if self._wal is None:
            raise StorageError(f"{self._env.path} is open for reading only")
        return self._wal

    # Checkpoint the lap that has just ended in the background. Its half is reused after `_join`.
    def _move(self) -> None:
        self._moving = list(self._waiting.items())
        self._moved = self._mover.submit(self._checkpoint, self._moving, self.committed_index)

    def _checkpoint(self, records: Records, committed: int) -> None:
        if records:
            self._put(records, committed)
        self.on_disk(self._log.prepare_next_lap)

    # Wait for the checkpoint. Concurrent readers always find an entry because of the order: commit
    # to LMDB, advance `_stored`, then remove it from `_waiting`.
    def _join(self) -> None:
        if self._moved is None:
            return
        self._moved.result()
        if self._moving:
            self._stored = self._moving[-1][0]
        self._waiting = {at: one for at, one in self._waiting.items() if at > self._stored}
        self._moving, self._moved = [], None

    # Write all pending records and `records` to LMDB in one transaction.
    def _settle(self, records: Records, digest: bytes, committed: int) -> None:
        self._join()
        records = [*self._waiting.items(), *records]
        if not records:
            return
        committed = max(committed, self.committed_index)
        self._put(records, committed)
        self._stored, self._committed = records[-1][0], committed
        self._last_index, self._last_digest = records[-1][0], digest
        self._waiting = {}
        self._leave_checkpointed_lap()

    def _leave_checkpointed_lap(self) -> None:
        self.on_disk(self._log.begin_anew)
        self.on_disk(self._log.prepare_next_lap)

    def _take(self, records: Records, digest: bytes, committed: int) -> None:
        self._waiting.update(records)
        self._committed = max(committed, self.committed_index)
        self._last_index, self._last_digest = records[-1][0], digest

    def _record(self, index: int) -> tuple[bytes, bytes]:
        record = self._waiting.get(index)
        if record is None:
            return super()._record(index)
        return self._env.records.decode_log(record, index, self._env.file)

    def _slice(self, start: int, end: int) -> Records:
        waiting, stored = self._waiting, self._stored  # in this order: see `_join`
        if start <= stored:
            return super()._slice(start, min(end, stored + 1))
        return [(index, waiting[index]) for index in range(start, end) if index in waiting]

    def on_disk(self, write: Callable[[*Ts], T], *arguments: *Ts) -> T:
        """Call a function that writes the WAL; its OSError becomes a DiskFaultError."""
        try:
            return write(*arguments)
        except OSError as error:
            raise self._env.fault(error) from error


def wal_of(env: LmdbEnv) -> Lap:
    """Read the write-ahead log beside an environment. Raises CorruptionError."""
    path = env.path / WAL_FILE
    return read_live(path) if env.readonly else read_wal(path)


def follow_up(lap: Lap, last: int, digest: bytes, env: LmdbEnv) -> tuple[Records, bytes, int]:
    """Return the WAL records after entry `last`, whose chain digest is `digest`.

    Returns:
        The records, the chain digest after them, and the highest commit index stored with them.

    Raises:
        CorruptionError: the records do not continue the chain from `last`.
    """
    found: Records = []
    noted = 0
    for body in (*lap.before, *lap.bodies):
        records, committed = decode_append(body)
        for index, record in records:
            if index <= last:
                continue
            told, entry = env.records.decode_log(record, index, env.file)
            digest = next_chain_digest(digest, entry)
            if index != last + 1 or told != digest:
                what = (
                    f"the write-ahead log does not go on from entry {last}: it and the LMDB file "
                    "date from different times, as in a copy made while the node ran"
                )
                raise corruption(env.file, DATABASE, f"index {index}", what)
            found.append((index, record))
            last = index
            noted = max(noted, committed)
    return found, digest, noted


def encode_append(records: Records, committed: int) -> bytes:
    """Encode a WAL frame body: u64 commit index, then each record's index, length and bytes."""
    parts = [_COMMITTED.pack(committed)]
    for index, record in records:
        parts += (_RECORD.pack(index, len(record)), record)
    return b"".join(parts)


def decode_append(body: bytes) -> tuple[Records, int]:
    """Decode a verified WAL frame body into (records, commit index)."""
    records: Records = []
    at = _COMMITTED.size
    while at < len(body):
        index, size = _RECORD.unpack_from(body, at)
        at += _RECORD.size
        records.append((index, body[at : at + size]))
        at += size
    return records, _COMMITTED.unpack_from(body)[0]


def find_records(content: bytes, index: int) -> Iterator[bytes]:
    """Yield whatever in the bytes of a damaged WAL may be the record of an entry."""
    sign = index.to_bytes(8, "little")
    at = content.find(sign)
    while 0 <= at <= len(content) - _RECORD.size:
        _, size = _RECORD.unpack_from(content, at)
        if size <= LAP_BYTES:
            yield content[at + _RECORD.size : at + _RECORD.size + size]
        at = content.find(sign, at + 1)
