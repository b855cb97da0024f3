"""Remove float noise from the prices of bars, and deal with bars that contradict themselves."""

from __future__ import annotations

import numpy as np
import pyarrow as pa

from exchange.backtest import messages as m
from exchange.backtest.events.blocks import POWERS, Column
from exchange.backtest.readers.bars.columns import PRICES
from exchange.backtest.readers.cells import DIGITS, TableChunk
from exchange.backtest.readers.conventions import ReaderNotes, counted, option
from exchange.model.units import PRICE_MAX

_NOISE = 1e-6
"""A high or low that misses the open or close by this share of it was only rounded otherwise."""
_ROUNDING_MAX = 1e-3
_EXACT, _WRITTEN_DIGITS = 1e-14, 11
_SAMPLE_MIN, _RUNNING_SHARE = 10, 0.8
_FEW, _SLIGHT = 0.05, 0.03
"""Without an option, this share of the bars is widened, each by up to that share of its price."""
BAD_BARS = option("bad_bars", "repair", "skip")


def without_noise(prices: Column) -> Column | None:
    """The decimals that 32-bit floats such as 16.799999237060547 stand for; None for others."""
    given = prices[(prices > 0) & (prices <= PRICE_MAX / m.ONE)]
    if (np.abs(given.astype(np.float32) - given) > _EXACT * given).any():
        return None
    scaled = given * 10 ** (_WRITTEN_DIGITS - np.ceil(np.log10(given)))
    if not (np.abs(scaled - np.rint(scaled)) > _EXACT * scaled).any():
        return None
    with np.errstate(over="ignore"):  # such a price is refused later
        short = pa.array(prices.ravel().astype(np.float32)).cast(pa.string())
    return np.asarray(short.cast(pa.float64())).reshape(prices.shape)


def consistent(
    cells: TableChunk, prices: Column, way: str, findings: ReaderNotes
) -> tuple[Column, Column]:
    """The four prices of each bar, and which bars to keep. `way` is the option `bad_bars`."""
    prices = prices if way else _with_lone_closes(cells, prices, findings)
    first, high, low, last = prices
    is_missing = ~(prices > 0)
    is_too_low = high < np.maximum(first, last) * (1 - _NOISE)
    is_too_high = low > np.minimum(first, last) * (1 + _NOISE)
    is_bad = is_missing.any(axis=0) | is_too_low | is_too_high
    if len(is_bad) >= _SAMPLE_MIN and 2 * (is_too_low | is_too_high).sum() > len(is_bad):
        cause = "and most others contradict their bars; map the columns by their numbers, as in "
        cause += "--column open=2 --column high=3 --column low=4"
        cells.refuse(is_too_low | is_too_high, "high", cause)
    is_slight = not is_missing.any() and _are_slight(prices, is_bad)
    if is_bad.any() and is_slight and not way:
        findings.warnings.append(
            f"widened the high or low of {counted(int(is_bad.sum()), 'bar')} to the open and the "
            f"close, first in line {cells.lines[is_bad].min()}; or pass "
            + option("bad_bars", "skip", "refuse")
        )
        is_bad[:] = False
    if is_bad.any() and way in {"", "refuse"}:
        is_first = np.arange(len(is_bad)) == is_bad.argmax()
        fix = f"; correct the bar, or pass {BAD_BARS}"
        if (count := int(is_bad.sum())) > 1:
            fix = f"; {count:,} bars are faulty: correct them, or pass {BAD_BARS}"
        if (_misses(prices)[~is_missing.any(axis=0)] > _SLIGHT).sum() > max(
            _SAMPLE_MIN, _FEW * len(is_bad)
        ):
            fix = (
                f"; {count:,} bars are faulty, many by far, so one column may be adjusted and the "
                f"others raw; get the file again, or pass {option('bad_bars', 'skip')}"
            )
        for name, rows in zip(PRICES, is_missing, strict=True):
            cells.refuse(rows & is_first, name, f"is not a positive number{fix}")
        cells.refuse(is_too_low & is_first, "high", f"is below the open or the close{fix}")
        cells.refuse(is_first, "low", f"is above the open or the close{fix}")
    if is_bad.any():
        done = "repaired" if way == "repair" else "left out"
        findings.assumptions.append(
            f"{done} {counted(int(is_bad.sum()), 'bar')} with missing or contradicting prices, "
            f"first that of line {cells.lines[is_bad.argmax()]}"
        )
        prices = np.where(is_missing, np.nan, prices)
        last = prices[3]
        for other in prices[:3]:
            last = np.where(np.isnan(last), other, last)
        prices = np.where(is_missing, last, prices)
    widened = np.stack([prices[0], prices.max(axis=0), prices.min(axis=0), prices[3]])
    return widened, np.asarray(~is_missing.all(axis=0) if way == "repair" else ~is_bad)


def _with_lone_closes(cells: TableChunk, prices: Column, findings: ReaderNotes) -> Column:
    """An index's first years and a halted day have only a close, which contradicts nothing."""
    is_lone = (np.nan_to_num(prices[:3]) == 0).all(axis=0) & (prices[3] > 0)
    if not is_lone.any():
        return prices
    findings.warnings.append(
        f"took the close for all prices of {counted(int(is_lone.sum()), 'bar')} with no other, "
        f"first in line {cells.lines[is_lone].min()}; orders fill on them, so for halted days pass "
        + option("bad_bars", "skip")
    )
    return np.where(is_lone, prices[3], prices)


def _misses(prices: Column) -> Column:
    """By what share each range misses the close, or an open that is not just the last close."""
    first, high, low, last = prices
    with np.errstate(divide="ignore", invalid="ignore"):  # missing prices are judged apart
        is_carried = np.append([False], np.abs(first[1:] / last[:-1] - 1) < _ROUNDING_MAX)
        ends = np.stack([np.where(is_carried, last, first), last])
        return np.asarray(np.maximum(ends.max(axis=0) / high - 1, 1 - ends.min(axis=0) / low))


def _are_slight(prices: Column, is_bad: Column) -> bool:
    return bool(is_bad.sum() <= _FEW * len(is_bad) and (_misses(prices)[is_bad] <= _SLIGHT).all())


def refuse_running_totals(cells: TableChunk, prices: Column, heading: str) -> None:
    """A ticker's rows have the last price beside the open, high and low of the day so far."""
    stays = np.diff(prices) == 0
    moved = ~stays[3]
    is_running = stays[:3].all(axis=0) & moved
    if moved.sum() >= _SAMPLE_MIN and is_running.sum() > _RUNNING_SHARE * moved.sum():
        cause = f"is the day's, so the rows are no bars; for trades, pass --column price={heading}"
        cells.refuse(np.append([False], is_running), "open", cause)


def in_units(cells: TableChunk, prices: Column, findings: ReaderNotes) -> Column:
    """In units of 1e-9."""
    found, is_rounded = [], False
    for name, values in zip(PRICES, prices, strict=True):
        cells.refuse(values > PRICE_MAX / m.ONE, name, f"is above {PRICE_MAX // m.ONE:,}")
        units, decimals = rounded(values)
        lost = np.abs(units / POWERS[decimals] / values - 1)
        cause = f"has more than {m.DECIMALS} decimals; state the prices of 1,000 or more coins"
        cells.refuse(lost > _ROUNDING_MAX, name, cause)
        is_rounded |= bool((lost > _NOISE).any())
        found.append(units * POWERS[m.DECIMALS - decimals])
    findings.assumptions += [f"prices are rounded to {m.DECIMALS} decimals"] * is_rounded
    return np.stack(found)


def rounded(values: Column) -> tuple[Column, Column]:
    """Whole units and their decimals, with the significant digits that a float holds."""
    decimals = np.clip(DIGITS - np.searchsorted(POWERS, values, "right"), 0, m.DECIMALS)
    return np.rint(values * POWERS[decimals]).astype(np.int64), decimals
