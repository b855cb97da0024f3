"""Returns, Sharpe ratio and drawdown of an account that is valued at uneven times."""

from __future__ import annotations

import math
from array import array
from collections.abc import Sequence

import numpy as np

from exchange.backtest.events.blocks import Column
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.sim.arguments import nanoseconds

PERIODS = ("1d", "1h", "1m", "1s")
PERIODS_MIN = 30
YEAR_NS = 365 * DAY_NS
TRADING_DAYS = 252
_EVERY_DAY = 0.9
"""A market with data on a larger share of all days also trades on weekends."""
_LONG_PERIODS = ((300, "1y", 1), (80, "3mo", 4), (25, "1mo", 12), (6, "1w", 52))
"""From so many days between valuations: the period's name, and how many a year has."""
_DAILY_NS = 20 * 3_600 * NS_PER_S
_WIND_DOWN_NS = 60 * NS_PER_S


class PnlSeries:
    """A backtest's P&L over time, from which returns, drawdowns and the Sharpe ratio follow.

    It begins with 0. No interest is deducted in the Sharpe ratio.
    """

    def __init__(self) -> None:
        self.times, self.pnls = array("q"), array("d")

    def daily_returns(self, capital: float) -> tuple[Column, Column]:
        """For each UTC day with data, the time of its last valuation and its return.

        A valuation at midnight belongs to the day that ends there.
        """
        times, equity = np.array(self.times), capital + np.array(self.pnls)
        if len(times) > 1 and times[-1] - times[-2] < _WIND_DOWN_NS:
            times[-1] = times[-2]  # the last orders arrive just after the data has ended
        is_last = _is_last_of_period((times - 1) // DAY_NS) & (times > times[0])
        return times[is_last], _returns(capital, equity[is_last])

    def drawdowns_pct(self, capital: float, until_ns: Sequence[int]) -> Column:
        """For each time, the largest fall of the equity from its peak since the time before."""
        equity = capital + np.array(self.pnls)
        falls = 100 * (1 - equity / np.maximum.accumulate(equity))
        stops = np.searchsorted(np.array(self.times), until_ns, "right")
        previous_stops = np.append(0, stops[:-1])
        starts = np.minimum(previous_stops, stops - 1)
        deepest = np.maximum.reduceat(falls[: stops[-1]], starts)
        return np.asarray(deepest)

    def sharpe(self, capital: float) -> tuple[float | None, str]:
        """The annual ratio and its period: of returns, or without a capital of changes of P&L."""
        elapsed_ns, pnls = np.array(self.times) - self.times[0], np.array(self.pnls)
        period = next(
            (name for name in PERIODS if elapsed_ns[-1] > (PERIODS_MIN - 1) * nanoseconds(name)),
            PERIODS[-1],
        )
        if capital and capital + pnls.min() <= 0:
            return None, period  # a return on no equity has no meaning
        if capital and (period == "1d" or _is_daily(elapsed_ns)):
            return self._sharpe_of_days(capital)
        numbers = np.maximum(-(elapsed_ns // -nanoseconds(period)), 1)
        closing = pnls[_is_last_of_period(numbers)]
        changes = _returns(capital, capital + closing) if capital else np.diff(closing, prepend=0)
        return _ratio(changes, int(numbers[-1]), YEAR_NS / nanoseconds(period)), period

    def _sharpe_of_days(self, capital: float) -> tuple[float | None, str]:
        times, returns = self.daily_returns(capital)
        if len(times) <= 1:
            return None, "1d"
        days_apart = np.median(np.diff(times)) / DAY_NS
        for least_days, period, per_year in _LONG_PERIODS:
            if days_apart >= least_days:
                return _ratio(returns, len(returns), per_year), period
        share_of_days = (len(times) - 1) * DAY_NS / (times[-1] - times[0])
        per_year = 365 if share_of_days > _EVERY_DAY else TRADING_DAYS
        return _ratio(returns, len(returns), per_year), "1d"


def _is_daily(elapsed_ns: Column) -> bool:
    return len(elapsed_ns) > 1 and bool(np.median(np.diff(elapsed_ns)) >= _DAILY_NS)


def _is_last_of_period(periods: Column) -> Column:
    return np.append(periods[1:] != periods[:-1], True)


def _returns(capital: float, equity: Column) -> Column:
    before = np.append(capital, equity[:-1])[: len(equity)]
    returns = np.full(len(equity), np.nan)
    np.divide(equity - before, before, out=returns, where=before > 0)
    return returns


def _ratio(changes: Column, count: int, per_year: float) -> float | None:
    """Of `count` periods, of which those that are not in `changes` had none."""
    total, squares = float(changes.sum()), float(np.square(changes).sum())
    spread = squares - total**2 / count
    if spread <= squares * 1e-12:
        return None
    return total / count / math.sqrt(spread / (count - 1)) * math.sqrt(per_year)
