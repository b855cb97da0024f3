"""The Sharpe ratio of a P&L that is sampled at uneven times, in constant memory."""

from __future__ import annotations

import math

from exchange.model.units import DAY_NS
from exchange.sim.arguments import nanoseconds

PERIODS = ("1d", "1h", "1m", "1s")
PERIODS_MIN = 30
YEAR_NS = 365 * DAY_NS


class Sharpe:
    """Of the changes over periods of one length, from the start. No interest is deducted."""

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
