"""Public market data: order books, trades, trading status."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from exchange.api.v1 import market_data_service_pb2 as pb
from exchange.client.calls.generated import PlainCalls
from exchange.client.feeds.local_book import LocalBook
from exchange.client.shards.streams import routed_messages
from exchange.client.transport.streams import Call, ResumingStream, news


class MarketDataCalls(PlainCalls):
    """The client's methods for order books, trades and trading status (MarketDataService)."""

    def trades(
        self, symbol: str, start_seq: int = 0, *, follow_moves: bool = False
    ) -> ResumingStream[pb.Trade]:
        """Stream trades in sequence order, without gaps or duplicates.

        A busted or corrected trade is delivered again with the corresponding `exec_type`.

        Args:
            symbol: instrument.
            start_seq: first sequence number wanted, inclusive; 0 = what happens once the stream has
                begun, see `ResumingStream`.
            follow_moves: go on when the symbol moves to another shard, with that one's sequence
                numbers, instead of raising WRONG_SHARD.
        """

        def open_stream(
            via: MarketDataCalls, seq: int, _: object, *, moved: bool = False
        ) -> Call[pb.SubscribeTradesResponse]:
            def subscribe(start: int) -> Call[pb.SubscribeTradesResponse]:
                request = pb.SubscribeTradesRequest(
                    symbol=symbol, start_seq=start, from_arrival=moved
                )
                return via._market_data.SubscribeTrades(request, metadata=via._metadata)

            return self._subscribed(symbol, subscribe, seq, is_book=False)

        after_move = partial(open_stream, moved=True) if follow_moves else None
        messages = routed_messages(
            self, open_stream, [symbol], start_seq, is_history=True, after_move=after_move
        )
        return ResumingStream(messages, lambda message: list(message.trades), start_seq)

    def _subscribed[Response](
        self, symbol: str, subscribe: Callable[[int], Call[Response]], seq: int, *, is_book: bool
    ) -> Call[Response]:
        if self.market_link is None:
            return subscribe(seq)
        call: Call[Response] = self.market_link.call(symbol, subscribe, seq, is_book=is_book)
        return call

    def watch_trading_status(
        self, *symbols: str
    ) -> ResumingStream[pb.SubscribeTradingStatusResponse]:
        """Stream trading status changes; no symbols = all instruments, including new listings.

        The first message, and the first after a reconnect, is a full `snapshot`. Notices published
        while disconnected are not replayed. Raises NotFoundError for an unknown symbol.
        """

        def open_stream(
            via: MarketDataCalls, _: int, own: Sequence[str]
        ) -> Call[pb.SubscribeTradingStatusResponse]:
            request = pb.SubscribeTradingStatusRequest(symbols=own)
            return via._market_data.SubscribeTradingStatus(request, metadata=via._metadata)

        return ResumingStream(routed_messages(self, open_stream, symbols), news)

    def watch_book(self, symbol: str) -> ResumingStream[LocalBook]:
        """The displayed book after each change; always the same object, updated in place.

        Starts from a snapshot, and reloads one after a reconnect. Raises NotFoundError for an
        unknown symbol.
        """
        request = pb.SubscribeOrderBookRequest(symbol=symbol)

        def open_stream(via: MarketDataCalls, *_: object) -> Call[pb.SubscribeOrderBookResponse]:
            def subscribe(_: int) -> Call[pb.SubscribeOrderBookResponse]:
                return via._market_data.SubscribeOrderBook(request, metadata=via._metadata)

            return self._subscribed(symbol, subscribe, 0, is_book=True)

        book = LocalBook(symbol)
        messages = routed_messages(self, open_stream, [symbol])
        return ResumingStream(messages, lambda message: [book] if book.apply(message) else [])
