"""MarketDataService: displayed books and the trade tape, snapshots and streams.

One method per RPC; trading status is mixed in from `trading_status.py`. Books are conflated by the
feed for slow readers; trades are not, a slow reader is cut with the sequence number to resume from.
Needs no principal.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from functools import partial

from exchange.api.v1 import market_data_service_pb2 as pb
from exchange.engine.port import LevelView
from exchange.feeds.market.order_books import BookUpdate
from exchange.feeds.market.trades import TRADE_ID_MAX
from exchange.model.enums import Side
from exchange.model.market.instrument import Instrument
from exchange.model.store.namespaces import STEPS
from exchange.rpc.call import Call
from exchange.rpc.market_data.excerpt_stream import ExcerptStream
from exchange.rpc.market_data.live_reader import Idle, next_or_idle
from exchange.rpc.market_data.trading_status import TradingStatusQueries, status_message
from exchange.rpc.ports import Core
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.field_checks import at_most
from exchange.rpc.translate.former_terms import marking, with_former_terms
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import named_instrument
from exchange.rpc.translate.order_codec import OrderCodec
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size
from exchange.rpc.translate.trades import trade_message

DEPTH_MAX = 1000

NO_UPDATE = None


class MarketDataServicer(TradingStatusQueries):
    """The gRPC servicer for order books and the trade tape, as snapshots and streams."""

    def __init__(self, core: Core, codec: OrderCodec, *, heartbeat_s: float) -> None:
        super().__init__(core, heartbeat_s=heartbeat_s)
        self._trades = ExcerptStream(
            core,
            pb.SubscribeTradesResponse,
            marking(codec.trades, pb.SubscribeTradesResponse),
            codec.events_per_message,
            heartbeat_s,
            is_public=True,
        )
        self._encoded: dict[int, tuple[BookUpdate, bytes]] = {}

    async def GetOrderBook(
        self, request: pb.GetOrderBookRequest, call: Call
    ) -> pb.GetOrderBookResponse:
        """The displayed book now."""
        instrument = self._instrument(request.symbol)
        depth = at_most(request.depth, DEPTH_MAX, "depth") or DEPTH_MAX
        update = self._core.feeds.books.snapshot(instrument.instrument_id, depth)
        book = self._book(instrument, update)
        state = self._core.feeds.trading_status.of(instrument.instrument_id)
        book.status.CopyFrom(status_message(state, self._core.directory))
        return pb.GetOrderBookResponse(header=response_header(self._core), book=book)

    async def SubscribeOrderBook(
        self, request: pb.SubscribeOrderBookRequest, call: Call
    ) -> AsyncIterator[pb.SubscribeOrderBookResponse | bytes]:
        """A snapshot, then changed levels."""
        core = self._core
        instrument = self._instrument(request.symbol)
        subscription = core.feeds.books.subscribe(instrument.instrument_id)

        async def read() -> BookUpdate | None:
            return await anext(subscription, NO_UPDATE)

        try:
            told = core.last_seq
            while True:
                got = await next_or_idle(
                    read, lambda: core.feeds.books.published_seq(core.last_seq), self._heartbeat_s
                )
                if got is None:
                    raise call.end_of_stream()
                told = max(told, got.seq)
                if isinstance(got, BookUpdate) and told == got.seq and not got.snapshot:
                    yield self._shared(instrument, got)
                    continue
                message = self._update(instrument, told)
                if isinstance(got, Idle):
                    message.heartbeat = True
                else:
                    self._fill(message, instrument, got)
                yield message
        finally:
            subscription.close()

    def SubscribeTrades(
        self, request: pb.SubscribeTradesRequest, call: Call
    ) -> AsyncIterator[bytes]:
        """Trades in order of seq; SLOW_READER or SEQ_NOT_AVAILABLE end it."""
        instrument, start_seq = self._instrument(request.symbol), request.start_seq
        if request.from_arrival and not start_seq:
            start_seq = self._core.directory.records.version(STEPS, instrument.symbol)
        subscribe = partial(self._core.feeds.trades.subscribe, instrument.instrument_id)
        return self._trades.tell(subscribe, start_seq, call)

    async def ListTrades(self, request: pb.ListTradesRequest, call: Call) -> pb.ListTradesResponse:
        """Trades newest first, page by page."""
        instrument = self._instrument(request.symbol)
        size = page_size(request.page_size)
        before = decode_page_token(request.page_token, request.symbol) or TRADE_ID_MAX
        found = await self._core.feeds.trades.newest(instrument.instrument_id, size + 1, before)
        if found:
            self._core.directory.require_terms(instrument.instrument_id, found[:size][-1].seq)
        token = ""
        if len(found) > size:
            token = encode_page_token(found[size - 1].trade.trade_id, request.symbol)
        return pb.ListTradesResponse(
            header=response_header(self._core),
            trades=await self._core.feeds.read_scheduler.read(
                with_former_terms(
                    trade_message(instrument.symbol, tick), self._core.directory, tick.seq
                )
                for tick in found[:size]
            ),
            next_page_token=token,
        )

    def _shared(self, instrument: Instrument, update: BookUpdate) -> bytes:
        known = self._encoded.get(update.instrument_id)
        if known is None or known[0] is not update:
            message = self._update(instrument, update.seq)
            self._fill(message, instrument, update)
            known = self._encoded[update.instrument_id] = update, message.SerializeToString()
        return known[1]

    def _instrument(self, symbol: str) -> Instrument:
        return named_instrument(self._core.directory, symbol)

    def _book(self, instrument: Instrument, update: BookUpdate) -> pb.OrderBook:
        return pb.OrderBook(
            symbol=instrument.symbol,
            bids=_levels(update.bids),
            asks=_levels(update.asks),
            seq=update.seq,
            phase=api_enum(self._core.directory.phase(instrument.instrument_id)),
        )

    def _update(self, instrument: Instrument, seq: int) -> pb.SubscribeOrderBookResponse:
        return pb.SubscribeOrderBookResponse(
            header=response_header(self._core),
            seq=seq,
            phase=api_enum(self._core.directory.phase(instrument.instrument_id)),
        )

    def _fill(
        self, message: pb.SubscribeOrderBookResponse, instrument: Instrument, update: BookUpdate
    ) -> None:
        message.conflated = update.conflated
        if update.snapshot:
            message.snapshot = True
            message.book.CopyFrom(self._book(instrument, update))
            return
        for side, levels in ((Side.BUY, update.bids), (Side.SELL, update.asks)):
            for price, qty, order_count in levels:
                message.updates.add(
                    side=api_enum(side), price=price, qty=qty, order_count=order_count
                )


def _levels(levels: Sequence[LevelView]) -> list[pb.PriceLevel]:
    return [pb.PriceLevel(price=p, qty=q, order_count=n) for p, q, n in levels]
