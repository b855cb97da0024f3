"""The handle of a snapshot that is written while the engine keeps running."""

from __future__ import annotations

import mmap
from typing import NamedTuple, Protocol

from exchange.errors import ExchangeError

SnapshotBytes = bytes | memoryview
"""The bytes of a snapshot; a view where they lie outside of Python's own memory."""

FORK_FROM_ORDERS = 10_000
"""Order ids, accounts or records; with fewer, writing a snapshot is quicker than a fork."""

UNMAP_STEP_BYTES = 8 << 20
"""One munmap of gigabytes would keep every other thread's mmap and brk waiting."""


class CaptureLost(ExchangeError):
    """An engine snapshot that was begun has failed. The message says why; the state is unharmed."""


class Capture(Protocol):
    """The handle of an engine snapshot in progress. Later changes of the engine are not in it."""

    @property
    def log_index(self) -> int:
        """The entry after which the state is captured."""

    @property
    def next_event_seq(self) -> int:
        """Sequence number of the first event after it."""

    def wait(self) -> SnapshotBytes:
        """Wait for the bytes, those of `Engine.snapshot()` at that entry. Once; any thread.

        The interpreter is free meanwhile. Raises CaptureLost, also when abandoned.
        """

    def abandon(self) -> None:
        """Make an end of it, if it has none yet; any thread, also while another one waits."""


class HeldCapture(NamedTuple):
    """An engine snapshot that was taken while the engine was paused, so its bytes are ready."""

    log_index: int
    next_event_seq: int
    payload: bytes

    def wait(self) -> SnapshotBytes:
        """The bytes, at once."""
        return self.payload

    def abandon(self) -> None:
        """There is nothing at work."""


class Captured(NamedTuple):
    """A finished engine snapshot: the state after one entry, and where its events end.

    Call `release` once it has been read.
    """

    log_index: int
    next_event_seq: int
    payload: SnapshotBytes
    events_digest: bytes

    def release(self) -> None:
        """Give the memory of the bytes back; worker thread, for that takes time too."""
        if not isinstance(self.payload, memoryview):
            return
        if isinstance(mapped := self.payload.obj, mmap.mmap):
            for start in range(0, len(mapped), UNMAP_STEP_BYTES):
                mapped.madvise(mmap.MADV_DONTNEED, start, UNMAP_STEP_BYTES)
        self.payload.release()
