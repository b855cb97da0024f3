"""State that forked processes share. It is created before the fork, and survives their deaths."""

from __future__ import annotations

import fcntl
import mmap
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager

ROWS = 1 << 16
PROBES = 16
SIZE_BYTES = 4


class SharedMemory:
    """Zeroed memory that forked processes share, with a lock that survives a killed holder."""

    def __init__(self, size: int) -> None:
        self.data = mmap.mmap(-1, size)
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 - lives as long as the memory

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Exclude the other processes. Not reentrant."""
        fcntl.lockf(self._file, fcntl.LOCK_EX)
        try:
            yield
        finally:
            fcntl.lockf(self._file, fcntl.LOCK_UN)

    def write(self, message: bytes) -> None:
        """Replace the content. Raises ValueError if the message does not fit."""
        if SIZE_BYTES + len(message) > len(self.data):
            raise ValueError(f"{len(message)} bytes do not fit in {len(self.data)}")
        with self.locked():
            self.data[:SIZE_BYTES] = bytes(SIZE_BYTES)  # a kill leaves no half message
            self.data[SIZE_BYTES : SIZE_BYTES + len(message)] = message
            self.data[:SIZE_BYTES] = len(message).to_bytes(SIZE_BYTES)

    def read(self) -> bytes:
        """The last message written; empty if there is none."""
        with self.locked():
            return self.data[SIZE_BYTES : SIZE_BYTES + int.from_bytes(self.data[:SIZE_BYTES])]

    def close(self) -> None:
        """Release the lock's file."""
        self._file.close()


class _SharedTable(SharedMemory):
    """A hash table of 64-bit numbers in shared memory, for limits across processes.

    Forks share the seed of `hash`, which callers cannot know.

    Keys that find no free row share one, so an overfull table makes a limit stricter.
    """

    def __init__(self, columns: int) -> None:
        super().__init__(8 * ROWS * (columns + 1))
        self._cells, self._width = memoryview(self.data).cast("q"), columns + 1

    def _row(self, key: str, is_free: Callable[[memoryview], bool]) -> memoryview:
        cells, width, code = self._cells, self._width, hash(key)
        starts = [(code + step) % ROWS * width for step in range(PROBES)]
        for start in starts:
            if cells[start] == code:
                return cells[start + 1 : start + width]
        for start in starts:
            if is_free(row := cells[start + 1 : start + width]):
                cells[start] = code
                return row
        return cells[starts[0] + 1 : starts[0] + width]


class SharedBuckets(_SharedTable):
    """Rate-limiting token buckets by key, shared by several processes.

    Each is stored as the time at which it is full again.
    """

    def __init__(self) -> None:
        super().__init__(1)

    def take(self, key: str, cost_s: float, burst_s: float) -> bool:
        """Take one token, unless the bucket is empty."""
        with self.locked():
            now = time.monotonic_ns()
            row = self._row(key, lambda other: other[0] <= now)
            full_at = max(row[0], now) + int(cost_s * 1e9)
            if full_at - now > burst_s * 1e9:
                return False
            row[0] = full_at
            return True

    def refill_s(self, key: str) -> float:
        """How long until a bucket is full; 0 or less if it is."""
        with self.locked():
            now = time.monotonic_ns()
            return (self._row(key, lambda other: other[0] <= now)[0] - now) / 1e9


class UsageCounts:
    """Counts how many of a limited resource, such as connections, each key uses in one process."""

    def __init__(self) -> None:
        self._used = Counter[str]()

    def acquire(self, key: str, limit: int) -> bool:
        """Count one more, unless there are `limit` already."""
        if self._used[key] >= limit:
            return False
        self._used[key] += 1
        return True

    def release(self, key: str) -> None:
        """Undo one `acquire`."""
        self._used[key] -= 1
        if not self._used[key]:
            del self._used[key]


class SharedCounts(_SharedTable, UsageCounts):
    """Counts how many of a limited resource each key uses, over several processes.

    Each process has a column, which it selects after the fork.
    """

    def __init__(self, processes: int) -> None:
        super().__init__(processes)
        self.column = 0
        self._held: dict[str, tuple[memoryview, int]] = {}

    def acquire(self, key: str, limit: int) -> bool:
        """Count one more, unless all processes together have `limit` already."""
        with self.locked():
            row, count = self._held.get(key) or (self._row(key, lambda other: not any(other)), 0)
            if sum(row) >= limit:
                return False
            row[self.column] += 1
            self._held[key] = row, count + 1
            return True

    def release(self, key: str) -> None:
        """Undo one `acquire` of this process."""
        row, count = self._held.pop(key)
        if count > 1:
            self._held[key] = row, count - 1
        with self.locked():
            row[self.column] -= 1

    def clear(self, column: int) -> None:
        """Release everything that a dead process held."""
        with self.locked():
            self._cells[column + 1 :: self._width] = memoryview(bytes(8 * ROWS)).cast("q")
