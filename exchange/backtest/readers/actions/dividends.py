"""Decide which dividends the prices still lack, and their amounts per adjusted share."""

from __future__ import annotations

from collections.abc import Sequence
from math import exp, inf, log

import numpy as np

from exchange.backtest.readers.actions.adjusted_close import AdjustedClose, rising
from exchange.backtest.readers.actions.series import (
    ActionAtBar,
    BarSeries,
    decimals_of,
    later_product,
)
from exchange.backtest.readers.actions.splits import Splits
from exchange.backtest.readers.conventions import ReaderNotes, counted, option
from exchange.model.units import DAY_NS

_DECISIVE = 5.0
"""The logarithm of the odds at which the moves on ex-dates settle whether prices are adjusted."""
_NIGHT_MOVE_MIN, _USUAL_NIGHT_MOVE, _NIGHTS_MIN = 0.002, 0.01, 20
_QUOTED_DECIMALS = 4
_LARGE, _DISAGREEMENT = 0.1, 0.01


class Dividends:
    """One instrument's dividends that its recorded prices do not reflect yet, each once.

    `adjusted` is the option of that name.

    Attributes:
        due: in time order, per share after all splits.
        closes: of all bars, per such share.
    """

    def __init__(
        self,
        series: BarSeries,
        sources: Sequence[ReaderNotes],
        judged: tuple[AdjustedClose, Splits],
        adjusted: str,
        notes: ReaderNotes,
    ) -> None:
        self._series, self._sources, self._adjusted, self._notes = series, sources, adjusted, notes
        self._close, self._splits = judged
        self._shares = self._shares_after(self._splits.applied)
        self.closes, self._opens = series.closes / self._shares, series.opens / self._shares
        self.due: list[ActionAtBar] = []
        listed = self._listed()
        certain = [one for one in listed if one.findings.origin == "events"]
        doubtful = [one for one in listed if one.findings.origin != "events"]
        if adjusted == "all" or (doubtful and not certain and self._are_contained(doubtful)):
            if listed:
                contained = counted(len(listed), "listed dividend")
                notes.assumptions.append(
                    f"the prices already contain the {contained} (if not, pass --adjusted splits)"
                )
            return
        implied = self._implied(listed)
        self.due = sorted(certain + self._plausible(doubtful) + implied, key=lambda one: one.at)
        if doubtful and self._close.steps.any():
            self._reconcile()

    def _shares_after(self, splits: Sequence[ActionAtBar]) -> np.ndarray:
        return later_product(
            len(self._series.starts), [x.at for x in splits], [x.value for x in splits]
        )

    def _listed(self) -> list[ActionAtBar]:
        """A dividend that several sources list counts as the first has it."""
        found: list[ActionAtBar] = []
        for source in self._sources:
            own = list(self._series.placed(source, source.dividends))
            if source.origin == "actions":
                own = self._per_last_share(sorted(own, key=lambda one: one.at))
            else:
                own = [x._replace(value=x.value / self._shares[x.at]) for x in own]
            found += [x for x in own if not any(self._series.is_near(x.at, y.at) for y in found)]
        return found

    def _per_last_share(self, own: list[ActionAtBar]) -> list[ActionAtBar]:
        """A file of its own has them as they were paid, or adjusted for splits as Yahoo does."""
        shares = self._shares_after([*self._splits.applied, *self._splits.contained])
        if not own or shares[own[0].at] == 1:
            return own
        paid = [one._replace(value=one.value / shares[one.at]) for one in own]
        as_given, as_paid = (
            np.abs(np.diff(np.log([x.value for x in y]))).sum() for y in (own, paid)
        )
        is_adjusted = bool(as_given < as_paid)
        is_clear = abs(as_given - as_paid) > abs(log(shares[own[0].at])) / 3
        if not is_clear:
            is_adjusted = own[0].findings.is_yahoo
        basis = "adjusted for later splits" if is_adjusted else "paid per share of their day"
        sentence = f"the dividends of {own[0].findings.source} are taken as {basis}"
        if is_clear:
            self._notes.assumptions.append(sentence)
        else:
            fix = "if they are not, put them into a column of the bars, per share of that bar"
            self._notes.warnings.append(f"{sentence}; {fix}")
        return own if is_adjusted else paid

    def _are_contained(self, listed: list[ActionAtBar]) -> bool:
        """Yfinance lists dividends beside prices that it has adjusted for them."""
        if self._adjusted or self._splits.applied or self._close.steps.any():
            return False
        if any(one.has_adjusted_prices for one in self._sources):
            return True
        places = np.array([one.at for one in listed])
        drops = np.minimum([one.value for one in listed] / self.closes[places - 1], 1)
        moves = 1 - self._opens[1:] / self.closes[:-1]
        others = np.delete(moves, places - 1)
        spread = _USUAL_NIGHT_MOVE
        if others.size >= _NIGHTS_MIN:
            spread = max(float(np.std(others)), _NIGHT_MOVE_MIN)
        seen = np.clip(moves[places - 1], -drops, 2 * drops)
        odds = float((seen**2 - (seen - drops) ** 2).sum() / (2 * spread**2))
        is_computed = decimals_of(self._opens[: places.max()]) > _QUOTED_DECIMALS
        own = [one.findings for one in listed if one.findings.origin == "bars"]
        is_yfinance = any(one.is_yahoo and one.adjusted_closes is None for one in own)
        if is_yfinance and is_computed and odds < 3 * _DECISIVE:
            return True
        if abs(odds) >= _DECISIVE:
            return odds < 0
        if is_yfinance or is_computed:
            self._notes.warnings.append(
                "the prices seem to be adjusted for dividends, so none is added; state "
                + option("adjusted", "all", "splits")
            )
        return is_yfinance or is_computed

    def _plausible(self, listed: list[ActionAtBar]) -> list[ActionAtBar]:
        """Some sources have amounts in another unit than the prices."""
        kept, wrong = list[ActionAtBar](), list[ActionAtBar]()
        for one in listed:
            before = self.closes[one.at - 1]
            drop = before - min(self._opens[one.at], self.closes[one.at : one.at + 2].min())
            is_unseen = one.value > _LARGE * before and drop < one.value / 3 and not self._adjusted
            (wrong if is_unseen or one.value >= before else kept).append(one)
        if wrong:
            shown = self._series.dates([x.at for x in wrong], [f"{x.value:.6g}" for x in wrong])
            self._notes.warnings.append(
                f"left out {counted(len(wrong), 'dividend')} far larger than the fall of the "
                f"price ({shown}); check the unit, or pass {option('adjusted', 'splits')}"
            )
        return [one for one in kept if one.value < self.closes[one.at - 1]]

    def _implied(self, listed: list[ActionAtBar]) -> list[ActionAtBar]:
        """From the adjusted close, for the bars of files whose time no list covers."""
        steps, starts = self._splits.steps.copy(), self._series.starts
        times = starts[[one.at for one in listed]]
        for source in self._sources:
            if source.adjusted_closes is not None:
                first, last = source.adjusted_closes[0][[0, -1]]
                if ((times >= first) & (times <= last)).any():
                    steps[(starts >= first - 4 * DAY_NS) & (starts <= last + 4 * DAY_NS)] = 0
        found = rising(steps)
        if np.ptp(np.cumsum(found - steps)) > _DISAGREEMENT:
            self._notes.warnings.append(
                f"on {self._series.date(int(steps.argmin()))} the adjusted close falls against the "
                "close, as no dividend makes it; check it, or pass --column adj_close=none"
            )
        return [
            ActionAtBar(at, self.closes[at - 1] * (1 - exp(-found[at])), self._notes)
            for at in np.flatnonzero(found).tolist()
        ]

    def _added(self, some: Sequence[ActionAtBar]) -> float:
        """The logarithm of what they add to the return, where there is an adjusted close."""
        shares = [x.value / self.closes[x.at - 1] for x in some if self._close.is_known[x.at]]
        return -sum(log(1 - x) for x in shares) if max(shares, default=0) < 1 else inf

    def _reconcile(self) -> None:
        """Take the reading of the list that the adjusted close confirms, or else follow that."""
        ours, theirs = self._added(self.due), float(self._splits.steps.sum())
        allowed = _DISAGREEMENT * max(1, 5 * theirs)
        if abs(ours - theirs) <= allowed:
            return
        rescaled = [
            x._replace(value=x.value * self._shares[x.at]) if x.findings is not self._notes else x
            for x in self.due
        ]
        if abs(self._added(rescaled) - theirs) <= allowed:
            self.due = rescaled
            self._notes.assumptions.append(
                "the listed dividends are adjusted for later splits, as the adjusted close shows"
            )
            return
        used = "the list is used, unless you pass --column dividend=none"
        if theirs > _DISAGREEMENT / 10:  # otherwise it is adjusted for splits only
            others = [x for x in self.due if not self._close.is_known[x.at]]
            self.due = sorted(others + self._implied([]), key=lambda one: one.at)
            used = "the adjusted close is used, unless you pass --column adj_close=none"
        self._notes.warnings.append(
            f"the listed dividends add {exp(ours) - 1:.1%} and the adjusted close "
            f"{exp(theirs) - 1:.1%}; {used}"
        )
