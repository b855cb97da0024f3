"""Read the splits and dividends that a table lists: beside its bars, between them, or alone."""

from __future__ import annotations

import re
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from exchange.backtest.events.blocks import Column
from exchange.backtest.readers.bars.columns import PRICES
from exchange.backtest.readers.bars.numbers import NumberColumn, matches, read_numbers
from exchange.backtest.readers.bars.times import NONE, read_times
from exchange.backtest.readers.cells import TableChunk
from exchange.backtest.readers.conventions import BarFileOptions, ListedAction, ReaderNotes
from exchange.model.units import DAY_NS

OWN_ROW = r"(?i)^\s*\$?(\d[\d.,:/ ]*?)\s*(dividend|stock splits?|split|capital gains?)\s*$"
"""The cell of a row that Yahoo's page puts between the bars."""
_RATIO = re.compile(r"(\d*\.?\d+(?:e[-+]?\d+)?)(?:\s*(?::|/|-?for-?)\s*(\d*\.?\d+))?")
_NO_RATIO = {"", "nan", "null", "none", "n/a", "na", "-"}
_ROWS_MIN = 10


class ActionColumns(NamedTuple):
    """The split and dividend columns of a market data table.

    For each row it has the split's ratio and the dividend, or 0, and whether the row has only
    those.
    """

    splits: Column
    dividends: Column
    is_own_row: Column

    def note_own_rows(self, rows: Column, local: Column, findings: ReaderNotes) -> None:
        """Add the actions of those rows that are no bars. `local` has the times of all rows."""
        rows = rows[self.is_own_row[rows]]
        days = local[rows] // DAY_NS * DAY_NS
        findings.splits += self._actions(self.splits, rows, days, is_date=True)
        findings.dividends += self._actions(self.dividends, rows, days, is_date=True)

    def gather(self, rows: Column, firsts: Column) -> None:
        """Give the first row of each group the actions of the others, if it has none itself."""
        for values in (self.splits, self.dividends):
            own, largest = values[rows[firsts]], np.maximum.reduceat(values[rows], firsts)
            values[rows[firsts]] = np.where(own, own, largest)

    def note_columns(self, rows: Column, starts: Column, findings: ReaderNotes) -> None:
        """Add the actions of bars. A column that is filled for most days lists none."""
        is_daily = len(rows) >= _ROWS_MIN and np.median(np.diff(starts)) < 2 * DAY_NS
        for name, values, found in (
            ("split", self.splits, findings.splits),
            ("dividend", self.dividends, findings.dividends),
        ):
            if is_daily and 2 * np.count_nonzero(values[rows]) > len(rows):
                findings.warnings.append(
                    f"most bars have a {name}, so that column is not used; fill it only on ex-dates"
                )
            else:
                found.extend(self._actions(values, rows, starts, is_date=False))

    def _actions(
        self, values: Column, rows: Column, times: Column, *, is_date: bool
    ) -> list[ListedAction]:
        return [
            ListedAction(int(times[at]), float(values[rows[at]]), is_date)
            for at in np.flatnonzero(values[rows])
        ]


def beside_bars(
    cells: TableChunk, numbers: dict[str, NumberColumn], is_timed: Column
) -> ActionColumns:
    """From the columns of a table of bars, and from rows such as "0.25 Dividend"."""
    splits, dividends = _ratios(cells, "split", is_timed), _amounts(cells, numbers, is_timed)
    is_own_row = np.zeros(len(is_timed), bool)
    for name in PRICES:
        for at in np.flatnonzero(numbers[name].is_bad & is_timed & ~is_own_row):
            found = re.match(OWN_ROW, str(cells.columns[name][at]))
            if found and (value := _ratio(found[1])) >= 0:
                is_own_row[at] = True
                (splits if "split" in found[2].lower() else dividends)[at] = value
    return ActionColumns(np.where(splits == 1, 0, splits), dividends, is_own_row)


def alone(
    cells: TableChunk, given: BarFileOptions, delimiter: str, findings: ReaderNotes
) -> tuple[ActionColumns, Column]:
    """From a table that has only actions. Also returns the local time of each row."""
    if "action" in cells.columns and not cells.columns.keys() & {"split", "dividend"}:
        kinds, values = cells.text("action"), cells.text("value")
        cells.refuse(~matches(kinds, "(?i)split|div"), "action", "is not split or dividend")
        for name in ("split", "dividend"):
            cells.columns[name] = pc.if_else(matches(kinds, f"(?i){name[:3]}"), values, None)
    every = np.ones(len(cells.lines), bool)
    names = ("dividend", "split_from", "split_to")
    numbers = read_numbers(cells, names, given, delimiter, findings)
    splits = _ratios(cells, "split", every, is_needed=True)
    if numbers.keys() >= {"split_from", "split_to"}:
        for name in ("split_from", "split_to"):
            cells.refuse(~(numbers[name].values > 0), name, "is not a positive number")
        splits = numbers["split_to"].values / numbers["split_from"].values
    dividends = _amounts(cells, numbers, every, is_needed=True)
    local = read_times(cells, "time", given).local
    cells.refuse((local == NONE) & (splits + dividends > 0), "time", "is not a date")
    return ActionColumns(np.where(splits == 1, 0, splits), dividends, every), local


def _amounts(
    cells: TableChunk, numbers: dict[str, NumberColumn], is_used: Column, *, is_needed: bool = False
) -> Column:
    if "dividend" not in numbers:
        return np.zeros(len(is_used))
    values, is_bad = numbers["dividend"]
    if is_needed or not is_bad.any() or matches(cells.text("dividend"), r"\d").any():
        is_wrong = (is_bad | (values < 0) | np.isinf(values)) & is_used
        fix = "" if is_needed else "; correct it, or pass --column dividend=none"
        cells.refuse(is_wrong, "dividend", f"is not an amount per share{fix}")
    return np.asarray(np.nan_to_num(values))


def _ratios(cells: TableChunk, name: str, is_used: Column, *, is_needed: bool = False) -> Column:
    """A column of words, such as "train" and "test", lists no splits."""
    if name not in cells.columns or cells.columns[name].type == pa.null():
        return np.zeros(len(is_used))
    codes, words = cells.words(name)
    if not (is_needed or any(re.search(r"\d", word) for word in words)):
        return np.zeros(len(is_used))
    values = np.array([_ratio(word) for word in words])[codes]
    fix = "" if is_needed else "; correct it, or pass --column split=none"
    cells.refuse((values < 0) & is_used, name, f"is not a ratio such as 4, 4:1 or 1/20{fix}")
    return np.asarray(np.maximum(values, 0))


def _ratio(text: str) -> float:
    """0 for none, and -1 for other text."""
    text = text.lower().replace(",", ".")
    if not (found := _RATIO.fullmatch(text)):
        return 0 if text in _NO_RATIO else -1
    new, old = float(found[1]), float(found[2] or 1)
    return new / old if old and np.isfinite(new) else -1
