"""Convert one instrument's DBN records of one type to events."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import databento_dbn as dbn
import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import KIND, QTY, SIDE, TS, Block, Column
from exchange.backtest.readers import shapes
from exchange.model.units import NS_PER_S

_HEAD = [("kind", "V2"), ("publisher", "<u2"), ("id", "<u4"), ("ts_event", "<i8")]
_AMOUNTS, _LETTERS = [("price", "<i8"), ("size", "<u4")], [("action", "S1"), ("side", "S1")]
_FLAGS, _TAIL = [("flags", "u1"), ("depth", "u1")], [("ts_recv", "<i8"), ("sequence", "V8")]
_TRADE = [*_HEAD, *_AMOUNTS, *_LETTERS, *_FLAGS, *_TAIL]
_LEVEL = [("price", "<i8", 2), ("size", "<u4", 2), ("counts", "V8")]
_STATUS, _ORDERS = 0x12, 0xA0
_SAMPLED = (0xC0, 0xC1, 0xC3, 0xC4)  # cbbo and bbo repeat the last trade, so it is left out
_BAR_S = {0x20: 1, 0x21: 60, 0x22: 3_600, 0x23: 86_400, 0x24: 86_400}
FIELDS: dict[int, list[Any]] = {
    0x00: _TRADE,
    0x0A: [*_TRADE, ("levels", _LEVEL, (10,))],
    **{x: [*_TRADE, ("levels", _LEVEL, (1,))] for x in (0x01, 0xB1, 0xC2, 0xC5, *_SAMPLED)},
    **{x: [*_HEAD, ("prices", "<i8", 4), ("volume", "<i8")] for x in _BAR_S},
    _STATUS: [*_HEAD, ("ts_recv", "<i8"), ("why", "V6"), ("is_trading", "S1"), ("rest", "V9")],
    _ORDERS: [*_HEAD, ("order", "<i8"), *_AMOUNTS, *_FLAGS, *_LETTERS, *_TAIL],
}
"""By record type."""
_DROPPED, _BEGINS_TRADE = -1, -2
_ACTIONS = {b"A": m.ADD, b"M": m.ADD, b"C": m.REDUCE, b"R": m.CLEAR, b"F": m.FILL}


def index_times(records: Column) -> Column:
    """The times by which a file is sorted and its symbols are mapped."""
    return records["ts_recv" if "ts_recv" in (records.dtype.names or ()) else "ts_event"]


class DbnRecords:
    """Converts one instrument's Databento DBN records of one type to backtest events.

    The exchange's time is `ts_event`, kept from falling and from passing `ts_recv`.
    """

    def __init__(self, rtype: int, error: Callable[[int, object], m.DataError]) -> None:
        self._rtype, self._error, self._snapshots = rtype, error, shapes.SnapshotDelimiter()
        self._ts_ns = self._arrived_ns = 0
        self._last: Column | None = None
        self._filled: dict[int, int] = {}
        self._unfinished = b.blank(0)

    def convert(self, records: Column, numbers: Column) -> Block:
        """The events of the next records."""
        rows = b.blank(len(records))
        rows[TS], rows[b.LINE] = records["ts_event"], numbers
        if seconds := _BAR_S.get(self._rtype):
            ends = rows[TS] + seconds * NS_PER_S
            return shapes.bars(rows, ends, records["prices"].T, (records["volume"], 0))
        arrivals = rows[b.ARRIVAL] = records["ts_recv"]
        for at in np.flatnonzero(np.diff(arrivals, prepend=self._arrived_ns) < 0):
            raise self._error(numbers[at], "it is out of order: ts_recv goes back")
        is_timed = (rows[TS] > 0) & (rows[TS] < arrivals) & (self._rtype not in _SAMPLED)
        if self._rtype != _STATUS:
            is_timed &= records["flags"] & (dbn.F_SNAPSHOT | dbn.F_BAD_TS_RECV) == 0
        stated = rows[TS]
        times = np.where(is_timed, stated, arrivals)
        times = np.maximum(times, self._ts_ns)
        rows[TS] = np.maximum.accumulate(times)
        self._ts_ns, self._arrived_ns = rows[TS, -1], arrivals[-1]
        if self._rtype == _STATUS:
            rows[KIND] = np.where(records["is_trading"] == b"Y", m.RESUME, m.HALT)
            return b.where(rows, np.isin(records["is_trading"], [b"Y", b"N"]))
        sides = (records["side"] == b"B") * m.BID + (records["side"] == b"A") * m.ASK
        sides = np.where(records["action"] == b"T", -sides % (m.BID + m.ASK), sides)
        rows[SIDE], rows[b.PRICE], rows[QTY] = sides, records["price"], records["size"]
        return (self._orders if self._rtype == _ORDERS else self._levels)(records, rows)

    def rest(self) -> Block:
        """What was held back for the next records."""
        return np.hstack([self._snapshots.rest(), self._with_trades(self._unfinished)])

    def _levels(self, records: Column, rows: Block) -> Block:
        """The levels of a trade's record are those before it."""
        is_trade = (records["action"] == b"T") & (self._rtype not in _SAMPLED)
        rows[KIND] = np.where(rows[SIDE], m.TRADE, m.HIDDEN)
        if not self._rtype:
            return b.where(rows, is_trade)
        prices, sizes = records["levels"]["price"], records["levels"]["size"]
        sizes = np.where(prices == dbn.UNDEF_PRICE, 0, sizes)
        state = np.column_stack([is_trade, np.hstack([prices, sizes]).reshape(len(records), -1)])
        before = np.vstack([state[0] * 0 if self._last is None else self._last, state[:-1]])
        self._last = state[-1]
        is_same_order = is_trade & (state == before).all(axis=1)
        levels = [
            (side, prices[:, depth, at], (sizes[:, depth, at], 0))
            for at, side in enumerate((m.BID, m.ASK))
            for depth in range(prices.shape[1])
        ]
        return b.interleaved([*shapes.book_layers(rows, levels, ~is_same_order), (rows, is_trade)])

    def _orders(self, records: Column, rows: Block) -> Block:
        rows[KIND], rows[b.ORDER] = _DROPPED, records["order"]
        for letter, kind in (_ACTIONS | {b"T": _BEGINS_TRADE}).items():
            rows[KIND][records["action"] == letter] = kind
        is_quote = (records["flags"] & dbn.F_TOB != 0) | (rows[SIDE] == 0)
        for number in rows[b.LINE][is_quote & (rows[KIND] == m.ADD)]:
            raise self._error(number, "it is no order of a book; use the schema mbp-1")
        in_snapshot, clears = records["flags"] & dbn.F_SNAPSHOT != 0, rows[KIND] == m.CLEAR
        rows[b.PRICE][clears] = 0
        rows[KIND][clears & (in_snapshot | np.append(in_snapshot[1:], [False]))] = _DROPPED
        rows = np.hstack([self._unfinished, self._snapshots.bounded(rows, in_snapshot)])
        last = int(np.flatnonzero(rows[KIND] != m.FILL).max(initial=0))
        cut = last if rows[KIND, last] == _BEGINS_TRADE else rows.shape[1]
        self._unfinished = rows[:, cut:]
        return self._with_trades(rows[:, :cut])

    def _with_trades(self, rows: Block) -> Block:
        """A trade comes three times: as T, as an F for each order, and as their C or M."""
        kinds, filled = rows[KIND], self._filled
        heads = np.maximum.accumulate(np.where(kinds != m.FILL, np.arange(len(kinds)), 0))
        is_resting = (kinds[heads] == _BEGINS_TRADE) & (rows[SIDE] == rows[SIDE, heads])
        kinds[(kinds == m.FILL) & ~(is_resting & (rows[SIDE] != 0))] = _DROPPED
        fills, trades = np.flatnonzero(kinds == m.FILL), np.flatnonzero(kinds == _BEGINS_TRADE)
        np.subtract.at(rows[QTY], heads[fills], rows[QTY, fills])
        touched = np.isin(rows[b.ORDER], [*filled, *rows[b.ORDER, fills].tolist()]).nonzero()[0]
        for at, kind, order, qty in zip(
            touched.tolist(), *rows[:, touched][[KIND, b.ORDER, QTY]].tolist(), strict=True
        ):
            if kind == m.FILL:
                filled[order] = filled.get(order, 0) + qty
            elif kind == m.REDUCE:
                rows[QTY, at] = qty - filled.pop(order, 0)
            elif kind == m.ADD:
                filled.pop(order, 0)
        kinds[(kinds == m.REDUCE) & (rows[QTY] <= 0)] = _DROPPED
        rest = rows[:, trades]
        rest[KIND], rest[b.ORDER], rest[QTY] = m.HIDDEN, 0, np.maximum(rest[QTY], 0)
        ends = np.searchsorted(heads, trades, "right")
        rest[TS] = rows[TS, ends - 1]
        rows = np.insert(rows, ends, rest, axis=1)
        return b.where(rows, rows[KIND] >= 0)
