"""A simulated disk: what is written may be lost until it is flushed, and bytes may rot.

One node's directory: log records in the layout of `storage.format`, small facts, snapshots. One
writer performs operations in order, each takes time. A crash loses what was not flushed; what was
in flight may be there in part, its last record torn. Records are trusted only if their CRC and the
chain hold, by the code of production.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping
from typing import NamedTuple

from chaos.sim.world import US, World
from storage.errors import CorruptionError
from storage.format import (
    GENESIS_DIGEST,
    corruption,
    decode_log_record,
    encode_log_record,
    next_chain_digest,
)
from storage.log_records import HOLE, LogRecord
from storage.tail_doubt import TailDoubt


class StoredSnapshot(NamedTuple):
    """An engine snapshot on a simulated disk."""

    log_index: int
    chain_digest: bytes
    payload: bytes


class DurableMetadata(NamedTuple):
    """A simulated disk's durable metadata: the promised epoch and the commit index."""

    promised: int = 0
    committed: int = 0


class DiskOperation(NamedTuple):
    """A queued write to a simulated disk: `perform` when it is flushed, then `done`."""

    perform: Callable[[int], None]
    parts: int
    done: Callable[[], None]


class SimDisk:
    """A simulated node's disk, which loses unflushed writes in a crash.

    It is also the replica's `JournalView`, and shows what is flushed.

    Attributes:
        syncs: False = the mutant that reports as flushed what only the page cache has.
    """

    def __init__(self, world: World, name: str, incarnation: int) -> None:
        self._world = world
        self.name = name
        self.incarnation = incarnation
        self.base_index = 0
        self.base_digest = GENESIS_DIGEST
        self.records: list[bytes] = []
        self.digests: list[bytes] = []
        self.archived_digests: dict[int, bytes] = {}
        self.facts = DurableMetadata()
        self.snapshot: StoredSnapshot | None = None
        self.doubt: TailDoubt | None = None
        self.damaged: set[int] = set()
        self.lost: dict[int, bytes] = {}  # what the damaged entries were; no node sees this
        self.syncs = True
        self.slow_ns = 0
        self.stalled_until = 0
        self.fails = False
        self.on_failure: Callable[[], None] = lambda: None
        self._unsynced = 0  # records at the end that a power loss takes, if `syncs` is off
        self._waiting: deque[DiskOperation] = deque()
        self._run = 0  # rises with every crash: what was scheduled before is void

    @property
    def first_index(self) -> int:
        """Oldest record."""
        return self.base_index + 1

    @property
    def last_index(self) -> int:
        """Newest record."""
        return self.base_index + len(self.records)

    def chain_digest(self, index: int) -> bytes:
        """Digest at a record, or at the base."""
        if index == self.base_index:
            return self.base_digest
        return self.digests[index - self.base_index - 1]

    def read(self, index: int) -> bytes:
        """One entry, its record checked. Raises CorruptionError."""
        return decode_log_record(self.records[index - self.base_index - 1], index, self.name)[1]

    def written(self, index: int) -> bytes:
        """One entry as it was before any damage, for the observer."""
        return self.lost[index] if index in self.damaged else self.read(index)

    def sound_record(self, index: int) -> LogRecord | None:
        """A record; None if it is damaged or not in the log."""
        if not self.first_index <= index <= self.last_index:
            return None
        try:
            return LogRecord(self.chain_digest(index), self.read(index))
        except CorruptionError:
            return None

    def patch(self, records: Mapping[int, LogRecord]) -> None:
        """Replace damaged records."""
        for index, record in records.items():
            self.records[index - self.first_index] = encode_log_record(index, *record)
            self.damaged.discard(index)

    def append(
        self, entries: list[tuple[int, bytes]], committed: int, done: Callable[[], None]
    ) -> None:
        """Write entries, and with them what is known as committed."""

        def perform(parts: int) -> None:
            for index, entry in entries[:parts]:
                digest = next_chain_digest(self.chain_digest(index - 1), entry)
                self.records.append(encode_log_record(index, digest, entry))
                self.digests.append(digest)
                if not self.syncs:
                    self._unsynced += 1
            if parts == len(entries):
                self.store(committed=max(committed, self.facts.committed))

        self._submit(DiskOperation(perform, len(entries), done))

    def change(self, perform: Callable[[], None], done: Callable[[], None]) -> None:
        """Any other change, all or nothing."""
        self._submit(DiskOperation(lambda parts: perform() if parts else None, 1, done))

    def store(self, **facts: int) -> None:
        """Change small facts; inside of an operation."""
        self.facts = self.facts._replace(**facts)

    def cut(self, first_removed: int) -> list[bytes]:
        """Remove records; inside of an operation. Returns their chain digests."""
        kept = first_removed - self.base_index - 1
        removed = self.digests[kept:]
        del self.records[kept:], self.digests[kept:]
        self._unsynced = min(self._unsynced, len(self.records))
        self.damaged = {index for index in self.damaged if index < first_removed}
        return removed

    def drop_prefix(self, before: int) -> None:
        """Drop the records below `before`; inside of an operation."""
        kept = before - self.base_index - 1
        if kept > 0:
            for index in range(self.base_index, before):
                self.archived_digests[index] = self.chain_digest(index)
            self.base_digest = self.chain_digest(before - 1)
            self.base_index = before - 1
            del self.records[:kept], self.digests[:kept]
            self.damaged = {index for index in self.damaged if index >= before}

    def restart_after(self, snapshot: StoredSnapshot) -> None:
        """Restart the log after a snapshot. Call it inside an operation."""
        self.records.clear()
        self.digests.clear()
        self.damaged.clear()
        self._unsynced = 0
        self.base_index, self.base_digest = snapshot.log_index, snapshot.chain_digest
        self.snapshot = snapshot
        self.store(committed=snapshot.log_index)

    def crash(self, *, power: bool) -> None:
        """The process is gone; with `power`, the page cache too. What was under way is in part."""
        self._run += 1
        world = self._world
        if self._waiting and self.syncs:
            under_way = self._waiting[0]
            under_way.perform(world.between(0, under_way.parts))
        elif not power:
            for operation in self._waiting:
                operation.perform(operation.parts)
        self._waiting.clear()
        if power and self._unsynced:
            lost = world.between(0, self._unsynced)
            if lost:
                self.cut(self.last_index - lost + 1)
        if power:
            self._unsynced = 0

    def copied(self) -> SimDisk:
        """A backup: what is flushed, under the same incarnation."""
        copy = SimDisk(self._world, self.name, self.incarnation)
        copy.base_index, copy.base_digest = self.base_index, self.base_digest
        copy.records, copy.digests = [*self.records], [*self.digests]
        copy.facts, copy.snapshot, copy.syncs = self.facts, self.snapshot, self.syncs
        return copy

    def flip(self) -> bool:
        """One bit of one record rots; False if there is none."""
        if not self.records:
            return False
        at = self._world.between(0, len(self.records) - 1)
        record = bytearray(self.records[at])
        bit = self._world.between(0, len(record) * 8 - 1)
        record[bit // 8] ^= 1 << (bit % 8)
        self.records[at] = bytes(record)
        return True

    def verify(self) -> None:
        """Read everything as recovery does. Raises CorruptionError."""
        chain = self.base_digest
        for offset, record in enumerate(self.records):
            index = self.first_index + offset
            if record == HOLE:  # older than the snapshot, and known
                chain = self.chain_digest(index)
                continue
            digest, entry = decode_log_record(record, index, self.name)
            chain = next_chain_digest(chain, entry)
            if chain != digest:
                raise corruption(self.name, "log", f"index {index}", "its chain digest breaks")

    def wake(self) -> None:
        """A stall is over or a fault was set: look at the queue again."""
        if self._waiting:
            self._start()

    def _submit(self, operation: DiskOperation) -> None:
        self._waiting.append(operation)
        if len(self._waiting) == 1:
            self._start()

    def _start(self) -> None:
        world = self._world
        delay = world.between(100 * US, 600 * US) + self.slow_ns
        delay = max(delay, self.stalled_until - world.now)
        run, operation = self._run, self._waiting[0]

        def complete() -> None:
            if run != self._run or not self._waiting or self._waiting[0] is not operation:
                return
            if world.now < self.stalled_until:
                self._start()
                return
            if self.fails:
                self.fails = False
                self.on_failure()
                return
            self._waiting.popleft()
            operation.perform(operation.parts)
            world.note(f"{self.name} flushed {self.last_index}")
            if self._waiting:
                self._start()
            operation.done()

        world.after(delay if self.syncs else 10 * US, complete)

    @property
    def backlog(self) -> int:
        """Operations that wait."""
        return len(self._waiting)
