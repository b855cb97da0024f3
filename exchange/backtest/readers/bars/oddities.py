"""Warn of bars that are consistent, but unlikely to be what the market did."""

from __future__ import annotations

import numpy as np

from exchange.backtest.events.blocks import Column
from exchange.backtest.readers.conventions import ReaderNotes, counted
from exchange.model.units import DAY_NS

_WILD, _STRAY = 5, 1.5
_HOLE_NS, _HOLE_STEPS = 14 * DAY_NS, 5
_FLAT_RUN = 5


def warn_of_oddities(
    lines: Column, starts: Column, prices: Column, volumes: Column, findings: ReaderNotes
) -> None:
    """Wild highs and lows, stray bars, holes in the dates, and runs of filler bars."""
    if len(starts) <= 1:
        return
    first, high, low, last = prices
    near = [first, last, np.append(first[0], last[:-1]), np.append(first[1:], last[-1])]
    is_wild = (high > _WILD * np.max(near, axis=0)) | (low * _WILD < np.min(near, axis=0))
    if is_wild.any():
        findings.warnings.append(
            f"the high or low of {counted(int(is_wild.sum()), 'bar')} is over {_WILD} times away "
            f"from the prices around it, first in line {lines[is_wild.argmax()]}; orders fill "
            "there, so correct it if it is an error"
        )
    sides = np.stack(near[2:])
    is_apart = (last > _STRAY * sides.max(axis=0)) | (last * _STRAY < sides.min(axis=0))
    if (is_stray := is_apart & (high == low) & (volumes == 0)).any():
        findings.warnings.append(
            f"{counted(int(is_stray.sum()), 'bar')} without a volume left the prices around by "
            f"over half, first in line {lines[is_stray.argmax()]}; orders fill there, so remove "
            "it if it is an error"
        )
    steps = np.diff(starts)
    if holes := int((steps > max(_HOLE_NS, _HOLE_STEPS * np.median(steps))).sum()):
        findings.warnings.append(
            f"its dates have {counted(holes, 'hole')}, the longest of {steps.max() // DAY_NS:,} "
            f"days between lines {lines[steps.argmax()]} and {lines[steps.argmax() + 1]}; check "
            "whether rows are missing"
        )
    is_filler = (high == low)[1:] & (last[1:] == last[:-1]) & (volumes[1:] == 0)
    begins, ends = np.flatnonzero(np.diff(is_filler, prepend=False, append=False)).reshape(-1, 2).T
    if (is_run := ends - begins >= _FLAT_RUN).any() and (high != low).any():
        findings.warnings.append(
            f"{counted(int((ends - begins)[is_run].sum()), 'bar')} only repeat the last close "
            f"without a volume, first in line {lines[begins[is_run][0] + 1]}; orders fill on them, "
            "so remove them if the market was closed"
        )
