"""The journal: the durable, ordered log of entries of one node.

Entries are opaque bytes at consecutive indexes, the first is 1. It must not know what an entry
means. The sequencer appends, and only what `append` has returned for may be acknowledged.

    append ─▶ write-ahead log, one flush ─▶ memory ─▶ LMDB, many appends in one transaction
              (`storage.wal`)                         (`storage.log_table`)

An LMDB commit takes two flushes, so small appends go to the write-ahead log (WAL), which takes one.
When a lap (one pass over half of the WAL file) ends, a background thread checkpoints it to LMDB
while appends continue in the other half. A lap ends with the half's first stripe, so checkpoints
are small. If the last checkpoint is late, it goes on in the stripes by which the file has grown
under load (`storage.wal_growth`). A large append goes straight to LMDB, after all pending entries.
Startup recovers from the WAL any entries missing from LMDB.

Invariants
    - indexes are contiguous from `first_index` to `last_index`;
    - each record carries its CRC32C and a digest chained over all entries before it, also over
      those dropped by `delete_prefix`: the base record keeps the digest of the last one dropped;
    - a removed tail is in a flushed quarantine file before it leaves the log, and the write-ahead
      log is empty by then: nothing that was removed comes back at the next start;
    - what is noted as committed is never removed from the end.

Threads: only the writer thread may call `append`, `truncate_suffix`, `delete_prefix`, `begin_after`
and `close`; any thread may read. The checkpoint thread also grows the WAL, but never writes a lap.
The writer collects its result before reusing that half; a disk fault fails the next append. While
the writer lends the WAL to the native loop, any one thread at a time may `adopt` what that wrote.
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
from storage.log_table import DATABASE, LogTable, RecordRun, Records
from storage.meta import LmdbMeta
from storage.pacing import background_thread
from storage.tail_doubt import TailDoubt, add_doubt
from storage.wal import LAP_BYTES, WAL_FILE, WriteAheadLog, read_live, read_wal, read_wal_with_end
from storage.wal_format import Lap
from storage.wal_growth import WalGrowth

T = TypeVar("T")
Ts = TypeVarTuple("Ts")  # a released name

LAP_ENTRIES: Final = 1024
"""Maximum entries of a WAL lap for each stripe; they stay in memory until checkpointed to LMDB."""

SHORT_BYTES: Final = LAP_BYTES // 4
"""Larger appends bypass the WAL: it would save few flushes and write all data twice."""

CHECKPOINT_BYTES: Final = 1 << 20
"""Most of one LMDB commit of a checkpoint, since a long flush would delay those of the WAL."""

_CHECKPOINT_ENTRIES: Final = 4096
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
        # It is read before LMDB, so that a concurrent checkpoint hides no entry.
        lap, is_end_proven = (read_live(path), True) if env.readonly else read_wal_with_end(path)
        self._pending = RecordRun(_INDEX_MAX, [])  # records not yet known to be in LMDB
        self._moving = 0  # how many of them are of the previous lap, and being checkpointed
        self._moved: Future[None] | None = None
        self._mover = background_thread("journal")
        self._growth = WalGrowth(env.path)
        super().__init__(env)
        self._pending = RecordRun(self._last_index + 1, [])
        records, digest, committed = follow_up(lap, self._last_index, self._last_digest, env)
        if records:
            self._take([record for _, record in records], digest, committed)
        self._wal: WriteAheadLog | None = None
        if not env.readonly:
            if lap.number and not is_end_proven:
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
        run, digest = self._sealed(entries)
        count = len(run.records)
        size = _COMMITTED.size + count * _RECORD.size + sum(map(len, run.records))
        if count > LAP_ENTRIES or size > SHORT_BYTES:
            self._settle(run.records, digest, committed)
            self._grow_for(run.records)
            return
        if self._ends_lap(count, size):
            self._join()
            self.on_disk(self._log.begin_anew)
            self._move()
        self._env.refuse_after_fault()
        body = encode_append(list(enumerate(run.records, run.first)), committed)
        self.on_disk(self._log.append, body)
        self._take(run.records, digest, committed)

    def allow_wal_growth(self, reserve: int) -> None:
        """Let the WAL grow under load, as long as `reserve` bytes stay free on the disk.

        Releases up to 0.5.0 take a grown file for damaged. `close` shrinks it, but a crash does
        not, so allow this only when the node can no longer go back to one of those.
        """
        self._growth.reserve = reserve

    @property
    def wal_stripes(self) -> int:
        """How many stripes of its half a lap may use. The number only rises during a loan."""
        return self._log.stripes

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
        self._take(records, digest, committed)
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
        return self._pending.first - 1

    def truncate_suffix(self, first_removed: int, quarantine_dir: Path, reason: str) -> Path | None:
        """Quarantine and remove the entries from `first_removed` on; return the file, if any.

        The WAL is checkpointed and wiped first, so recovery cannot bring them back. See
        `LogTable.truncate_suffix` for arguments and errors.
        """
        if max(self.first_index, self.committed_index + 1) <= first_removed <= self._last_index:
            self.settle()
            self.on_disk(self._log.wipe)
        path = super().truncate_suffix(first_removed, quarantine_dir, reason)
        if self.checkpointed_index > self._last_index:
            self._pending = RecordRun(self._last_index + 1, [])
        return path

    def delete_prefix(self, before: int) -> None:
        """Durably delete the entries below `before`, checkpointing the WAL first if needed."""
        if self._pending.first < before <= self._last_index + 1:
            self.settle()
        super().delete_prefix(before)

    def begin_after(self, index: int, chain_digest: bytes) -> None:
        """Discard all entries and restart the log after the snapshot at `index`."""
        self._join()
        super().begin_after(index, chain_digest)
        self._pending = RecordRun(index + 1, [])
        self._leave_checkpointed_lap()

    def settle(self) -> None:
        """Checkpoint all pending entries to LMDB; durable on return. Raises DiskFaultError."""
        self._settle([], self._last_digest, 0)

    def close(self) -> None:
        """Checkpoint to LMDB if possible, and shrink and close the write-ahead log."""
        if self._wal is None:
            return
        try:
            self.settle()
            if self._wal.stripes > 1 and not self._wal.is_lent:
                self.on_disk(self._wal.wipe)
        except StorageError:
            pass  # full or failed disk: the entries are still durable in the WAL
        finally:
            self._mover.shutdown()
            self._wal.close()

    @property
    def _in_lap(self) -> int:
        return len(self._pending.records) - self._moving

    @property
    def _is_next_lap_free(self) -> bool:
        return self._moved is None or self._moved.done()

    @property
    def _log(self) -> WriteAheadLog:
        if self._wal is None:
            raise StorageError(f"{self._env.path} is open for reading only")
        return self._wal

    # exchange/native/loop/log/wal_framer.hpp has the same rule.
    def _ends_lap(self, count: int, size: int) -> bool:
        """Whether an append of so many entries and bytes belongs in the next lap."""
        stripes = 1 if self._is_next_lap_free else self._log.stripes
        has_too_many = self._in_lap + count > stripes * LAP_ENTRIES
        return has_too_many or self._log.stripes_needed(size) > stripes

    # Checkpoint the lap that has just ended in the background. Its half is reused after `_join`.
    def _move(self) -> None:
        log = self._log
        run = RecordRun(self._pending.first, self._pending.records.copy())
        self._moving = len(run.records)
        filled = max(log.previous_lap_bytes / log.stripe_bytes, self._moving / LAP_ENTRIES)
        stripes = self._growth.after_lap(log.stripes, filled)
        self._moved = self._mover.submit(self._checkpoint, run, self.committed_index, stripes)

    def _checkpoint(self, run: RecordRun, committed: int, stripes: int) -> None:
        for part in run.parts(CHECKPOINT_BYTES, _CHECKPOINT_ENTRIES):
            self._put(part, committed if part.last == run.last else min(committed, part.last))
        self.on_disk(self._log.prepare_next_lap)
        self._grow(stripes)

    # The native loop cannot append straight to LMDB, so its frames must hold such entries.
    def _grow_for(self, records: list[bytes]) -> None:
        size = _COMMITTED.size + _RECORD.size + max(map(len, records))
        needed = self._log.stripes_needed(size, in_new_lap=True)
        stripes = self._growth.after_large_append(self._log.stripes, needed)
        if stripes > self._log.stripes:
            self._moved = self._mover.submit(self._grow, stripes)

    # On a disk that is nearly full the file stays as it is, and the next lap tries again.
    def _grow(self, stripes: int) -> None:
        log = self._log
        while log.stripes < stripes and self.on_disk(self._growth.has_room, log.stripe_bytes):
            if not self.on_disk(log.grow):
                return

    # Wait for the checkpoint. Concurrent readers always find an entry, because it is committed to
    # LMDB before `_pending` is replaced.
    def _join(self) -> None:
        if self._moved is None:
            return
        self._moved.result()
        first, records = self._pending
        self._pending = RecordRun(first + self._moving, records[self._moving :])
        self._moving = 0
        self._moved = None

    # Write all pending records to LMDB, and `records` in one transaction with the last of them.
    def _settle(self, records: list[bytes], digest: bytes, committed: int) -> None:
        self._join()
        if not self._pending.records and not records:
            return
        committed = max(committed, self.committed_index)
        parts = list(self._pending.parts(CHECKPOINT_BYTES, _CHECKPOINT_ENTRIES))
        newest = parts.pop() if parts else self._pending
        for part in parts:
            self._put(part, min(self.committed_index, part.last))
            self._pending = RecordRun(part.last + 1, self._pending.records[len(part.records) :])
        run = RecordRun(newest.first, newest.records + records)
        self._put(run, committed)
        self._pending = RecordRun(run.last + 1, [])
        self._committed = committed
        self._last_index = run.last
        self._last_digest = digest
        self._leave_checkpointed_lap()

    def _leave_checkpointed_lap(self) -> None:
        self.on_disk(self._log.begin_anew)
        self.on_disk(self._log.prepare_next_lap)

    def _take(self, records: list[bytes], digest: bytes, committed: int) -> None:
        self._pending.records.extend(records)
        self._committed = max(committed, self.committed_index)
        self._last_index = self._pending.last
        self._last_digest = digest

    def _record(self, index: int) -> tuple[bytes, bytes]:
        first, records = self._pending
        if not first <= index < first + len(records):
            return super()._record(index)
        return self._env.records.decode_log(records[index - first], index, self._env.file)

    def _slice(self, start: int, end: int) -> Records:
        first, records = self._pending
        if start < first:
            return super()._slice(start, min(end, first))
        return list(enumerate(records[start - first : end - first], start))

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
        if size <= max(LAP_BYTES, len(content) // 2):
            yield content[at + _RECORD.size : at + _RECORD.size + size]
        at = content.find(sign, at + 1)
