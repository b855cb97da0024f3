"""The bars of a recording in a few columns, against which its actions are judged."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import Block, Column
from exchange.backtest.readers.conventions import ListedAction, ReaderNotes
from exchange.model.units import DAY_NS
from exchange.schedule.moments import show_moment

SAME_ACTION_NS = 4 * DAY_NS
"""Two sources may differ by so much in the date of one action."""
_DATES_SHOWN = 3


class ActionAtBar(NamedTuple):
    """A split or dividend, located at the index of its ex-date's bar."""

    at: int
    value: float
    findings: ReaderNotes


class BarSeries:
    """A recording's bars as float columns, against which splits and dividends are checked.

    Attributes:
        jumps: the logarithm of the close before each bar over its open; 0 for the first.
    """

    def __init__(self, blocks: Iterable[Block], day_shift_ns: int) -> None:
        opens, closes = [np.zeros((2, 0), np.int64)], [np.zeros((2, 0), np.int64)]
        with suppress(m.DataError):  # the replay raises it when it gets there
            for block in blocks:
                opens.append(block[[b.TS, b.PRICE]][:, block[b.KIND] == m.OPEN])
                closes.append(block[[b.TS, b.PRICE]][:, block[b.KIND] == m.CLOSE])
        (starts, first), (ends, last) = np.hstack(opens), np.hstack(closes)
        count = min(len(starts), len(ends))
        self.starts, self.ends = starts[:count], ends[:count]
        self.opens, self.closes = first[:count] / m.ONE, last[:count] / m.ONE
        self.jumps = np.append(0, np.log(self.closes[:-1] / self.opens[1:]))
        self._day_shift_ns = day_shift_ns
        self._last_days = np.maximum(self.starts, self.ends - DAY_NS) + day_shift_ns

    def placed(
        self, findings: ReaderNotes, actions: Sequence[ListedAction]
    ) -> Iterator[ActionAtBar]:
        """Place the actions after the first bar and up to the last. Others change nothing."""
        for one in dict.fromkeys(actions):
            if one.is_date:
                at = int(np.searchsorted(self._last_days, one.ts_ns))
            else:
                at = int(np.searchsorted(self.ends, one.ts_ns, "right"))
            if 0 < at < len(self.starts):
                yield ActionAtBar(at, one.value, findings)

    def is_near(self, at: int, other: int) -> bool:
        """Whether two sources may mean the same action with these bars."""
        return bool(abs(self.starts[at] - self.starts[other]) <= SAME_ACTION_NS)

    def date(self, at: int) -> str:
        """The trading date of a bar."""
        return show_moment(max(int(self.starts[at]) + self._day_shift_ns, 0))[:10]

    def dates(self, places: Sequence[int], labels: Sequence[str] = ()) -> str:
        """The dates of the first few bars, each after its label."""
        shown = [
            f"{labels[n]} on {self.date(at)}" if labels else self.date(at)
            for n, at in enumerate(places[:_DATES_SHOWN])
        ]
        more = len(places) - len(shown)
        return ", ".join(shown) + f" and {more:,} more" * bool(more)


def show_ratio(ratio: float) -> str:
    """New shares for old ones, such as 3:2 or 1:20."""
    simple = Fraction(max(ratio, 1 / ratio)).limit_denominator(20)
    if not np.isclose(float(simple), max(ratio, 1 / ratio), rtol=1e-4):
        return f"{ratio:.6g}:1"
    return "{}:{}".format(*simple.as_integer_ratio()[:: 1 if ratio > 1 else -1])


def later_product(count: int, places: Sequence[int], factors: Sequence[float]) -> Column:
    """For each of so many bars, the product of the factors of the bars after it."""
    own = np.ones(count + 1)
    np.multiply.at(own, np.array(places, int), factors)
    return np.cumprod(own[::-1])[::-1][1:]


def decimals_of(prices: Column) -> int:
    """How many nearly all of them have, and at least 2. The noise of a 32-bit float is none."""
    for decimals in range(2, m.DECIMALS):
        errors = np.abs(np.round(prices, decimals) - prices)
        if np.quantile(errors / prices, 0.95) <= np.finfo(np.float32).eps:
            return decimals
    return m.DECIMALS
