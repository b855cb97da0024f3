"""Events from the shapes that several formats share: whole books, snapshot flags and bars."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import ARRIVAL, TS, Block, Column

Amounts = tuple[Column, Any]
"""Units and their decimals."""


def book_layers(
    rows: Block, levels: Iterable[tuple[int, Column, Amounts]], keep: Any = np.True_
) -> list[tuple[Block, Any]]:
    """A snapshot for each row, from the side, price and quantity of its levels."""
    inner = [(b.event(rows, m.LEVEL, *level), keep & (level[2][0] != 0)) for level in levels]
    return [(b.event(rows, m.SNAPSHOT), keep), *inner, (b.event(rows, m.SNAPSHOT_END), keep)]


def bars(rows: Block, ends: Column, prices: Iterable[Column], volume: Amounts) -> Block:
    """The open at the row's time, and the rest at its end. A rising bar has its low first."""
    first, high, low, last = prices
    rises, closed = last >= first, rows.copy()
    closed[TS], rows[ARRIVAL] = ends, 0
    down = b.event(closed, m.LOW, m.BID, low, volume)
    return b.interleaved(
        [
            (b.event(rows, m.OPEN, m.BID, first, volume), True),
            (down, rises),
            (b.event(closed, m.HIGH, m.ASK, high, volume), True),
            (down, ~rises),
            (b.event(closed, m.CLOSE, m.BID, last, volume), True),
        ]
    )


class SnapshotDelimiter:
    """Marks where each book snapshot begins and ends in rows that carry a snapshot flag.

    Among flagged rows, a new snapshot begins where the time changes and a side comes again.
    """

    def __init__(self) -> None:
        self._last, self._sides = b.blank(0), 0  # of a snapshot that has not ended

    def bounded(self, block: Block, flags: Column) -> Block:
        """The next rows, with the boundaries that are known so far."""
        carried = self._last.shape[1]
        if not (carried or flags.any()):
            return block
        block, flags = np.hstack([self._last, block]), np.append(np.ones(carried, bool), flags)
        moved = (np.diff(block[TS]) != 0) | (np.diff(block[ARRIVAL]) != 0)
        starts = np.flatnonzero(np.append([True], np.diff(flags) | moved & flags[1:]))
        all_sides = np.bitwise_or.reduceat(block[b.SIDE], starts).tolist()
        marks, is_open = [], bool(carried)
        for at, sides in zip(starts.tolist(), all_sides, strict=True):
            if is_open and at and (not flags[at] or sides & self._sides):
                marks.append((at, at - 1, m.SNAPSHOT_END))
                is_open = False
            if flags[at] and not is_open:
                marks.append((at, at, m.SNAPSHOT))
                is_open, self._sides = True, 0
            self._sides |= sides
        self._last = block[:, -1:].copy() if is_open else b.blank(0)
        places, models, kinds = np.array(marks, int).reshape(-1, 3).T
        return np.insert(block, places, b.event(block[:, models], kinds), axis=1)[:, carried:]

    def rest(self) -> Block:
        """The end of a snapshot with which the source ends."""
        return b.event(self._last, m.SNAPSHOT_END)
