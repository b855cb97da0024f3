"""Apply many commands from columns and return their results as columns."""

from __future__ import annotations

import importlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise
from typing import Any

import numpy as np
from numpy.typing import NDArray

from exchange.files.extras import install_hint
from exchange.model import command as c
from exchange.model.batches import event_columns
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import OrdType
from exchange.model.event import Trade
from exchange.model.orders.terms import ChangedTerms
from exchange.sim.columns import NO_ID, CommandTable, Integers, RowAction
from exchange.sim.directory import SimDirectory
from exchange.sim.log import EngineDriver
from exchange.sim.results import REASONS, SIDE_NAMES, outcome_of

ENTRY_ROWS = 256
"""Rows per log entry: few enough for their events to stay in the processor's cache."""

_TRADE_FIELDS = (  # in the order of native/auxiliary/sim/rows.hpp
    *("trade_id", "ts_ns", "instrument_id", "price", "qty", "aggressor"),
    *("buy.member_id", "sell.member_id", "buy.order_id", "sell.order_id"),
)


@dataclass(frozen=True, eq=False)
class BulkResult:
    """The result of a table of simulated commands: each row's outcome, and the trades.

    Attributes:
        order_ids: 0 for a rejected order.
        reason_codes: numbers of `RejectReason`; 0 where the row was accepted.
    """

    order_ids: Integers
    reason_codes: NDArray[np.uint16]
    _trades: bytearray = field(repr=False)
    _directory: SimDirectory = field(repr=False)

    @cached_property
    def reasons(self) -> NDArray[Any]:
        """The names of `reason_codes`; "" where the row was accepted."""
        return _look_up(REASONS, self.reason_codes, object)

    def trade_columns(self) -> dict[str, NDArray[Any]]:
        """The trades as NumPy arrays. `price` and `qty` are floats; their `_units` are exact."""
        rows = np.frombuffer(self._trades, np.int64).reshape(-1, len(_TRADE_FIELDS))
        trade_id, ts_ns, ids, price, qty, aggressor, buyer, seller, buy, sell = rows.T
        listings, members = self._directory.by_id.items(), self._directory.member_names
        offset = _look_up({k: v.units.scale.offset for k, v in listings}, ids, int)
        per_price = _look_up({k: 10**v.units.scale.decimals for k, v in listings}, ids, int)
        per_qty = _look_up({k: 10**v.units.qty_decimals for k, v in listings}, ids, int)
        return {
            "trade_id": trade_id,
            "ts_ns": ts_ns,
            "symbol": _look_up({k: v.symbol for k, v in listings}, ids, object),
            "price": (price - offset) / per_price,
            "qty": qty / per_qty,
            "aggressor": np.array(SIDE_NAMES, object)[aggressor],
            "buyer": _look_up(members, buyer, object),
            "seller": _look_up(members, seller, object),
            "buy_order_id": buy,
            "sell_order_id": sell,
            "price_units": price,
            "qty_units": qty,
        }

    def trade_table(self) -> Any:
        """The columns of `trade_columns` as an Arrow table."""
        try:
            arrow = importlib.import_module("pyarrow")
        except ModuleNotFoundError as error:
            error.add_note(f"trade_table needs: {install_hint('sim')}")
            raise
        columns = self.trade_columns().items()
        return arrow.table(
            {k: arrow.array(v, "string" if v.dtype == object else None) for k, v in columns}
        )


def submit_many(log: EngineDriver, given: Any, named: Mapping[str, Any]) -> BulkResult:
    """Check every row, then apply all in order."""
    table = CommandTable(given, named)
    times = table.times(log.now_ns)
    columns = table.commands(log)
    order_ids, reasons = np.zeros(table.size, np.int64), np.zeros(table.size, np.uint16)
    arrays = (*(array for column in columns for array in column), order_ids, reasons)
    views = tuple(None if array is None else array.data for array in arrays)
    rows = [] if log.apply_rows else [column.expanded() for column in columns]
    trades = bytearray()
    for start, stop in _entries(table.size, times):
        if times is not None and (fired := log.run_timers(int(times[start]))):
            trades += _trade_rows([EventBatch(raw) for raw in fired])
        if log.apply_rows:
            trades += log.apply_rows(views, table.texts, start, stop)
            continue
        part = zip(*(column[start:stop].tolist() for column in rows), strict=True)
        batch = EventBatch(log.append([_command(row, table.texts) for row in part]))
        for row in range(start, stop):
            order_ids[row], reasons[row] = outcome_of(batch.by_command[row - start][0].event)
        trades += _trade_rows([batch])
    return BulkResult(order_ids, reasons, trades, log.directory)


def _entries(size: int, times: Integers | None) -> Iterator[tuple[int, int]]:
    changes = [] if times is None else (np.flatnonzero(np.diff(times)) + 1).tolist()
    for first, end in pairwise([0, *changes, size]):
        for start in range(first, end, ENTRY_ROWS):
            yield start, min(start + ENTRY_ROWS, end)


def _command(row: tuple[int, ...], texts: list[str]) -> c.Command:
    action, member, account, instrument, scaled, side, tif, flags, stp, qty, price, order, *ids = (
        row
    )
    name, orig = (str(n) if n > NO_ID else "" if n == NO_ID else texts[NO_ID - 1 - n] for n in ids)
    if action == RowAction.NEW:
        kind = OrdType.LIMIT if price else OrdType.MARKET
        return c.NewOrder(
            member, account, instrument, side, kind, tif, stp, flags | scaled, qty, price, 0, name
        )
    if action == RowAction.CANCEL:
        return c.CancelOrder(member, order, name, orig)
    plain = c.ReplaceOrder(member, order, qty, price, name, orig)
    return c.ReplaceOrderWithTerms(plain, ChangedTerms(price_scaled=1)) if scaled else plain


def _trade_rows(batches: list[EventBatch]) -> bytes:
    return np.array(list(event_columns.rows(batches, Trade, *_TRADE_FIELDS)), np.int64).tobytes()


def _look_up(values: Mapping[int, Any], keys: Any, dtype: type) -> NDArray[Any]:
    dense: NDArray[Any] = np.zeros(max(values, default=0) + 1, dtype)
    dense[list(values)] = list(values.values())
    found: NDArray[Any] = dense[keys]
    return found
