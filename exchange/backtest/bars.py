"""Bars for a strategy: recorded ones, or built from the tape."""

from __future__ import annotations

from decimal import Decimal

import msgspec


class Bar(msgspec.Struct, frozen=True, gc=False):
    """An OHLCV bar: the trades of one symbol from `start_ns` up to `end_ns`."""

    start_ns: int
    end_ns: int
    symbol: str
    open: Decimal
    high: Decimal
    low: Decimal
    close: Decimal
    volume: Decimal


class BarBuilder:
    """Aggregates trades into OHLCV bars, with one unfinished bar for each symbol."""

    def __init__(self) -> None:
        self._bars: dict[str, Bar] = {}

    def add(self, symbol: str, price: Decimal, qty: Decimal, start_ns: int) -> bool:
        """Add a trade, and return whether it began a bar, which then has this start."""
        old = self._bars.get(symbol)
        bar = old or Bar(start_ns, 0, symbol, price, price, price, price, Decimal(0))
        prices = bar.open, max(bar.high, price), min(bar.low, price), price
        self._bars[symbol] = Bar(bar.start_ns, 0, symbol, *prices, bar.volume + qty)
        return old is None

    def finish(self, symbol: str, end_ns: int) -> Bar | None:
        """Take the bar, if one began before this end."""
        if symbol not in self._bars or self._bars[symbol].start_ns >= end_ns:
            return None
        return msgspec.structs.replace(self._bars.pop(symbol), end_ns=end_ns)
