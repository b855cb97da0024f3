"""Convert the rows of one instrument of a table to events."""

from __future__ import annotations

import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import ARRIVAL, TS, Block
from exchange.backtest.instruments import TRUTH
from exchange.backtest.readers import shapes
from exchange.backtest.readers.cells import TableChunk
from exchange.model.units import NS_PER_S

_BUYS, _SELLS = ("buy", "buyer", "b", "1"), ("sell", "seller", "s", "a", "-1")
_NAMED = {"bid": m.BID, "bids": m.BID, "ask": m.ASK, "asks": m.ASK}
_UNKNOWN = dict.fromkeys(("", "unknown", "none", "n", "0"), 0)
_OF_LEVEL = _NAMED | dict.fromkeys(_BUYS, m.BID) | dict.fromkeys(_SELLS, m.ASK)
_RESTING = _NAMED | _UNKNOWN | dict.fromkeys(_BUYS, m.ASK) | dict.fromkeys(_SELLS, m.BID)
_SIDES = "bid, ask, buy or sell"
_KINDS = {name: kind for kind, name in enumerate(m.KIND_NAMES)}


class TableRows:
    """Converts one instrument's rows of a market data table to backtest events.

    Rows with an arrival time are in its order. Their exchange time is kept from falling.
    """

    def __init__(self, shape: str, unit_ns: int) -> None:
        self._shape, self._unit_ns = shape, unit_ns
        self._ts_ns = self._arrived_ns = self._due_ns = self._rate = 0
        self.snapshots = shapes.SnapshotDelimiter()

    def convert(self, cells: TableChunk) -> Block:
        """The events of the next rows."""
        rows = b.blank(len(cells.lines))
        rows[ARRIVAL] = cells.times("arrival", self._unit_ns, optional=True)
        rows[TS], rows[b.LINE] = cells.times("time", self._unit_ns), cells.lines
        if self._shape != "events" and rows[ARRIVAL].all():
            if (np.diff(rows[TS], prepend=self._ts_ns) < 0).any():
                falls = np.diff(rows[ARRIVAL], prepend=self._arrived_ns) < 0
                cells.refuse(falls, "arrival", "goes back; sort the file by it")
                times = np.maximum(rows[TS], self._ts_ns)
                rows[TS] = np.maximum.accumulate(times)
            self._ts_ns, self._arrived_ns = rows[TS, -1], rows[ARRIVAL, -1]
        ways = {"events": _events, "quotes": _quotes, "trades": _trades}
        ways |= {"levels": self._levels}
        return ways.get(self._shape, self._derivative)(cells, rows)

    def _levels(self, cells: TableChunk, rows: Block) -> Block:
        rows[b.KIND], rows[b.SIDE] = m.LEVEL, cells.choices("side", _OF_LEVEL, _SIDES)
        rows[b.PRICE], (rows[b.QTY], rows[b.SCALE]) = cells.prices("price"), cells.amounts("qty")
        flags = cells.choices("is_snapshot", TRUTH | {"": False}, "true or false")
        return self.snapshots.bounded(rows, flags.astype(bool))

    def _derivative(self, cells: TableChunk, rows: Block) -> Block:
        """A rate is paid at its row's time, or the last one announced at its `funding_time`."""
        rates = cells.floats("funding_rate")
        is_paid = ~np.isnan(rates)
        if is_paid.any():
            cells.refuse(np.abs(rates) >= 1, "funding_rate", "is not a fraction such as 0.0001")
        paid = b.event(rows, m.FUNDING, 0, np.rint(np.nan_to_num(rates) * m.ONE))
        if "funding_time" in cells.columns:
            dues = cells.times("funding_time", self._unit_ns, optional=True)
            announced = np.stack([rows[TS], dues * is_paid, paid[b.PRICE]], axis=1).tolist()
            for at, (ts_ns, due_ns, rate) in enumerate(announced):
                is_paid[at] = 0 < self._due_ns <= ts_ns
                if is_paid[at]:
                    paid[TS, at], paid[b.PRICE, at], self._due_ns = self._due_ns, self._rate, 0
                if due_ns > ts_ns:
                    self._due_ns, self._rate = due_ns, rate
        else:
            paid[TS] -= paid[TS] % NS_PER_S  # Binance notes it some milliseconds late
        layers = [(paid, is_paid)]
        for kind, name in ((m.INDEX, "index_price"), (m.MARK, "mark_price")):
            prices = np.rint(np.nan_to_num(cells.floats(name)) * m.ONE)
            cells.refuse(np.abs(prices) >= b.INT_MAX, name, "is too large for a price")
            layers.append((b.event(rows, kind, 0, prices), prices != 0))
        return b.interleaved(layers)


def _events(cells: TableChunk, rows: Block) -> Block:
    rows[b.KIND] = cells.choices("event", _KINDS, f"one of {', '.join(_KINDS)}")
    rows[b.SIDE] = cells.choices("side", _NAMED | _UNKNOWN, "bid, ask or empty")
    is_sided = (rows[b.KIND] <= m.TRADE) | (rows[b.KIND] == m.FILL)
    cells.refuse(is_sided & (rows[b.SIDE] == 0), "side", "is not bid or ask")
    rows[b.ORDER], rows[b.PRICE] = cells.ids("id"), cells.prices("price", optional=~is_sided)
    rows[b.QTY], rows[b.SCALE] = cells.amounts("qty", optional=~is_sided)
    return rows


def _quotes(cells: TableChunk, rows: Block) -> Block:
    levels = []
    names = (name for name in cells.columns if name.startswith(("bid_price", "ask_price")))
    for name in sorted(names, key=lambda name: (len(name), name)):
        if (size := name.replace("price", "qty")) in cells.columns:
            prices = cells.prices(name, optional=np.True_)
            units, decimals = cells.amounts(size, optional=prices == 0)
            levels.append((_NAMED[name[:3]], prices, (units * (prices != 0), decimals)))
    return b.interleaved(shapes.book_layers(rows, levels))


def _trades(cells: TableChunk, rows: Block) -> Block:
    if "is_buyer_maker" in cells.columns:
        sides = np.where(cells.choices("is_buyer_maker", TRUTH, "true or false"), m.BID, m.ASK)
    else:
        sides = cells.choices("side", _RESTING, _SIDES)
    rows[b.ORDER], kinds = cells.ids("id"), np.where(sides, m.TRADE, m.HIDDEN)
    return b.event(rows, kinds, sides, cells.prices("price"), cells.amounts("qty"))
