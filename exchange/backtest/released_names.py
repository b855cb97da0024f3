"""Definitions of release 0.4.0 that backtests no longer use. Programs may still import them."""

from __future__ import annotations

import math
from decimal import Decimal
from weakref import WeakKeyDictionary

from exchange.backtest import messages as m
from exchange.backtest.bars import BarBuilder
from exchange.backtest.performance import PERIODS, PERIODS_MIN, YEAR_NS
from exchange.backtest.simulated import SimulatedVenue
from exchange.model.units import NS_PER_S
from exchange.sim.arguments import nanoseconds

__all__ = ["BAR_LOTS", "OPEN_VALID_NS", "PERIODS", "PERIODS_MIN", "YEAR_NS", "Sharpe", "follow_bar"]
BAR_LOTS = 10**9
OPEN_VALID_NS = NS_PER_S
_BUILDERS: WeakKeyDictionary[SimulatedVenue, BarBuilder] = WeakKeyDictionary()


def follow_bar(
    venue: SimulatedVenue, symbol: str, kind: int, price: Decimal, volume: Decimal
) -> None:
    """Take a price of a recorded bar, and send the bar after its last."""
    builder, now_ns = _BUILDERS.setdefault(venue, BarBuilder()), venue.clock.now_ns
    if kind in m.BARS:
        builder.add(symbol, price, volume * (kind == m.CLOSE), now_ns)
    if kind == m.CLOSE:
        bar = builder.finish(symbol, now_ns)
        for session in venue.sessions:
            if session.is_started and not session.bar_ns:
                session.feed.send(symbol, session.deliver_bar, bar)


class Sharpe:
    """A running Sharpe ratio of P&L changes over equal periods. No interest is deducted."""

    def __init__(self, period: str) -> None:
        self.period, self._period_ns = period, nanoseconds(period)
        self.count = 0
        self._closed = self._last = self._squares = 0.0

    def add(self, elapsed_ns: int, pnl: float) -> None:
        """The P&L holds from this time on."""
        count = max(-(elapsed_ns // -self._period_ns), 1)
        if count > self.count:
            self._squares += (self._last - self._closed) ** 2
            self._closed, self.count = self._last, count
        self._last = pnl

    def ratio(self) -> float | None:
        """For a year of 365 days; None if the changes do not vary."""
        squares = self._squares + (self._last - self._closed) ** 2
        spread = squares - self._last**2 / self.count
        if spread <= squares * 1e-12:
            return None
        deviation = math.sqrt(spread / (self.count - 1))
        return self._last / self.count / deviation * math.sqrt(YEAR_NS / self._period_ns)
