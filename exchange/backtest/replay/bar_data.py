"""The bars of a recording, put together from their events."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import NamedTuple

import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.bars import Bar
from exchange.backtest.events import blocks as b
from exchange.backtest.past_bars import Floats, Times
from exchange.backtest.readers.recording import Recording


class BarBlock(NamedTuple):
    """Consecutive bars, as objects and as the arrays of `BarHistory.extend`."""

    bars: list[Bar]
    is_high_first: list[bool]
    start_ns: Times
    values: Floats


def bar_blocks(recording: Recording) -> Iterator[BarBlock]:
    """A bar is the events up to a close. Raises DataError where the data is damaged."""
    unfinished = b.blank(0)
    for block in recording.in_lots():
        events = np.hstack([unfinished, b.where(block, b.is_kind(block, m.BARS))])
        closes = np.flatnonzero(events[b.KIND] == m.CLOSE)
        whole = closes[-1] + 1 if closes.size else 0
        unfinished = events[:, whole:]
        if whole:
            yield _bars_of(recording.contract.symbol, events[:, :whole], closes)


def _bars_of(symbol: str, events: b.Block, closes: b.Column) -> BarBlock:
    opens, prices = np.append(0, closes[:-1] + 1), events[b.PRICE] / m.ONE
    highs, lows = np.maximum.reduceat(prices, opens), np.minimum.reduceat(prices, opens)
    volumes = events[b.QTY, closes] / b.POWERS[events[b.SCALE, closes]]
    values = np.stack([prices[opens], highs, lows, prices[closes], volumes])
    start_ns, end_ns = events[b.TS, opens], events[b.TS, closes]
    columns = start_ns.tolist(), end_ns.tolist(), [symbol] * len(opens), *map(_decimals, values)
    is_high_first = events[b.KIND, np.minimum(opens + 1, closes)] == m.HIGH
    return BarBlock(
        list(map(Bar, *columns, strict=False)), is_high_first.tolist(), start_ns, values
    )


def _decimals(values: Floats) -> list[Decimal]:
    """A float's shortest digits are those that were recorded."""
    distinct, places = np.unique(values, return_inverse=True)
    numbers = [Decimal(int(x) if x.is_integer() else repr(x)) for x in distinct.tolist()]
    return [numbers[place] for place in places.tolist()]
