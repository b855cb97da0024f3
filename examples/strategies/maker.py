"""Join the best bid and the best offer, within a position limit.

exchange backtest examples/strategies/maker.py DATA --edition 0.6 --report maker.html
exctl strategy run examples/strategies/maker.py ABC --member alice
"""

from __future__ import annotations

from decimal import Decimal

from exchange.backtest import Fill, OwnOrder, Strategy
from exchange.sim import Book, Level

SIGNS = {"buy": 1, "sell": -1}


class Maker(Strategy):
    """Keeps one passive order on each side."""

    lots = 1
    max_lots = 10

    def on_book(self, symbol: str, book: Book[Level]) -> None:
        """Follow the best prices."""
        self.quote(symbol)

    def on_fill(self, fill: Fill) -> None:
        """Replace an order that has traded."""
        self.quote(fill.symbol)

    def on_order(self, order: OwnOrder) -> None:
        """Quote again once the old order is gone."""
        if order.status == "canceled":
            self.quote(order.symbol)

    def quote(self, symbol: str) -> None:
        """Bring both sides up to date."""
        bids, asks = self.book(symbol)
        if bids and asks:
            held = self.position(symbol) / self.contracts[symbol].lot
            self.keep(symbol, "buy", bids[0].price, has_room=held + self.lots <= self.max_lots)
            self.keep(symbol, "sell", asks[0].price, has_room=self.lots - held <= self.max_lots)

    def keep(self, symbol: str, side: str, price: Decimal, *, has_room: bool) -> None:
        """Cancel an order that is behind the best price, or send one if there is none."""
        order = next((one for one in self.orders(symbol) if one.side == side), None)
        if order is None and has_room:
            qty = self.lots * self.contracts[symbol].lot
            self.submit(symbol, side, qty, price, post_only=True)
        elif order is not None and order.price and (price - order.price) * SIGNS[side] > 0:
            self.cancel(order)
