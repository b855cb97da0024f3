"""The gRPC ConsolidatedService: feeds, and the consolidated book and tape."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from exchange.api.v1 import consolidated_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.notation.decimals import INT64_MAX
from exchange.rpc.call import Call
from exchange.rpc.heartbeats import heartbeat_period_s
from exchange.rpc.translate import page_token
from exchange.services.consolidator.config import our_symbol
from exchange.services.consolidator.feed import VenueFeed
from exchange.services.consolidator.history import QUOTES, TRADES, ConsolidatedStore
from exchange.services.consolidator.market import ConsolidatedBook
from exchange.services.consolidator.sources import DEPTH, ConsolidatedTape

CONFLATION_S = 0.02
LEVELS_MAX = 25_000
"""Sources times depth in one request, which keeps an answer below gRPC's usual 4 MB."""


class ConsolidatedServicer:
    """The gRPC servicer for the book, quotes and trades consolidated across venues.

    Answers from memory, and from the history for the past.
    """

    def __init__(
        self,
        feeds: Sequence[VenueFeed],
        markets: Mapping[str, ConsolidatedBook],
        tape: ConsolidatedTape,
        history: ConsolidatedStore,
    ) -> None:
        self._feeds, self._markets, self._tape, self._history = feeds, markets, tape, history

    async def ListFeeds(self, request: pb.ListFeedsRequest, call: Call) -> pb.ListFeedsResponse:
        """The outside connections."""
        return pb.ListFeedsResponse(feeds=[feed.status() for feed in self._feeds])

    async def ListConsolidatedMarkets(
        self, request: pb.ListConsolidatedMarketsRequest, call: Call
    ) -> pb.ListConsolidatedMarketsResponse:
        """Books, sources and measures."""
        markets, depth = self._chosen(request)
        return pb.ListConsolidatedMarketsResponse(markets=[x.describe(depth) for x in markets])

    async def ListConsolidatedTrades(
        self, request: pb.ListConsolidatedTradesRequest, call: Call
    ) -> pb.ListConsolidatedTradesResponse:
        """A page of the tape."""
        rows, token = await self._page(TRADES, pb.ConsolidatedTrade, request)
        return pb.ListConsolidatedTradesResponse(trades=rows, next_page_token=token)

    async def ListConsolidatedQuotes(
        self, request: pb.ListConsolidatedQuotesRequest, call: Call
    ) -> pb.ListConsolidatedQuotesResponse:
        """A page of the samples."""
        rows, token = await self._page(QUOTES, pb.ConsolidatedQuote, request)
        return pb.ListConsolidatedQuotesResponse(quotes=rows, next_page_token=token)

    async def SubscribeConsolidated(
        self, request: pb.SubscribeConsolidatedRequest, call: Call
    ) -> AsyncGenerator[bytes]:
        """A reader has no queue: each message is what changed since its last one."""
        (markets, depth), tape = self._chosen(request), self._tape
        seen = request.start_seq - 1 if request.start_seq else tape.seq
        sent: dict[str, pb.ConsolidatedBook] = {}
        heartbeat_at = 0.0
        while not call.shutdown.begun:
            message = pb.SubscribeConsolidatedResponse(
                seq=tape.seq, trades_missed=not tape.forgotten_seq <= seen <= tape.seq
            )
            for market in markets:
                before = sent.get(market.symbol)
                is_due = before is None or tape.changed_at[market.symbol] > seen
                if is_due and (book := market.book(depth)) != before:
                    sent[market.symbol] = book
                    message.books.append(book)
            message.trades.extend(trade for trade in tape.after(seen) if trade.symbol in sent)
            message.heartbeat = not (message.books or message.trades or message.trades_missed)
            seen = tape.seq
            if not message.heartbeat or time.monotonic() >= heartbeat_at:
                yield message.SerializeToString()
                heartbeat_at = time.monotonic() + heartbeat_period_s()
            await asyncio.sleep(CONFLATION_S)
            if seen == tape.seq:
                with suppress(TimeoutError):
                    async with asyncio.timeout(min(1, heartbeat_at - time.monotonic())):
                        await tape.moved.wait()
        raise call.end_of_stream()

    def _market(self, symbol: str) -> ConsolidatedBook:
        if market := self._markets.get(our_symbol(symbol)):
            return market
        raise ClientFault(
            "UNKNOWN_SYMBOL", f"no feed carries {symbol[:64]!r}; see `exctl consolidated markets`"
        )

    def _chosen(self, request: Any) -> tuple[list[ConsolidatedBook], int]:
        markets = list(dict.fromkeys(map(self._market, sorted(request.symbols or self._markets))))
        most = min(DEPTH, LEVELS_MAX // max(sum(len(market.sources) for market in markets), 1))
        if request.depth > most:
            raise invalid("depth", f"{request.depth} must be at most {most} for these symbols")
        return markets, request.depth or 1

    async def _page(self, table: Any, kind: Any, request: Any) -> tuple[list[Any], str]:
        symbol, size = self._market(request.symbol).symbol, page_token.page_size(request.page_size)
        filters = table.name, symbol, request.start_ns, request.end_ns
        end = request.end_ns or INT64_MAX, 0
        if request.page_token:
            at, seq = page_token.decode_named_token(request.page_token, *filters)
            if not seq.isdecimal() or max(at, int(seq[:20])) > INT64_MAX:
                raise page_token.unknown_token()
            end = at, int(seq[:20])
        rows = await self._history.before(table, symbol, request.start_ns, end, size + 1)
        token, names = "", kind.DESCRIPTOR.fields_by_name
        if len(rows) > size:
            last = rows[size - 1]
            token = page_token.encode_page_token(last["time_ns"], *filters, name=str(last["seq"]))
        return [kind(**{name: row[name] for name in names}) for row in rows[:size]], token
