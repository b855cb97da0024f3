"""How a child order is named and found again at each ccxt exchange that the router is tested on."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from typing import Any

from exchange.model.units import NS_PER_MS
from exchange.services.algos.execution.parent import ChildOrder

Order = dict[str, Any]
WINDOW_MS = 120_000
"""Where orders must be listed, those within this time of the child are."""


@dataclass(frozen=True)
class CcxtProfile:
    """How the router names a child order at a ccxt exchange, and finds it again.

    This default is for an exchange whose `fetch_order` takes a client order id.
    """

    id_length: int = 32
    id_parameter: str = "clientOrderId"
    no_order_id: str | None = None

    def client_id(self, child: ChildOrder) -> str:
        """Exchanges differ in the characters and lengths that they take."""
        return hashlib.sha256(child.id.encode()).hexdigest()[: self.id_length]

    def named(self, child: ChildOrder) -> dict[str, str]:
        """The parameter that carries that id."""
        return {self.id_parameter: self.client_id(child)}

    async def find(
        self, client: Any, symbol: str, child: ChildOrder, known: str | None
    ) -> Order | None:
        """A child, by the exchange's id if that is known. May also raise ccxt's OrderNotFound."""
        named = {} if known else self.named(child)
        order: Order = await client.fetch_order(known or self.no_order_id, symbol, named)
        return order if order["id"] else None

    def _among(self, orders: list[Order], child: ChildOrder) -> Order | None:
        wanted = self.client_id(child)  # it may come back as a UUID
        return next((x for x in orders if str(x["clientOrderId"]).replace("-", "") == wanted), None)


class _Bybit(CcxtProfile):
    """Finds a routed order at Bybit, where recent and older orders are in two lists."""

    async def find(
        self, client: Any, symbol: str, child: ChildOrder, known: str | None
    ) -> Order | None:
        for fetch in (client.fetch_open_orders, client.fetch_canceled_and_closed_orders):
            orders = await fetch(symbol, params={"orderLinkId": self.client_id(child)})
            if order := self._among(orders, child):
                return order
        return None


class _Kraken(CcxtProfile):
    """Finds a routed order at Kraken, where only the order lists take a client order id."""

    async def find(
        self, client: Any, symbol: str, child: ChildOrder, known: str | None
    ) -> Order | None:
        if known:
            return await super().find(client, symbol, child, known)
        for fetch in (client.fetch_closed_orders, client.fetch_open_orders):
            if order := self._among(await fetch(symbol, params=self.named(child)), child):
                return order
        return None


class _Coinbase(CcxtProfile):
    """Finds a routed order at Coinbase, where no query takes a client order id."""

    async def find(
        self, client: Any, symbol: str, child: ChildOrder, known: str | None
    ) -> Order | None:
        if known:
            return await super().find(client, symbol, child, known)
        sent_ms = child.sent_ns // NS_PER_MS
        window = {"until": sent_ms + WINDOW_MS, "paginate": True, "maxRetries": 0}
        return self._among(
            await client.fetch_orders(symbol, sent_ms - WINDOW_MS, None, window), child
        )


PROFILES = {
    "binance": CcxtProfile(),
    "binanceus": CcxtProfile(),
    "bitget": CcxtProfile(no_order_id=""),  # with None, ccxt fails to word OrderNotFound
    "bybit": _Bybit(),
    "coinbase": _Coinbase(id_parameter="client_order_id"),
    "gate": CcxtProfile(id_length=26),
    "kraken": _Kraken(),
    "kucoin": CcxtProfile(),
    "okx": CcxtProfile(),
}
