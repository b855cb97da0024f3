"""Time-slice long reads so that they do not delay orders on the event loop.

While the market is active, each slice is followed by an equal pause: readers get at most half the
time.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from typing import TypeVar

Row = TypeVar("Row")

SLICE_S = 0.001
"""A slice ends with the row during which this has passed."""

MOVES_S = 0.1
"""How long after an entry of the log the next one is expected."""


class Turns:
    """The line of all readers of a node. Event loop thread only."""

    def __init__(self) -> None:
        self._line = asyncio.Lock()
        self._taken_s = 0.0
        self._moved_at = 0.0

    def give_way(self) -> None:
        """The market moves: for MOVES_S from now on readers leave half of the time to others."""
        self._moved_at = time.perf_counter()

    @asynccontextmanager
    async def slice(self, length_s: float = 0.0) -> AsyncIterator[float]:
        """While one reader reads, here or on another thread; gives the time at which to end.

        The time is `time.perf_counter()`. `length_s` 0 means SLICE_S.
        """
        async with self._line:
            begun = time.perf_counter()
            try:
                yield begun + (length_s or SLICE_S) - self._taken_s
            finally:
                now = time.perf_counter()
                self._taken_s += now - begun
                if self._taken_s >= SLICE_S:
                    taken_s, self._taken_s = self._taken_s, 0.0
                    await asyncio.sleep(taken_s if now - self._moved_at < MOVES_S else 0)

    async def pages(
        self, rows: Iterable[Row | None], slice_s: float = 0.0
    ) -> AsyncIterator[list[Row]]:
        """Rows that are made as they are asked for: what each slice gave, maybe nothing.

        A None is no row: it tells that something was looked at in vain, which takes time too.
        """
        rest = iter(rows)
        is_done = False
        while not is_done:
            page: list[Row] = []
            async with self.slice(slice_s) as end:
                is_done = True
                for row in rest:
                    if row is not None:
                        page.append(row)
                    if time.perf_counter() >= end:
                        is_done = False
                        break
            yield page

    async def read(self, rows: Iterable[Row | None]) -> list[Row]:
        """All rows, as `pages`."""
        return [row async for page in self.pages(rows) for row in page]
