"""A small bot with five bugs that users of Binance have reported. `fixed_bot.py` corrects them."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterator
from decimal import Decimal

from binance import BinanceAPIException, Client

OUTCOME_UNKNOWN = -1007


class Bot:
    """Buys BTC for a budget, sells it again, and watches the book."""

    def __init__(self, client: Client, sleep: Callable[[float], object]) -> None:
        self.client, self.sleep, self.held = client, sleep, 0.0

    def buy(self, budget: Decimal) -> None:
        """Spend up to so many USDT."""
        ask = float(self.client.get_orderbook_ticker(symbol="BTCUSDT")["askPrice"])
        quantity = int(float(budget) / ask * 1e5) / 1e5  # bug 3: it may be below the filters
        self._send("BUY", quantity)
        self.held += quantity  # bug 2: the fee was taken from it

    def sell(self) -> None:
        """Sell what was bought."""
        self._send("SELL", self.held)
        self.held = 0.0

    def watch(self, count: int) -> Iterator[int]:
        """The number of bids in the whole book, so many times."""
        for _ in range(count):  # bug 5: each request weighs 250, and a minute allows 6,000
            yield len(self.client.get_order_book(symbol="BTCUSDT", limit=5000)["bids"])

    def _send(self, side: str, quantity: float) -> None:
        order = {"symbol": "BTCUSDT", "side": side, "type": "MARKET"}
        order["quantity"] = str(quantity)  # bug 4: 0.00009 becomes 9e-05
        order["newClientOrderId"] = uuid.uuid4().hex
        try:
            self.client.create_order(**order)
        except BinanceAPIException as error:
            if error.code != OUTCOME_UNKNOWN:
                raise
            self.client.create_order(**order)  # bug 1: the id is free again if the order filled
