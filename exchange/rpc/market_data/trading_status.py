"""MarketDataService: trading status. Operators' reasons are public; their names are not."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import AsyncIterator, Iterable, Sequence

from google.protobuf.timestamp_pb2 import Timestamp

from exchange.api.v1 import market_data_service_pb2 as pb
from exchange.errors import invalid
from exchange.feeds.market.status_feed import MarketNotice, PublicEvent, StatusUpdate
from exchange.feeds.market.trading_states import TradingState
from exchange.feeds.readers.subscription import EVERY
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import BreakerScope
from exchange.model.event import PhaseChanged
from exchange.model.market.auction_event import (
    AuctionExtended,
    BreakerTripped,
    ClosingPrice,
    Uncrossed,
    VolatilityInterrupted,
)
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.units import NS_PER_S
from exchange.rpc.call import Call
from exchange.rpc.market_data.live_reader import Idle, next_or_idle
from exchange.rpc.ports import Core
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.field_checks import LISTED_MAX
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import named_instrument, unknown_instrument
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size
from exchange.rpc.translate.sessions import session_message

NO_UPDATE = None

STATUSES_A_MESSAGE = 1000
"""About 100 KB. Everything may change at once, and a snapshot tells all."""


class TradingStatusQueries:
    """The gRPC methods of MarketDataService for trading status and sessions."""

    def __init__(self, core: Core, *, heartbeat_s: float) -> None:
        self._core = core
        self._heartbeat_s = heartbeat_s

    async def GetTradingStatus(
        self, request: pb.GetTradingStatusRequest, call: Call
    ) -> pb.GetTradingStatusResponse:
        """How instruments trade now, page by page."""
        size = page_size(request.page_size)
        followed = self._followed(request.symbols)
        filters = tuple(request.symbols)
        after = decode_page_token(request.page_token, *filters)
        states = self._core.feeds.trading_status.states_of(followed)
        rest = states[bisect_right(states, after, key=_number) :]
        token = encode_page_token(_number(rest[size - 1]), *filters) if len(rest) > size else ""
        directory = self._core.directory
        return pb.GetTradingStatusResponse(
            header=response_header(self._core),
            statuses=await self._core.feeds.read_scheduler.read(
                status_message(state, directory) for state in rest[:size]
            ),
            next_page_token=token,
        )

    async def GetTradingSession(
        self, request: pb.GetTradingSessionRequest, call: Call
    ) -> pb.GetTradingSessionResponse:
        """The present session and the next. No event reports them, so the engine is asked."""
        number = named_instrument(self._core.directory, request.symbol, "symbol").instrument_id
        sessions = await self._core.query(lambda engine: engine.trading_sessions(number)[:2])
        if not sessions:
            raise unknown_instrument(request.symbol)
        current, *later = map(session_message, sessions)
        return pb.GetTradingSessionResponse(
            header=response_header(self._core), current=current, next=later[0] if later else None
        )

    async def SubscribeTradingStatus(
        self, request: pb.SubscribeTradingStatusRequest, call: Call
    ) -> AsyncIterator[pb.SubscribeTradingStatusResponse]:
        """A snapshot, then what changed."""
        core = self._core
        subscription = core.feeds.trading_status.subscribe(self._followed(request.symbols))

        async def read() -> StatusUpdate | None:
            return await anext(subscription, NO_UPDATE)

        try:
            while True:
                got = await next_or_idle(read, lambda: core.last_seq, self._heartbeat_s)
                if got is None:
                    raise call.end_of_stream()
                if isinstance(got, Idle):
                    yield pb.SubscribeTradingStatusResponse(
                        header=response_header(core), seq=got.seq, heartbeat=True
                    )
                    continue
                # Every batch so far is in `got`, or came before.
                async for message in self._messages(got, core.last_seq):
                    yield message
                await core.feeds.cadence.sent(1)
        finally:
            subscription.close()

    def _followed(self, symbols: Sequence[str]) -> Iterable[int]:
        if len(symbols) > LISTED_MAX:
            raise invalid("symbols", f"{len(symbols)} names, at most {LISTED_MAX} are allowed")
        directory = self._core.directory
        found = [named_instrument(directory, symbol, "symbols").instrument_id for symbol in symbols]
        return found or [EVERY]

    async def _messages(
        self, update: StatusUpdate, seq: int
    ) -> AsyncIterator[pb.SubscribeTradingStatusResponse]:
        directory = self._core.directory
        for start in range(0, max(len(update.states), 1), STATUSES_A_MESSAGE):
            end = start + STATUSES_A_MESSAGE
            states = update.states[start:end]
            message = pb.SubscribeTradingStatusResponse(
                header=response_header(self._core),
                seq=seq,
                snapshot=update.snapshot,
                conflated=update.conflated,
                statuses=await self._core.feeds.read_scheduler.read(
                    status_message(state, directory) for state in states
                ),
                continues=end < len(update.states),
            )
            if not message.continues:
                message.notices.extend(notice_message(row, directory) for row in update.notices)
            yield message


def status_message(state: TradingState, directory: Directory) -> pb.TradingStatus:
    """A trading state as the API shows it."""
    status = pb.TradingStatus(
        symbol=directory.symbol(state.instrument_id),
        seq=state.seq,
        transact_time=_time(state.ts_ns),
        phase=api_enum(state.phase),
        indicative_px=state.price,
        indicative_volume=str(state.volume),
        imbalance_side=api_enum(state.imbalance_side),
        imbalance_qty=str(state.imbalance_qty),
        extended=state.is_extended,
        halted_for_the_day=state.is_barred,
        limit_down_px=state.limit_down,
        limit_up_px=state.limit_up,
        ipo=state.is_ipo,
    )
    if state.reopen_ts_ns:
        status.reopen_time.CopyFrom(_time(state.reopen_ts_ns))
    if state.limit_pause_ts_ns:
        status.limit_pause_time.CopyFrom(_time(state.limit_pause_ts_ns))
    return status


def notice_message(notice: MarketNotice, directory: Directory) -> pb.TradingNotice:
    """A public event as the API shows it."""
    message = pb.TradingNotice(
        seq=notice.seq,
        transact_time=_time(notice.ts_ns),
        symbol=directory.symbol(notice.event.instrument_id),
    )
    _tell(message, notice.event)
    return message


def _tell(message: pb.TradingNotice, event: PublicEvent) -> None:
    match event:
        case PhaseChanged():
            message.phase.phase = api_enum(event.phase)
            message.phase.previous = api_enum(event.previous)
            message.phase.reason = event.reason
        case Uncrossed():
            message.uncross.price = event.price
            message.uncross.volume = str(event.volume)
            message.uncross.imbalance_side = api_enum(event.imbalance_side)
            message.uncross.imbalance_qty = str(event.imbalance_qty)
        case AuctionExtended():
            message.extension.price = event.price
            message.extension.end_time.CopyFrom(_time(event.until_ts_ns))
        case VolatilityInterrupted():
            message.volatility.price = event.price
            message.volatility.reference_price = event.reference_price
            message.volatility.end_time.CopyFrom(_time(event.until_ts_ns))
        case BreakerTripped():
            message.breaker.level = event.level
            message.breaker.market_wide = event.scope == BreakerScope.MARKET
            message.breaker.price = event.price
            message.breaker.reference_price = event.reference_price
            if event.reopen_ts_ns:
                message.breaker.reopen_time.CopyFrom(_time(event.reopen_ts_ns))
        case ClosingPrice():
            message.closing_price.price = event.price
        case InstrumentSplit():
            message.split.num, message.split.den = event.num, event.den
            message.split.reference_price = event.reference_price
        case TradeBusted():
            message.trade_change.trade_id, message.trade_change.busted = event.trade_id, True
        case TradeCorrected():
            message.trade_change.trade_id = event.trade_id
            message.trade_change.price, message.trade_change.qty = event.price, event.qty


def _number(state: TradingState) -> int:
    return state.instrument_id


def _time(ts_ns: int) -> Timestamp:
    seconds, nanos = divmod(ts_ns, NS_PER_S)
    return Timestamp(seconds=seconds, nanos=nanos)
