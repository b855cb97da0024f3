"""Quotes, statistics, candles, level 3, indices and market quality, from the marketdata service.

Where a call takes several symbols, none means all. A stream starts with the current values, and
does so again after a lost connection.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterable, Mapping, Sequence
from contextlib import aclosing
from decimal import Decimal
from typing import Any, Self

from exchange.api.v1 import market_product_service_pb2 as pb
from exchange.client.calls.generated import PlainCalls
from exchange.client.decimals import Number
from exchange.client.errors import ClientError, UnavailableError
from exchange.client.shards.streams import routed_messages
from exchange.client.transport.streams import ResumingStream, messages_of, news
from exchange.model.notation.decimals import parse_decimal
from exchange.rpc.catalogue import Rpc, rpc_of


class ProductCalls(PlainCalls):
    """The client's methods for candles, statistics and indices (MarketProductService)."""

    _product_endpoints: tuple[str, ...] = ()
    _product_cluster: Sequence[str] = ()
    """The cluster for which `_product_endpoints` was cached; shard views inherit a stale copy."""

    def watch_quotes(self, *symbols: str) -> ResumingStream[pb.Quote]:
        """Quotes as they change."""
        return self._watch(pb.SubscribeQuotesRequest(symbols=symbols), "quotes")

    def watch_statistics(self, *symbols: str) -> ResumingStream[pb.MarketStatistics]:
        """Daily and 24-hour statistics after trades."""
        return self._watch(pb.SubscribeStatisticsRequest(symbols=symbols), "statistics")

    def watch_candles(self, symbol: str, interval: str = "1m") -> ResumingStream[pb.Candle]:
        """Candles as they change. A bust can resend an old one; `trade_count` 0 removes it."""
        return self._watch(pb.SubscribeCandlesRequest(symbol=symbol, interval=interval), "candles")

    async def volume_curve(self, symbol: str, interval: str = "5m", days: int = 20) -> list[int]:
        """Volume of the last days in smallest units, summed per interval from UTC midnight."""
        request = pb.GetVolumeCurveRequest(symbol=symbol, interval=interval, days=days)
        return list(map(int, (await self.call(request)).volumes))

    def watch_book_orders(self, symbol: str) -> ResumingStream[pb.SubscribeBookOrdersResponse]:
        """The level 3 book, then every change of it."""
        request = pb.SubscribeBookOrdersRequest(symbol=symbol)
        return ResumingStream(self._product_messages(request), news)

    def watch_indices(self) -> ResumingStream[pb.MarketIndex]:
        """Index values as they change."""
        return self._watch(pb.SubscribeIndicesRequest(), "indices")

    async def define_index(
        self,
        name: str,
        constituents: Iterable[str] | Mapping[str, Number],
        *,
        base_value: Number = "",
        drives_breaker: bool = False,
    ) -> pb.MarketIndex:
        """Create or redefine an index: price-weighted symbols or cap-weighted {symbol: shares}."""
        request = pb.DefineIndexRequest(
            name=name, base_value=_plain(base_value), drives_breaker=drives_breaker
        )
        shares = constituents if isinstance(constituents, Mapping) else {}
        for symbol in constituents:
            request.constituents.add(symbol=symbol, shares=_plain(shares.get(symbol, "")))
        index: pb.MarketIndex = (await self.call(request)).index
        return index

    async def market_quality(
        self, *symbols: str, window: str = "", impact_qty: Number = ""
    ) -> list[pb.MarketQuality]:
        """Spreads, depth, imbalance, volatility, and the impact of a size in displayed units."""
        request = pb.GetMarketQualityRequest(
            symbols=symbols, window=window, impact_qty=_plain(impact_qty)
        )
        return list((await self.call(request)).instruments)

    async def _product_client(self) -> Self:
        if not self._product_endpoints or self._product_cluster is not self.endpoints:
            try:
                self._product_endpoints = tuple((await self.service_client("marketdata")).endpoints)
                self._product_cluster = self.endpoints
            except ClientError as error:
                if error.fault.code != "UNIMPLEMENTED":
                    raise
                return self  # not a node: this is the service's own port, or a replay
        return self.redirected(self._product_endpoints, "marketdata")

    async def _has_shards(self) -> bool:
        if not self._runs_per_shard("marketdata"):
            await self._product_client()  # may reveal that there are shards
        return self._runs_per_shard("marketdata")

    async def _call_service(self, rpc: Rpc, request: Any) -> Any:
        if rpc.host != "marketdata" or await self._has_shards():
            return await super()._call_service(rpc, request)
        api = (await self._product_client()).api(rpc.stub)
        try:
            return await getattr(api, rpc.name)(request)
        except UnavailableError:
            self._product_endpoints = ()
            raise

    def _watch(self, request: Any, field: str) -> ResumingStream[Any]:
        return ResumingStream(
            self._product_messages(request), lambda one: list(getattr(one, field))
        )

    async def _product_messages(self, request: Any) -> AsyncGenerator[Any]:
        self._product_endpoints = ()
        rpc, named = rpc_of(request), getattr(request, "symbols", None)

        def open_stream(via: ProductCalls, _: int, symbols: Sequence[str]) -> Any:
            method = getattr(via.line.stub(rpc.stub), rpc.name)
            return method(
                type(request)(symbols=symbols) if named else request, metadata=via.metadata
            )

        symbols = [request.symbol] if hasattr(request, "symbol") else list(named or ())
        if await self._has_shards():
            source = routed_messages(self, open_stream, symbols, service="marketdata")
        else:
            client = await self._product_client()
            source = messages_of(client, lambda seq: open_stream(client, seq, symbols), 0)
        async with aclosing(source) as messages:
            async for message in messages:
                yield message


def _plain(number: Number) -> str:
    return f"{parse_decimal(number):f}" if isinstance(number, Decimal) else str(number)
