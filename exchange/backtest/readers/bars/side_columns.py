"""What the previous close and the turnover say about the prices and volumes beside them."""

from __future__ import annotations

from collections.abc import Mapping

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from exchange.backtest.events.blocks import Column
from exchange.backtest.readers.actions.series import decimals_of
from exchange.backtest.readers.bars.numbers import matches
from exchange.backtest.readers.cells import TableChunk
from exchange.backtest.readers.conventions import ReaderNotes, counted
from exchange.backtest.readers.headings import bare
from exchange.model.units import DAY_NS

_LOT, _LATEST, _NEAR = 100, 20, 0.3
_ACTIONS_SHARE, _REVERSE_SPLIT, _FALLS_PER_RISE = 0.1, 1.5, 4
_WEEK, _WORKDAYS, _THURSDAY, _RARE_SHARE = 7, 5, 3, 0.05


def adjusted_closes(
    cells: TableChunk, bars: tuple[Column, Column], findings: ReaderNotes
) -> Column | None:
    """On an ex-date, some exchanges state the previous close after the action.

    A missing row makes it differ too, so it counts only between two trading days in a row.
    `bars` has the starts and closes.
    """
    starts, closes = bars
    stated, last = _numbers(cells, "prev_close")[1:], closes[:-1]
    differs = (stated > 0) & (np.abs(stated - last) > 1.1 * 10.0 ** -decimals_of(closes))
    if not differs.any():
        return None
    is_rise = differs & (stated > last) & (stated < _REVERSE_SPLIT * last)
    is_action = differs & ~is_rise & _is_next_trading_day(starts)
    count = int(is_action.sum())
    if count <= _FALLS_PER_RISE * is_rise.sum() or count > max(1, _ACTIONS_SHARE * len(last)):
        is_action[:] = False
    if (doubtful := differs & ~is_action).any():
        findings.warnings.append(
            f"the previous close of {counted(int(doubtful.sum()), 'bar')} is not the last close, "
            f"first in line {cells.lines[doubtful.argmax() + 1]}; rows may be missing, so no split "
            "or dividend is taken from it. If it is one, add a file that lists it"
        )
    if not is_action.any():
        return None
    findings.assumptions.append(
        f"the previous close shows {counted(count, 'ex-date')} (--column prev_close=none "
        "leaves it out)"
    )
    factors = np.append(np.where(is_action, stated / last, 1), 1)
    return np.asarray(closes * np.cumprod(factors[::-1])[::-1])


def _is_next_trading_day(starts: Column) -> Column:
    """For each bar but the first. Weekdays on which the series seldom trades are passed over."""
    days = (starts + DAY_NS // 2) // DAY_NS
    weekdays = np.bincount((days + _THURSDAY) % _WEEK, minlength=_WEEK) > _RARE_SHARE * len(days)
    if days[-1] - days[0] < 2 * _WEEK or weekdays.sum() < _WORKDAYS:
        weekdays[:_WORKDAYS] = True
    dates = days.astype("datetime64[D]")
    return np.asarray(np.busday_count(dates[:-1], dates[1:], weekmask=weekdays.tolist()) == 1)


def in_shares(
    cells: TableChunk,
    bars: tuple[Column, Column],
    headings: Mapping[str, str],
    findings: ReaderNotes,
) -> Column:
    """`bars` has the closes and volumes. The latest decide, as earlier ones may be adjusted."""
    (closes, volumes), turnovers = bars, _numbers(cells, "turnover")
    has = (volumes > 0) & (turnovers > 0)
    if not has.any():
        return volumes
    ratio = np.median((turnovers[has] / volumes[has] / closes[has])[-_LATEST:]) / _LOT
    is_tushare = (bare(headings["volume"]), bare(headings["turnover"])) == ("vol", "amount")
    units = (1, 1_000) if is_tushare else (1,)  # its turnover is in thousands
    if all(abs(np.log(ratio * unit)) > _NEAR for unit in units):
        return volumes
    findings.assumptions.append(
        f"the turnover shows volumes in lots, so they count {_LOT} times (--column turnover=none "
        "leaves it out)"
    )
    return volumes * _LOT


def _numbers(cells: TableChunk, name: str) -> Column:
    """NaN for other text, for which a file is not refused."""
    text = cells.text(name)
    is_number = matches(text, r"^\d+(\.\d*)?([eE][-+]?\d{1,2})?$")
    return np.asarray(pc.if_else(is_number, text, None).cast(pa.float64()))
