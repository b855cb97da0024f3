"""A Lockstep exchange over gRPC: this one, or another."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from decimal import Decimal
from typing import Any

from exchange.api.v1 import common_pb2 as api
from exchange.client import AsyncClient, NotFoundError
from exchange.model.enums import Phase
from exchange.model.notation.price_scale import PriceScale
from exchange.services.consolidator.feed import VenueFeed, check_while_quiet, together
from exchange.services.consolidator.sources import DEPTH, RETRY_S, Levels, SourceBook
from exchange.services.runtime.outbound.outside_venue import OutsideVenue

_AGGRESSORS = {api.SIDE_BUY: "buy", api.SIDE_SELL: "sell"}
_KINDS = {api.EXEC_TYPE_TRADE_CANCEL: "bust", api.EXEC_TYPE_TRADE_CORRECT: "correction"}


async def follow(venue: OutsideVenue, feed: VenueFeed) -> None:
    """Follow another exchange."""
    async with venue.grpc_client() as client:
        await follow_with(client, feed)


async def follow_with(client: AsyncClient, feed: VenueFeed) -> None:
    """Follow the exchange of a client."""
    await together(*(_Symbol(client, feed, source).follow() for source in feed.sources.values()))


class _Symbol:
    """Follows one symbol's book, trades and status at a Lockstep exchange over gRPC."""

    def __init__(self, client: AsyncClient, feed: VenueFeed, source: SourceBook) -> None:
        self._client, self._feed, self._source = client, feed, source
        self._prices, self._qty_decimals = PriceScale(), 0

    async def follow(self) -> None:
        source = self._source
        while True:
            try:
                await self._read_scales()
                async with self._client.trades(source.name, follow_moves=True) as trades:
                    check = check_while_quiet(source, self._best)
                    await together(self._books(), self._trades(trades), check)
            except NotFoundError:
                source.fail(f"the venue does not list {source.name}")
            await asyncio.sleep(RETRY_S)

    async def _read_scales(self) -> None:
        listed = await self._client.get_instrument(self._source.name)
        self._prices, self._qty_decimals = PriceScale.of(listed), listed.qty_decimals

    async def _books(self) -> None:
        loads, phase = 1, None
        async with self._client.watch_book(self._source.name) as books:
            async for book in books:
                if (loads, phase) != (book.loads, book.phase):
                    self._feed.gaps += book.loads - loads
                    loads, phase = book.loads, book.phase
                    await self._read_scales()
                sides = map(self._levels, (book.bids(DEPTH), book.asks(DEPTH)))
                self._source.set_book(*sides, is_open=phase == Phase.CONTINUOUS)

    async def _trades(self, trades: Any) -> None:
        async for trade in trades:
            words = _AGGRESSORS.get(trade.aggressor, ""), _KINDS.get(trade.exec_type, "trade")
            self._source.trade(trade.trade_id, *self._levels([trade])[0], *words)

    async def _best(self) -> list[Levels]:
        book = await self._client.order_book(self._source.name, depth=1)
        return [self._levels(book.bids), self._levels(book.asks)]

    def _levels(self, rows: Iterable[Any]) -> Levels:
        decimals, offset = self._prices
        tick, lot = Decimal(1).scaleb(-decimals), Decimal(1).scaleb(-self._qty_decimals)
        return [((row.price - offset) * tick, row.qty * lot) for row in rows]
