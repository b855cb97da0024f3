"""The bot of `faulty_bot.py` without its five bugs."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import Any

from binance import BinanceAPIException, Client

OUTCOME_UNKNOWN, NO_SUCH_ORDER = -1007, -2013
IN_FLIGHT_S = 15
"""How long a request may still arrive: the client's recvWindow of 10 s, and a few seconds more."""
WEIGHT_SHARE = 0.8


class Bot:
    """Buys BTC for a budget, sells it again, and watches the book."""

    def __init__(self, client: Client, sleep: Callable[[float], object]) -> None:
        self.client, self.sleep, self.held = client, sleep, Decimal(0)
        info = client.get_exchange_info()
        (market,) = (row for row in info["symbols"] if row["symbol"] == "BTCUSDT")
        filters = {row["filterType"]: row for row in market["filters"]}
        self.step = Decimal(filters["LOT_SIZE"]["stepSize"])
        self.min_notional = Decimal(filters["NOTIONAL"]["minNotional"])
        limits = {row["rateLimitType"]: row["limit"] for row in info["rateLimits"]}
        self.max_weight = limits["REQUEST_WEIGHT"]

    def buy(self, budget: Decimal) -> None:
        """Spend up to so many USDT, unless that is too little for an order."""
        ask = self._price("askPrice")
        self._trade("BUY", budget / ask, ask)

    def sell(self) -> None:
        """Sell what was bought, unless that is too little for an order."""
        self._trade("SELL", self.held, self._price("bidPrice"))

    def watch(self, count: int) -> Iterator[int]:
        """The number of bids in the whole book, so many times."""
        for _ in range(count):
            yield len(self.client.get_order_book(symbol="BTCUSDT", limit=5000)["bids"])
            used = int(self.client.response.headers["X-MBX-USED-WEIGHT-1M"])
            if used > WEIGHT_SHARE * self.max_weight:  # fix 5: wait for the next minute
                self.sleep(60)

    def _price(self, name: str) -> Decimal:
        return Decimal(self.client.get_orderbook_ticker(symbol="BTCUSDT")[name])

    def _trade(self, side: str, wanted: Decimal, price: Decimal) -> None:
        quantity = wanted // self.step * self.step
        if quantity * price < self.min_notional:  # fix 3: follow the filters
            return
        order = self._send(side, f"{quantity:f}")  # fix 4: no exponent
        for fill in self.client.get_my_trades(symbol="BTCUSDT", orderId=order["orderId"]):
            self.held += Decimal(fill["qty"]) * (1 if side == "BUY" else -1)
            if fill["commissionAsset"] == "BTC":  # fix 2: count what arrived
                self.held -= Decimal(fill["commission"])

    def _send(self, side: str, quantity: str) -> dict[str, Any]:
        name = uuid.uuid4().hex
        order = {"symbol": "BTCUSDT", "side": side, "type": "MARKET", "quantity": quantity}
        try:
            return self.client.create_order(**order, newClientOrderId=name)
        except BinanceAPIException as error:
            if error.code != OUTCOME_UNKNOWN:
                raise
        if found := self._find(name):  # fix 1: ask before sending again
            return found
        self.sleep(IN_FLIGHT_S)
        return self._find(name) or self.client.create_order(**order, newClientOrderId=name)

    def _find(self, name: str) -> dict[str, Any] | None:
        try:
            return self.client.get_order(symbol="BTCUSDT", origClientOrderId=name)
        except BinanceAPIException as error:
            if error.code != NO_SUCH_ORDER:
                raise
            return None
