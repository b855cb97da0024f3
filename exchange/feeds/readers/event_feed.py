"""Wake the readers of the raw event stream. They read the event index, so nothing is queued."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from exchange.model.batches.batch import EventBatch, kinds_in
from exchange.model.wire.codec import BatchHead


class EventReader:
    """The wake-up signal of one open stream of raw events.

    Attributes:
        skipped: the head of the last batch that its latest wait ignored.
    """

    def __init__(self) -> None:
        self.wake = asyncio.Event()
        self.is_closed = False
        self._resumed = asyncio.Event()
        self.skipped: BatchHead | None = None
        self._mask = 0
        self._wanted_mask, self._linger_s, self._awaited_seq = 0, math.inf, 0

    def want(self, mask: int, linger_s: float, awaited_seq: int) -> None:
        """Say which kinds it reads (0 = all) and how often, and which event it needs at once."""
        self._wanted_mask, self._linger_s, self._awaited_seq = mask, linger_s, awaited_seq

    def allowed_delay_s(self, mask: int, last_seq: int) -> float:
        """How long events of some kinds (-1 = any) may wait for this reader's sake."""
        if last_seq < self._awaited_seq:
            return 0.0
        return self._linger_s if not self._wanted_mask or self._wanted_mask & mask else math.inf

    def close(self) -> None:
        """End its waits and pauses."""
        self.is_closed = True
        self._resumed.set()
        self.wake.set()

    def resume(self) -> None:
        """End its present pause."""
        self._resumed.set()

    async def pause(self, seconds: float) -> None:
        """Sleep, at most until the feed's end."""
        self._resumed.clear()
        timer = asyncio.get_running_loop().call_later(seconds, self._resumed.set)
        try:
            if not self.is_closed:
                await self._resumed.wait()
        finally:
            timer.cancel()

    def notify(self, batches: Sequence[EventBatch]) -> None:
        """End the wait, unless it is for other kinds of event."""
        if self.wake.is_set() or not self._mask or kinds_in(batches) & self._mask:
            self.wake.set()
        else:
            heads = (batch.head for batch in reversed(batches) if batch.head.event_count)
            self.skipped = next(heads, self.skipped)

    async def wait(self, timeout_s: float, mask: int = 0) -> bool:
        """Wait for a batch with one of some kinds (0 = any) or the feed's end; False on timeout."""
        self._mask = mask
        self.skipped = None
        self.wake.clear()
        try:
            async with asyncio.timeout(timeout_s):
                return self.is_closed or await self.wake.wait()
        except TimeoutError:
            return False


class EventFeed:
    """Wakes the open streams of raw events when new batches arrive. Event loop thread only."""

    def __init__(self) -> None:
        self._readers: set[EventReader] = set()

    @property
    def subscriber_count(self) -> int:
        return len(self._readers)

    def allowed_delay_s(self, mask: int, last_seq: int) -> float:
        """As `EventReader.allowed_delay_s`, for all readers."""
        delays_s = (reader.allowed_delay_s(mask, last_seq) for reader in self._readers)
        return min(delays_s, default=math.inf)

    @contextmanager
    def subscribe(self) -> Iterator[EventReader]:
        """Register a reader."""
        reader = EventReader()
        self._readers.add(reader)
        try:
            yield reader
        finally:
            self._readers.discard(reader)

    def notify(self, batches: Sequence[EventBatch] | None = None) -> None:
        """Announce new batches in the event index. Without `batches`, every reader wakes."""
        for reader in self._readers:
            if batches is None:
                reader.wake.set()
            else:
                reader.notify(batches)

    def close(self) -> None:
        """End all open streams."""
        for reader in self._readers:
            reader.close()
