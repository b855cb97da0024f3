"""A node's MarketDataService and ReferenceDataService, answered from a folded market."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from typing import Any, cast

from exchange.api.v1 import common_pb2, reference_data_service_pb2
from exchange.api.v1 import market_data_service_pb2 as pb
from exchange.feeds.market.trades import TRADE_ID_MAX
from exchange.feeds.readers.subscription import HistoryDiverged, HistoryGone
from exchange.feeds.refdata.directory import Directory
from exchange.model.store.histories import Fork, fork_of
from exchange.rpc.call import Call
from exchange.rpc.heartbeats import HEARTBEAT_S
from exchange.rpc.market_data.market_data_servicer import MarketDataServicer
from exchange.rpc.market_data.reference_data_servicer import ReferenceDataServicer
from exchange.rpc.ports import Core
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.former_terms import with_former_terms
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.order_codec import PythonOrderCodec
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size
from exchange.services.marketdata.products import MarketProducts
from exchange.services.marketdata.tape import Print

TRADES_PER_MESSAGE = 1000


class _ReadOnlyCore:
    """A stand-in for a node's `Core`, so that its public servicers can run in this service."""

    node_name = "marketdata"
    epoch = 0

    def __init__(self, market: MarketProducts, cluster_id: str, age_ns: Callable[[], int]) -> None:
        self.feeds, self.directory, self.cluster_id = market, market.directory, cluster_id
        self._age_ns = age_ns

    @property
    def age_ns(self) -> int:
        return self._age_ns()

    @property
    def last_seq(self) -> int:
        return self.feeds.seq

    @property
    def applied_index(self) -> int:
        return self.feeds.log_index

    async def query(self, read: Callable[[Any], Any]) -> Any:
        return read(self.feeds)


class _TapeServicer(MarketDataServicer):
    """A MarketDataService that reads past trades from the tape, not from an event index."""

    def __init__(
        self, core: Core, market: MarketProducts, forks: Sequence[Fork], past: Directory
    ) -> None:
        super().__init__(core, PythonOrderCodec(), heartbeat_s=HEARTBEAT_S)
        self._market, self._forks, self._past = market, forks, past

    def SubscribeTrades(
        self, request: pb.SubscribeTradesRequest, call: Call
    ) -> AsyncIterator[bytes]:
        market, number = self._market, self._instrument(request.symbol).instrument_id

        def changes(seen: int) -> Iterator[pb.SubscribeTradesResponse]:
            if fork := fork_of(self._forks, seen):
                raise HistoryDiverged(seen + 1, market.state.first_seq, market.seq, fork)
            if not market.state.first_seq <= seen + 1 <= market.seq + 1:
                raise HistoryGone(seen + 1, market.state.first_seq, market.seq)
            if prints := market.tape.prints(number, seen, TRADES_PER_MESSAGE):
                seq = prints[-1].seq if len(prints) == TRADES_PER_MESSAGE else market.seq
                yield self._trades_response(seq=seq, trades=map(self._trade, prints))

        seen = request.start_seq - 1 if request.start_seq else market.seq
        return market.broadcast.stream(
            self._trades_response, "trades", [number], changes, seen=seen
        )

    async def ListTrades(self, request: pb.ListTradesRequest, call: Call) -> pb.ListTradesResponse:
        number, size = self._instrument(request.symbol).instrument_id, page_size(request.page_size)
        before = decode_page_token(request.page_token, request.symbol) or TRADE_ID_MAX
        found = self._market.tape.newest(number, before, size + 1)
        answer = pb.ListTradesResponse(
            header=response_header(self._core), trades=map(self._trade, found[:size])
        )
        if len(found) > size:
            answer.next_page_token = encode_page_token(found[size - 1].trade_id, request.symbol)
        return answer

    def _trades_response(self, **fields: Any) -> pb.SubscribeTradesResponse:
        return pb.SubscribeTradesResponse(header=response_header(self._core), **fields)

    def _trade(self, one: Print) -> pb.Trade:
        trade = pb.Trade(
            trade_id=one.trade_id,
            seq=one.seq,
            symbol=self._market.directory.symbol(one.instrument_id),
            price=one.price,
            qty=one.qty,
            aggressor=api_enum(one.aggressor),
            book=common_pb2.BOOK_KIND_DARK if one.dark else None,
            exec_type=api_enum(one.exec_type),
        )
        trade.transact_time.FromNanoseconds(one.ts_ns)
        self._past.require_terms(one.instrument_id, one.seq)
        return with_former_terms(trade, self._past, one.seq)


def node_api(
    market: MarketProducts,
    cluster_id: str,
    age_ns: Callable[[], int],
    forks: Sequence[Fork] = (),
    past: Directory | None = None,
) -> list[tuple[Any, Any]]:
    """Descriptor and servicer of both services. `past` has all former terms."""
    core = cast("Core", _ReadOnlyCore(market, cluster_id, age_ns))
    trades = _TapeServicer(core, market, forks, past or market.directory)
    reference = reference_data_service_pb2.DESCRIPTOR.services_by_name["ReferenceDataService"]
    return [
        (pb.DESCRIPTOR.services_by_name["MarketDataService"], trades),
        (reference, ReferenceDataServicer(core)),
    ]
