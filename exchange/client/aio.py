"""The asynchronous client: every service on one connection."""

from __future__ import annotations

from typing import Self

from exchange.client.calls.admin import AdminCalls
from exchange.client.calls.auction import AuctionCalls
from exchange.client.calls.cluster import ClusterCalls
from exchange.client.calls.consolidated import ConsolidatedCalls
from exchange.client.calls.dark import DarkCalls
from exchange.client.calls.market import MarketCalls
from exchange.client.calls.market_data import MarketDataCalls
from exchange.client.calls.product import ProductCalls
from exchange.client.calls.quote import QuoteCalls
from exchange.client.calls.risk import RiskCalls
from exchange.client.calls.shard_transfer import ShardTransferCalls
from exchange.client.display.methods import display_class
from exchange.client.transport.caller import UnitsName


class AsyncClient(
    QuoteCalls,
    MarketDataCalls,
    AuctionCalls,
    RiskCalls,
    DarkCalls,
    ShardTransferCalls,
    AdminCalls,
    MarketCalls,
    ClusterCalls,
    ProductCalls,
    ConsolidatedCalls,
):
    """Asyncio client for the exchange. It inherits its arguments from `Caller`.

    Create it inside a running event loop. Any number of tasks on that loop may share it:

        async with AsyncClient("127.0.0.1:7001", member="alice") as client:
            outcome = await client.submit_order("ABC", "buy", 10, "101.25")
    """

    def _set_units(self, units: UnitsName | None) -> None:
        super()._set_units(units)
        if units == "display":  # a subclass, so that other clients pay nothing for conversion
            own: type = type(self)
            self.__class__ = display_class(own, AsyncClient)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
