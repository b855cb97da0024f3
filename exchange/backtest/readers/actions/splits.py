"""Decide which splits the prices still lack, and warn of jumps that none explains."""

from __future__ import annotations

from collections.abc import Sequence
from math import exp, log

import numpy as np

from exchange.backtest.events.blocks import Column
from exchange.backtest.messages import DataError
from exchange.backtest.readers.actions.adjusted_close import AdjustedClose
from exchange.backtest.readers.actions.series import ActionAtBar, BarSeries, show_ratio
from exchange.backtest.readers.conventions import ReaderNotes, option
from exchange.model.units import DAY_NS

CLEAR = log(1.2)
"""A split of this size stands out from an ordinary night's move."""
_POOR_FIT = log(1.4)
_SUSPECT, _SUSPECT_OF_COINS, _THREE_FOR_TWO = log(1.8), log(9), log(1.5)
_NEAR_THREE_FOR_TWO = 0.03
_ROUNDING, _DIVIDEND_WITH_SPLIT = 0.005, 0.02
_BOUNCE_TICKS = 3
_SIMPLE = (5 / 4, 4 / 3, 3 / 2, 5 / 3, 5 / 2)


class Splits:
    """One instrument's stock splits, sorted by whether its recorded prices reflect them.

    Each counts once. `adjusted` is the option of that name.

    Attributes:
        applied, contained: those that the prices lack, and those that they have already.
        steps: those of the adjusted close, without the splits.
    """

    def __init__(
        self,
        series: BarSeries,
        sources: Sequence[ReaderNotes],
        close: AdjustedClose,
        adjusted: str,
        notes: ReaderNotes,
    ) -> None:
        self._series, self._close, self._adjusted, self._notes = series, close, adjusted, notes
        self._complete = [one.without_splits for one in sources if one.without_splits]
        self.applied: list[ActionAtBar] = []
        self.contained: list[ActionAtBar] = []
        self.steps = close.steps.copy()
        listed = [x for one in sources for x in series.placed(one, one.splits)]
        for one in sorted(listed, key=lambda x: abs(log(x.value)) < CLEAR):
            if not self._is_known(one.at):
                self._judge(one)
        for at in np.flatnonzero(self.steps).tolist():
            self._follow_adjusted_close(at)
        for found, verb in ((self.applied, "earlier bars are adjusted for"), (self.contained, "")):
            found.sort(key=lambda one: one.at)
            if found:
                shown = series.dates([x.at for x in found], [show_ratio(x.value) for x in found])
                noun = "the split" + "s" * (len(found) > 1)
                notes.assumptions.append(f"{verb or 'the prices already contain'} {noun} {shown}")

    def warn_of_jumps(self, tick: float, *, is_coin: bool) -> None:
        """A coin has no splits, but may be redenominated. A move of a few ticks is no jump."""
        series, jumps = self._series, self._series.jumps.copy()
        for one in self.applied:
            jumps[one.at] = 0
        sizes = np.abs(jumps)
        is_suspect = sizes >= (_SUSPECT_OF_COINS if is_coin else _SUSPECT)
        if not is_coin:
            is_suspect |= np.abs(jumps - _THREE_FOR_TWO) < _NEAR_THREE_FOR_TWO
        is_suspect[1:] &= np.abs(series.opens[1:] - series.closes[:-1]) > _BOUNCE_TICKS * tick
        is_suspect &= ~((self.steps > CLEAR) & (jumps > 0))  # a large payout
        is_suspect &= ~self._shows_no_split() | (sizes >= _SUSPECT_OF_COINS)
        if self._adjusted in {"", "none"} and (places := np.flatnonzero(is_suspect).tolist()):
            moves = [f"from {series.closes[x - 1]:.6g} to {series.opens[x]:.6g}" for x in places]
            self._notes.warnings.append(
                f"the price jumps {series.dates(places, moves)}, and no split explains it. If it "
                "is one, the results are wrong: add a file with the columns date and split. If "
                f"the move was real, pass {option('adjusted', 'splits')}"
            )

    def _shows_no_split(self) -> Column:
        """By the bars' own source. An adjusted close that copies the close shows nothing."""
        starts, close = self._series.starts, self._close
        found = close.is_known & np.append([False], close.is_known[:-1]) & close.steps.any()
        for first, last in self._complete:
            found |= (starts > first) & (starts <= last)
        return np.asarray(found & (np.abs(close.steps) < CLEAR))

    def _is_known(self, at: int) -> bool:
        return any(self._series.is_near(at, x.at) for x in (*self.applied, *self.contained))

    def _judge(self, one: ActionAtBar) -> None:
        series, size = self._series, log(one.value)
        if self._adjusted in {"splits", "all"}:
            self.contained.append(one)
            return
        if abs(size) < CLEAR:
            is_raw = self._adjusted == "none" or self._lacks_small(one)
            (self.applied if is_raw else self.contained).append(one)
            return
        one = self._at_its_jump(one)
        size, jump = log(one.value), series.jumps[one.at]
        is_raw = abs(jump - size) < abs(jump)
        within = log(series.opens[one.at] / series.closes[one.at])
        is_long = series.ends[one.at] - series.starts[one.at] > 2 * DAY_NS
        what = f"the split {show_ratio(one.value)} on {series.date(one.at)}"
        if is_long and not is_raw and abs(within - size) < abs(size) / 3:
            raise self._inside_a_bar(one.findings.source, what)
        if not self._adjusted and min(abs(jump - size), abs(jump)) > min(_POOR_FIT, abs(size) / 3):
            self._notes.warnings.append(
                f"the move from {series.closes[one.at - 1]:.6g} to {series.opens[one.at]:.6g} at "
                f"{what} fits neither raw nor adjusted prices well; check the ratio, or "
                f"state {option('adjusted', 'none', 'splits')}"
            )
        (self.applied if is_raw or self._adjusted else self.contained).append(one)

    def _inside_a_bar(self, source: str, what: str) -> DataError:
        return DataError(
            f"{source}: {what} falls inside a bar, which mixes old and new prices; use daily bars "
            f"or adjusted prices. If the move was real, pass {option('adjusted', 'splits')}"
        )

    def _at_its_jump(self, one: ActionAtBar) -> ActionAtBar:
        """Sources differ by a bar in the date, or write the ratio the other way round."""
        series, size = self._series, log(one.value)
        if abs(series.jumps[one.at] - size) < abs(size) / 2:
            return one
        start = series.starts[one.at]
        first, last = np.searchsorted(series.starts, [start - DAY_NS, start + DAY_NS + 1]).tolist()
        first, last = max(min(first, one.at - 1), 1), max(last, one.at + 2)
        errors = np.abs(series.jumps[first:last] - size)
        if errors.min() < abs(size) / 5:
            return one._replace(at=int(first + errors.argmin()))
        if abs(series.jumps[one.at] + size) < abs(size) / 5:
            return one._replace(value=1 / one.value)
        return one

    def _lacks_small(self, one: ActionAtBar) -> bool:
        """The jump is weak evidence, so the adjusted close and the large splits go first."""
        size, jump = log(one.value), self._series.jumps[one.at]
        if self._close.is_known[one.at - 1 : one.at + 1].all():
            return bool(abs(self.steps[one.at] - size) < abs(size) / 2)
        if bool(self.applied) != bool(self.contained):
            return bool(self.applied)
        if one.findings.is_yahoo and one.findings.origin == "bars":
            return False
        self._notes.warnings.append(
            f"the split {show_ratio(one.value)} on {self._series.date(one.at)} is too small to "
            f"tell whether the prices contain it; state {option('adjusted', 'none', 'splits')}"
        )
        return bool(abs(jump - size) < abs(jump))

    def _follow_adjusted_close(self, at: int) -> None:
        """Take the splits out of a step, and add one that only the adjusted close has."""
        series, step = self._series, self.steps[at]
        for one in self.applied:
            if series.is_near(at, one.at) and abs(step - log(one.value)) < abs(step):
                self.steps[at] -= log(one.value)
                return
        if abs(step) < CLEAR or self._adjusted == "all":
            return
        ratio = _simple_ratio(step)
        if abs(series.jumps[at] - step) < abs(series.jumps[at]):
            if (ratio or not 0 < step < _SUSPECT) and self._adjusted != "splits":
                self.applied.append(ActionAtBar(at, ratio or exp(step), self._notes))
                self.steps[at] -= log(ratio or exp(step))
        elif abs(log(series.opens[at] / series.closes[at]) - step) < abs(step) / 2:
            is_long = series.ends[at] - series.starts[at] > 2 * DAY_NS
            if ratio and is_long and self._adjusted != "splits":
                what = f"the split {show_ratio(ratio)} near {series.date(at)}"
                raise self._inside_a_bar(self._notes.source, what)
        else:
            self.steps[at] = 0
            self._notes.warnings.append(
                f"on {series.date(at)} the adjusted close moves by a factor of {exp(step):.3g} "
                "against the close, which does not jump; that step is not used"
            )


def _simple_ratio(step: float) -> float:
    """The usual split ratio that a step is near to, or 0. A dividend may come with it."""
    for larger in (round(exp(abs(step))), *_SIMPLE):
        ratio = larger if step > 0 else 1 / larger
        if larger > 1 and -_ROUNDING < step - log(ratio) < _DIVIDEND_WITH_SPLIT:
            return ratio
    return 0
