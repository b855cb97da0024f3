"""Write recorded candles straight into the market data service, so that they are exact."""

from __future__ import annotations

import sqlite3

from exchange.api.v1.common_pb2 import Instrument
from exchange.backtest import messages as m
from exchange.feeds.market.candles import HOUR, MINUTE, SECOND, Bar
from exchange.model.notation.price_scale import PriceScale
from exchange.services.marketdata.tape import Tape, series

BATCH = 2000


class RecordedTape(Tape):
    """The market data service's trade tape in a test venue, which also takes recorded candles.

    The engine's trades make no candles for the instruments in `recorded`.
    """

    def __init__(self, db: sqlite3.Connection) -> None:
        super().__init__(db)
        self.recorded: set[int] = set()

    def _extend(self, new: list[tuple[int, Bar]], *widths: int) -> None:
        if own := [pair for pair in new if pair[0] not in self.recorded]:
            super()._extend(own, *widths)

    def add_recorded(self, number: int, bars: list[Bar]) -> None:
        """Add to the candles of a series, in time order."""
        self.flush()
        for at in range(0, len(bars), BATCH):
            super()._extend([(number, bar) for bar in bars[at : at + BATCH]], SECOND, MINUTE, HOUR)


class CandleBuilder:
    """Builds a test venue's candles from one instrument's recorded trades and bars.

    Until a bar ends, only its open is known.

    Attributes:
        bar_ns: the length of the shortest bar so far. It is 1 after a trade, and 0 at first.
    """

    def __init__(self, tape: RecordedTape, listed: Instrument, contract: m.Contract) -> None:
        self.number: int = listed.instrument_id
        self._tape, self._scale = tape, PriceScale.of(listed)
        self._is_perpetual = contract.kind == "perpetual"
        self._factor, divisor = contract.unit.as_integer_ratio()
        self._unit: int = divisor * 10 ** (m.DECIMALS - listed.qty_decimals)
        self._prices: dict[int, int] = {}  # of the unfinished bar, by kind
        self._new: list[Bar] = []
        self.bar_ns = self._opened_ns = 0

    def add(self, ts_ns: int, message: m.Message) -> None:
        """Take a message. Trades count only outside of bars."""
        _, kind, _, side, price, qty, _ = message
        if kind not in m.BARS and not (kind in m.TRADES and qty and not self._prices):
            return
        price, qty = self._scale.units(m.displayed(price)), qty * self._factor // self._unit
        if kind in m.TRADES:
            self.bar_ns = 1
            self._add(ts_ns, (price,) * 4, price, qty, qty * (side == m.ASK))
            return
        self._prices[kind] = price
        if kind == m.OPEN:
            self._opened_ns = ts_ns
            self._add(ts_ns, (price,) * 4, price, 0, 0)
        elif kind == m.CLOSE:
            length_ns = ts_ns + 1 - self._opened_ns
            self.bar_ns = min(self.bar_ns or length_ns, length_ns)
            prices = tuple(self._prices.pop(one, price) for one in m.BARS)
            self._add(ts_ns, prices, sum(prices[1:]) // len(prices[1:]), qty, qty // 2)

    def _add(self, ts_ns: int, prices: tuple[int, ...], mean: int, qty: int, bought: int) -> None:
        sums = qty, qty * mean, bought, bought * mean
        self._new.append(Bar._make((ts_ns, *prices, 0, 0, 1, *sums, 0.0, 0)))

    def write(self, *, is_past: bool = False) -> None:
        """Publish what was added. A perpetual's past also stands for its mark and its index."""
        new, self._new = self._new, []
        for basis in range(3 if is_past and self._is_perpetual else 1) if new else ():
            bars = [Bar._make((*x[:8], *Bar(0)[8:])) for x in new] if basis else new
            self._tape.add_recorded(series(self.number, basis), bars)
