"""Typed columns from a piece of a table, whatever types its source gave them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from xxhash import xxh3_64_intdigest

from exchange.backtest import messages as m
from exchange.backtest.events.blocks import INT_MAX, POWERS, Column
from exchange.model.units import PRICE_MAX

DIGITS = 15
"""A number counts with so many significant digits, which a float holds exactly."""
AMOUNT_MAX = 1e18
_ROUNDING_MAX = 1e-9
_EARLIEST_S = 10**8
_UNITS = {10**9: "seconds", 10**6: "milliseconds", 10**3: "microseconds", 1: "nanoseconds"}
_DATE = "a time such as 2024-03-05T14:30:00Z"


class TableChunk:
    """A chunk of a market data table, read as typed columns under our column names.

    A bad cell raises DataError with its line.
    """

    def __init__(
        self,
        columns: Mapping[str, pa.Array],
        lines: Column,
        error: Callable[[int, object], m.DataError],
    ) -> None:
        self.columns, self.lines, self._error = dict(columns), lines, error

    def where(self, mask: Column) -> TableChunk:
        """The rows of a mask."""
        if mask.all():
            return self
        kept = {name: column.filter(mask) for name, column in self.columns.items()}
        return TableChunk(kept, self.lines[mask], self._error)

    def take(self, rows: Column) -> TableChunk:
        """The rows at some positions."""
        kept = {name: column.take(rows) for name, column in self.columns.items()}
        return TableChunk(kept, self.lines[rows], self._error)

    def refuse(self, wrong: Column, name: str, cause: str) -> None:
        """Raise for the first row of a mask, if it has one."""
        if wrong.any():
            at = int(wrong.argmax())
            cell = self.columns[name][at]
            text = str(cell) if cell.is_valid else ""
            raise self._error(self.lines[at], f"the {name} {text!r:.40} {cause}")

    def words(self, name: str) -> tuple[Column, list[str]]:
        """A code for each row, and the text of each code. A missing column is empty text."""
        column = self.columns.get(name)
        if column is None or column.null_count == len(column):
            return np.zeros(len(self.lines), np.int32), [""]
        if not pa.types.is_dictionary(column.type):
            column = self.cast(name, column, pa.string(), "text").dictionary_encode()
        words = [str(word).strip() for word in column.dictionary.to_pylist()]
        if not column.null_count:
            return column.indices.to_numpy(), words
        return column.indices.cast(pa.int32()).fill_null(len(words)).to_numpy(), [*words, ""]

    def choices(self, name: str, meanings: Mapping[str, int], expected: str) -> Column:
        """The number that each word stands for."""
        codes, words = self.words(name)
        found: Column = np.array([meanings.get(word.lower(), -1) for word in words]).take(codes)
        self.refuse(found < 0, name, f"is not {expected}")
        return found

    def ids(self, name: str) -> Column:
        """Whole numbers as they are, and a hash of other text."""
        if name in self.columns and pa.types.is_integer(self.columns[name].type):
            return np.asarray(self.columns[name].fill_null(0)).astype(np.int64)
        codes, words = self.words(name)
        ids = (int(x or 0) if f"0{x}".isdecimal() else xxh3_64_intdigest(x.encode()) for x in words)
        return np.array([one & INT_MAX for one in ids]).take(codes)

    def floats(self, name: str) -> Column:
        """NaN where a cell is empty."""
        column = self.columns.get(name)
        if column is None:
            return np.full(len(self.lines), np.nan)
        if column.type != pa.float64():  # through text, so that a float32 keeps its short form
            column = self.cast(name, self.text(name), pa.float64(), "a number")
        return np.asarray(column)

    def amounts(self, name: str, *, optional: Any = np.False_) -> tuple[Column, Any]:
        """Whole units and their decimals. An empty cell is 0 in the `optional` rows."""
        values = self.floats(name)
        if (empty := np.isnan(values)).any():
            self.refuse(empty & ~optional, name, "is not a number")
            values = np.where(empty, 0, values)
        sizes = np.abs(values)
        decimals: Any = m.DECIMALS
        if sizes.max() >= POWERS[DIGITS - m.DECIMALS]:
            self.refuse(sizes >= AMOUNT_MAX, name, f"is not below {AMOUNT_MAX:g}")
            decimals = np.clip(DIGITS - np.searchsorted(POWERS, sizes, "right"), 0, m.DECIMALS)
        scaled = values * POWERS[decimals]
        units = np.rint(scaled)
        lost = np.abs(units - scaled) > np.abs(scaled) * _ROUNDING_MAX
        self.refuse(lost, name, f"has more than {m.DECIMALS} decimals; round it")
        return units.astype(np.int64), decimals

    def prices(self, name: str, *, optional: Any = np.False_) -> Column:
        """In units of 1e-9."""
        units, decimals = self.amounts(name, optional=optional)
        factor = POWERS[m.DECIMALS - decimals]
        self.refuse(np.abs(units) > PRICE_MAX // factor, name, f"is above {PRICE_MAX // m.ONE:,}")
        return np.asarray(units * factor)

    def times(self, name: str, unit_ns: int = 0, *, optional: bool = False) -> Column:
        """Nanoseconds since 1970, or 0 if empty. A number's size gives its unit."""
        column = self.columns.get(name)
        if column is None:
            return np.zeros(len(self.lines), np.int64)
        kind = column.type
        if not (pa.types.is_integer(kind) or pa.types.is_timestamp(kind)):
            column = self.text(name)
        if column.null_count and not optional:
            self.refuse(np.asarray(column.is_null()), name, f"is not {_DATE}")
        if column.null_count == len(column):
            return np.zeros(len(column), np.int64)
        if pa.types.is_timestamp(kind):
            return self._moments(name, column, kind.tz)
        first = str(column.drop_null()[0])
        if name == "time" and "date" in self.columns and ":" in first[:3]:
            column = pc.binary_join_element_wise(self.text("date"), column, " ")
        elif unit_ns or not (set(first) & set("-/:") or len(first) == len("YYYYMMDD")):
            return self._counted(name, column, unit_ns)
        day = r"^(\d{4})[/.]?(\d\d)[/.]?(\d\d)"
        column = pc.replace_substring_regex(column.cast(pa.string()), day, r"\1-\2-\3")
        has_zone = set(first.partition(":")[2]) & set("Z+-")
        return self._moments(name, column, "UTC" if has_zone else None)

    def _moments(self, name: str, column: pa.Array, zone: str | None) -> Column:
        column = self.cast(name, column, pa.timestamp("ns", zone), _DATE)
        found = np.asarray(column.cast(pa.int64()).fill_null(0))
        self.refuse((found <= 0) & np.asarray(column.is_valid()), name, "is not after 1970")
        return found

    def _counted(self, name: str, column: pa.Array, unit_ns: int) -> Column:
        billionths: Any = 0
        if not pa.types.is_integer(column.type):
            exact = self.cast(name, column, pa.decimal128(28, 9), f"a number or {_DATE}")
            column = pc.floor(exact)
            rest = pc.subtract(exact, column).cast(pa.float64()).fill_null(0)
            billionths = np.rint(np.asarray(rest) * m.ONE).astype(np.int64)
        column, given = self.cast(name, column, pa.int64(), _DATE), np.ones(len(column), bool)
        if column.null_count:
            column, given = column.fill_null(0), np.asarray(column.is_valid())
        counts = np.asarray(column)
        first = int(counts[given.argmax()])
        unit_ns = unit_ns or next((unit for unit in _UNITS if first * unit <= INT_MAX), 1)
        wrong = (counts < _EARLIEST_S * m.ONE // unit_ns) | (counts >= INT_MAX // unit_ns)
        self.refuse(wrong & given, name, f"is not in {_UNITS[unit_ns]} since 1970")
        return np.asarray(counts * unit_ns + billionths * unit_ns // m.ONE)

    def text(self, name: str) -> pa.Array:
        """Trimmed, and null where a cell is empty."""
        text = pc.utf8_trim_whitespace(self.cast(name, self.columns[name], pa.string(), "text"))
        return pc.if_else(pc.equal(text, ""), None, text)

    def cast(self, name: str, column: pa.Array, kind: pa.DataType, expected: str) -> pa.Array:
        """The values of a column in another type. `expected` is that type in words."""
        try:
            return column.cast(kind)
        except pa.ArrowInvalid, pa.ArrowNotImplementedError:
            for at in range(len(column)):
                try:
                    column.slice(at, 1).cast(kind)
                except pa.ArrowInvalid, pa.ArrowNotImplementedError:
                    self.refuse(np.arange(len(column)) == at, name, f"is not {expected}")
            raise
