"""Time-slice long reads so that they do not delay orders on the event loop.

While the market is active, each slice is followed by an equal pause: readers get at most half the
time.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

SLICE_S = 0.001
"""The length of a slice. The row that is being read when it runs out is finished first."""

MOVES_S = 0.1
"""How long the market counts as active after a log entry."""


class ReadScheduler:
    """Time-slices long reads, such as history queries, so that they do not delay orders.

    One reader runs at a time. Event loop thread only.
    """

    def __init__(self) -> None:
        self._lock = asyncio.Lock()
        self._used_s = 0.0
        self._last_entry_at = 0.0

    def give_way(self) -> None:
        """Note market activity. For the next MOVES_S, readers get at most half of the time."""
        self._last_entry_at = time.perf_counter()

    @asynccontextmanager
    async def slice(self, length_s: float = 0.0) -> AsyncIterator[float]:
        """Hold one time slice, for a read on this thread or another, and yield its deadline.

        The deadline is a `time.perf_counter()` value. A `length_s` of 0 means SLICE_S.
        """
        async with self._lock:
            started_at = time.perf_counter()
            try:
                yield started_at + (length_s or SLICE_S) - self._used_s
            finally:
                now = time.perf_counter()
                self._used_s += now - started_at
                if self._used_s >= SLICE_S:
                    used_s = self._used_s
                    self._used_s = 0.0
                    is_market_active = now - self._last_entry_at < MOVES_S
                    await asyncio.sleep(used_s if is_market_active else 0)

    async def pages[Row](
        self, rows: Iterable[Row | None], slice_s: float = 0.0
    ) -> AsyncIterator[list[Row]]:
        """Consume a lazy iterable slice by slice, and yield each slice's rows, which may be none.

        The iterable yields None for work that produced no row, so that such work can end a slice
        too.
        """
        remaining_rows = iter(rows)
        is_done = False
        while not is_done:
            page: list[Row] = []
            async with self.slice(slice_s) as deadline:
                is_done = True
                for row in remaining_rows:
                    if row is not None:
                        page.append(row)
                    if time.perf_counter() >= deadline:
                        is_done = False
                        break
            yield page

    async def read[Row](self, rows: Iterable[Row | None]) -> list[Row]:
        """Consume a lazy iterable slice by slice, and return all of its rows."""
        return [row async for page in self.pages(rows) for row in page]
