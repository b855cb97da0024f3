"""Wakes readers of the raw event stream. They read from the history, so nothing is queued."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager


class EventReader:
    """One open stream."""

    def __init__(self) -> None:
        self.wake = asyncio.Event()
        self.is_closed = False

    async def wait(self, timeout_s: float) -> bool:
        """Wait for the next batch or the end of the feed; False on timeout."""
        self.wake.clear()
        try:
            async with asyncio.timeout(timeout_s):
                return self.is_closed or await self.wake.wait()
        except TimeoutError:
            return False


class EventFeed:
    """The readers of all events. Event loop thread only."""

    def __init__(self) -> None:
        self._readers: set[EventReader] = set()

    @property
    def subscriber_count(self) -> int:
        """Open streams."""
        return len(self._readers)

    @contextmanager
    def subscribe(self) -> Iterator[EventReader]:
        """Register a reader."""
        reader = EventReader()
        self._readers.add(reader)
        try:
            yield reader
        finally:
            self._readers.discard(reader)

    def notify(self) -> None:
        """The history has a new batch."""
        for reader in self._readers:
            reader.wake.set()

    def close(self) -> None:
        """End all open streams."""
        for reader in self._readers:
            reader.is_closed = True
        self.notify()
