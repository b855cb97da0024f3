"""Read a table of commands into integer columns, converting each distinct value once."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import IntEnum
from functools import partial
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from exchange.model.enums import StpMode
from exchange.sim import arguments as a
from exchange.sim import native
from exchange.sim.directory import Listing, checked_name
from exchange.sim.log import EngineDriver

Integers = NDArray[np.int64]
NAMES = (
    *("action", "member", "symbol", "side", "qty", "price", "tif", "flags", "stp"),
    *("order_id", "cl_ord_id", "orig_cl_ord_id", "ts_ns"),
)
NO_ID = -1


class RowAction(IntEnum):
    """The command in a row of bulk input: new, cancel or replace, numbered as `CommandKind`."""

    NEW = 1
    CANCEL = 2
    REPLACE = 3


class EncodedColumn(NamedTuple):
    """A dictionary-encoded column of bulk input.

    Row n is `values[codes[n]]`, or `values[n]` without codes.
    """

    values: Integers
    codes: NDArray[np.int32] | None = None

    def expanded(self) -> Integers:
        """One value per row."""
        return self.values if self.codes is None else self.values[self.codes]


class CommandTable:
    """A caller's table of commands for a simulated market, converted to integer columns.

    A scalar stands for a whole column; None, NaN and "" are missing.

    Attributes:
        texts: client order ids that are no numbers; an id column holds -2 for the first.
    """

    def __init__(self, table: Any, columns: Mapping[str, Any]) -> None:
        given = {**_by_name(table), **columns}
        a.check_names("column", given, NAMES)
        self._given = {name: _as_array(name, column) for name, column in given.items()}
        sizes = {k: len(v) for k, v in self._given.items() if getattr(v, "ndim", 1)}
        self.size = max(sizes.values(), default=1)
        for name, size in sizes.items():
            if size != self.size:
                raise ValueError(f"{name}: has {size} rows where another column has {self.size}")
        self.texts: list[str] = []

    def times(self, now_ns: int) -> Integers | None:
        """The time of each row, if given."""
        if "ts_ns" not in self._given:
            return None
        times = self._integers("ts_ns", partial(a.unsigned, "ts_ns"), 0).expanded()
        early = np.diff(times, prepend=now_ns) < 0
        _refuse(early, f"ts_ns: must not decrease or lie before the market's time, {now_ns}")
        return times

    def commands(self, log: EngineDriver) -> list[EncodedColumn]:
        """The columns in the order of the native rows.hpp. Creates members once all is valid."""
        action = self._coded("action", partial(a.word, "action", RowAction), RowAction.NEW)
        kinds = action.values.astype(np.int8)[action.codes]
        is_new, is_priced = kinds == RowAction.NEW.value, kinds != RowAction.CANCEL.value
        listings, symbols = self._convert("symbol", log.directory.listing, None, is_priced)
        found: list[Listing] = [one for one in listings if one]
        columns = [
            _column([one.instrument_id if one else 0 for one in listings], symbols),
            _column([one.units.order_flags if one else 0 for one in listings], symbols),
            self._coded("side", a.SIDES, None, is_new),
            self._coded("tif", a.TIFS, a.TIFS("day"), is_new),
            self._coded("flags", a.FLAGS, 0, is_new),
            self._coded("stp", partial(a.word, "stp", StpMode), 0, is_new),
        ]
        qty = self._amounts("qty", found, columns[0], is_priced)
        _refuse(is_new & (qty.values == 0)[qty.codes], "qty: a value is required")
        columns += [
            qty,
            self._amounts("price", found, columns[0], is_priced),
            self._integers("order_id", partial(a.unsigned, "order_id"), 0),
            *(
                self._integers(k, partial(self._id, k), NO_ID)
                for k in ("cl_ord_id", "orig_cl_ord_id")
            ),
        ]
        if not {"order_id", "orig_cl_ord_id"} & self._given.keys():
            _refuse(~is_new, "order_id: a cancel or replace needs order_id or orig_cl_ord_id")
        names, members = self._convert("member", partial(checked_name, "member"), None, None)
        for name in sorted(set(filter(None, names))):
            log.ids_of(name)
        ids = [log.directory.members.get(name, (0, 0)) for name in names]
        return [action, *(_column([pair[at] for pair in ids], members) for at in (0, 1)), *columns]

    def _id(self, name: str, value: Any) -> int:
        if not isinstance(value, str):
            return a.unsigned(name, value)
        self.texts.append(a.client_id(name, value))
        return NO_ID - len(self.texts)

    def _amounts(
        self, name: str, listings: list[Listing], ids: EncodedColumn, used: Any
    ) -> EncodedColumn:
        scales = {id(one.units): one.units for one in listings}.values()
        if len(scales) == 1:
            return self._coded(name, getattr(listings[0].units, name), 0, used)
        values = np.zeros(self.size, np.int64)
        for units in scales:
            alike = [one.instrument_id for one in listings if one.units is units]
            rows = used & np.isin(ids.values, alike)[ids.codes]
            values[rows] = self._coded(name, getattr(units, name), 0, rows).expanded()[rows]
        return EncodedColumn(values)

    def _integers(self, name: str, convert: Callable[[Any], int], default: int) -> EncodedColumn:
        column = self._given.get(name)
        if isinstance(column, np.ndarray) and column.dtype.kind in "iu":
            values = np.broadcast_to(column.astype(np.int64, copy=False), self.size)
            _refuse(values < 0, f"{name}: must be from 0 to 2**63 - 1")
            return EncodedColumn(values)
        return self._coded(name, convert, default)

    def _coded(
        self, name: str, convert: Callable[[Any], int], default: int | None, used: Any = None
    ) -> EncodedColumn:
        return _column(*self._convert(name, convert, default, used))

    def _convert(
        self, name: str, convert: Callable[[Any], Any], default: Any, used: Any
    ) -> tuple[list[Any], Any]:
        """Converted distinct values and their codes. A bad one is 0 if no `used` row has it."""
        distinct, codes = _factorize(self._given.get(name, np.array(None)))
        codes = np.broadcast_to(codes, self.size)
        values, errors = [0] * len(distinct), {}
        for code, value in enumerate(distinct):
            if not _is_missing(value):
                try:
                    values[code] = convert(value)
                except ValueError as error:
                    errors[code] = str(error)
            elif default is None:
                errors[code] = f"{name}: a value is required"
            else:
                values[code] = default
        if errors and self.size:
            bad = np.isin(codes, list(errors)) & (True if used is None else used)
            _refuse(bad, errors.get(int(codes[bad.argmax()]), ""))
        return values, codes


def _column(values: list[int], codes: Any) -> EncodedColumn:
    return EncodedColumn(np.array(values, np.int64), codes)


def _refuse(rows: Any, message: str) -> None:
    if rows.any():
        raise ValueError(f"{message} (row {rows.argmax()})")


def _is_missing(value: Any) -> bool:
    if isinstance(value, float | np.floating):
        return bool(value != value)  # noqa: PLR0124 - NaN
    return value is None or (isinstance(value, str) and not value)


def _by_name(table: Any) -> dict[str, Any]:
    if table is None or isinstance(table, Mapping):
        return dict(table or {})
    names = table.dtype.names if isinstance(table, np.ndarray) else None
    for attribute in ("column_names", "columns"):
        names = getattr(table, attribute, None) if names is None else names
    if names is None:
        raise ValueError("table: must be a dict of columns, Arrow table, DataFrame or record array")
    return {name: table[name] for name in names}


def _as_array(name: str, column: Any) -> Any:
    """A NumPy array, or an Arrow array for strings, decimals and columns with nulls."""
    if hasattr(column, "dictionary_encode"):
        if column.null_count or not str(column.type).startswith(("int", "uint", "float", "time")):
            return column.combine_chunks() if hasattr(column, "chunks") else column
    elif hasattr(column, "isna") and not isinstance(column.dtype, np.dtype):
        is_time = column.dtype.kind == "M"
        column = (
            column.to_numpy("datetime64[ns]") if is_time else column.to_numpy(object, na_value=None)
        )
    elif isinstance(column, list | tuple) and set(map(type, column)) not in ({int}, {float}):
        column = np.array(column, object)
    array = np.asarray(column)
    if array.ndim > 1:
        raise ValueError(f"{name}: must have one dimension, not the shape {array.shape}")
    if array.dtype.kind == "M":
        return array.astype("datetime64[ns]").astype(np.int64)
    return array.astype({"S": str, "T": object}.get(array.dtype.kind, array.dtype), copy=False)


def _factorize(column: Any) -> tuple[list[Any], Any]:
    """Distinct values, and for each row the index of its value."""
    if not isinstance(column, np.ndarray):
        coded = column.dictionary_encode()
        codes = coded.indices.cast("int32").fill_null(len(coded.dictionary)).to_numpy()
        return [*coded.dictionary.to_pylist(), None], codes
    column = np.ascontiguousarray(column)
    if native.CALLS is not None:
        codes = np.empty(len(column), np.int32)
        distinct = column[native.CALLS.factorize(column.data, codes.data)]
    elif column.dtype == object:
        distinct, codes = column, np.arange(len(column))
    else:
        distinct, codes = np.unique(column, return_inverse=True)
    return list(distinct) if column.dtype == np.float32 else distinct.tolist(), codes
