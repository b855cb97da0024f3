"""The actions that an adjusted close implies: the steps in its ratio to the close."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from exchange.backtest.events.blocks import Column
from exchange.backtest.readers.actions.series import BarSeries, decimals_of
from exchange.backtest.readers.conventions import ReaderNotes

_FLOAT_NOISE = 6e-6
"""The relative error of a number that went through 32-bit floats, or has six digits."""


class AdjustedClose:
    """The splits and dividends that the adjusted close column of a bar file implies.

    Where a source has no such column, `is_known` is false.

    Attributes:
        steps: for each bar, the logarithm of the ratio's change; 0 unless it exceeds the rounding.
    """

    def __init__(self, series: BarSeries, sources: Sequence[ReaderNotes]) -> None:
        count = len(series.starts)
        ratios, errors, owners = np.full(count, np.nan), np.zeros(count), np.zeros(count, int)
        for number, one in enumerate(sources):
            if one.adjusted_closes is None:
                continue
            starts, closes, adjusted = one.adjusted_closes
            error = np.add(*(0.5 * 10.0 ** -decimals_of(x) / x for x in (closes, adjusted)))
            places = np.minimum(np.searchsorted(series.starts, starts), count - 1)
            is_new = (series.starts[places] == starts) & np.isnan(ratios[places])
            places = places[is_new]
            ratios[places], owners[places] = np.log(adjusted / closes)[is_new], number
            errors[places] = (error + _FLOAT_NOISE)[is_new]
        self.is_known = ~np.isnan(ratios)
        self.steps = np.zeros(count)
        known = np.flatnonzero(self.is_known)
        if known.size and np.ptp(ratios[known]) > _FLOAT_NOISE:
            firsts, levels = _levels(ratios[known], errors[known])
            steps = np.diff(levels)
            stepped = known[firsts[1:]]
            # A file that was saved earlier lacks the later actions, so the ratio falls after it.
            is_seam = owners[stepped] != owners[known[firsts[1:] - 1]]
            distances = steps - series.jumps[stepped]
            tolerances = np.abs(steps) / 4
            is_jump = np.abs(distances) < tolerances
            is_from_seam = is_seam & (steps < 0) & ~is_jump
            steps[is_from_seam] = 0
            self.steps[stepped] = steps


def _levels(ratios: Column, errors: Column) -> tuple[Column, Column]:
    """Cut the bars into the longest stretches that one ratio fits, and give each one's ratio."""
    firsts, levels = [0], []
    floor, ceiling = -np.inf, np.inf
    bounds = zip((ratios - errors).tolist(), (ratios + errors).tolist(), strict=True)
    for at, (low, high) in enumerate(bounds):
        if low > ceiling or high < floor:
            firsts.append(at)
            levels.append((floor + ceiling) / 2)
            floor, ceiling = low, high
        else:
            floor, ceiling = max(floor, low), min(ceiling, high)
    return np.array(firsts), np.array([*levels, (floor + ceiling) / 2])


def rising(steps: Column) -> Column:
    """The nearest steps of which none is negative, so that a glitch and its return cancel."""
    firsts = np.append(0, np.flatnonzero(steps))
    sizes, levels = np.diff(firsts, append=len(steps)), np.cumsum(steps)[firsts]
    pooled: list[tuple[int, int, float]] = []
    for one in zip(firsts.tolist(), sizes.tolist(), levels.tolist(), strict=True):
        first, size, level = one
        while pooled and pooled[-1][2] > level - _FLOAT_NOISE:
            first, before, other = pooled.pop()
            size, level = size + before, (size * level + before * other) / (size + before)
        pooled.append((first, size, level))
    found = np.zeros(len(steps))
    found[[first for first, *_ in pooled[1:]]] = np.diff([level for *_, level in pooled])
    return found
