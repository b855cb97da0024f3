"""MarketProductService: the reads and streams, shared by the live service and by replay."""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import aclosing
from decimal import Decimal
from itertools import islice, takewhile
from typing import Any

import msgspec

from exchange.api.v1 import market_product_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.feeds.market.candles import DAY, MINUTE, Bar, period_of
from exchange.feeds.market.order_queues import unpack_changes
from exchange.model.enums import InstrumentStatus
from exchange.model.market.instrument import Account, Instrument
from exchange.model.notation.decimals import field_units
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.rpc.access.principal import readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.translate.field_checks import LISTED_MAX, at_most
from exchange.rpc.translate.named import named_instrument
from exchange.schedule.moments import show_moment
from exchange.services.marketdata import messages
from exchange.services.marketdata.broadcast import NOTHING_SEEN
from exchange.services.marketdata.products import ORDER_UPDATES_KEPT, MarketProducts
from exchange.services.marketdata.quality import QualityConfig, measure
from exchange.services.marketdata.tape import series

DESCRIPTOR = pb.DESCRIPTOR.services_by_name["MarketProductService"]
CANDLES, CANDLES_MAX = 500, 5000
CURVE_DAYS, CURVE_DAYS_MAX = 20, 90
ROWS_PER_MESSAGE = 2000

Stream = AsyncIterator[bytes]


class ProductServicer:
    """The gRPC servicer for quotes, statistics, candles and indices, live or in a replay.

    It answers from a folded market, at the time that `now_ns` gives.
    """

    def __init__(
        self, market: MarketProducts, quality: QualityConfig, now_ns: Callable[[], int]
    ) -> None:
        self._market, self._quality, self._now_ns = market, quality, now_ns
        self._stream, self._read = market.broadcast.stream, market.read_scheduler.read

    async def catch_up(self) -> None:
        """Wait for the newest events; a replay has none to wait for."""

    async def _named(self, symbols: Sequence[str]) -> list[Instrument]:
        directory = self._market.directory
        at_most(len(symbols), LISTED_MAX, "symbols")
        if not all(map(directory.instrument_by_symbol, symbols)):
            await self.catch_up()
        found = {named_instrument(directory, symbol) for symbol in symbols}
        return sorted(found, key=lambda one: one.instrument_id) or list(
            filter(_is_here, directory.instruments())
        )

    async def _number(self, symbol: str) -> int:
        return (await self._named([symbol]))[0].instrument_id

    def _changed(self, numbers: Sequence[int], field: str, seen: int) -> list[list[Instrument]]:
        tickers, find = self._market.tickers, self._market.directory.instrument
        changed = (n for n in numbers or sorted(tickers) if getattr(tickers[n], field) > seen)
        return _parts([one for one in map(find, changed) if one and _is_here(one)])

    def _followed(self, symbols: Sequence[str]) -> list[int]:
        at_most(len(symbols), LISTED_MAX, "symbols")
        return sorted({named_instrument(self._market.directory, s).instrument_id for s in symbols})

    async def GetQuotes(self, request: pb.GetQuotesRequest, call: Call) -> pb.GetQuotesResponse:
        """Level 1."""
        quotes = [messages.quote(self._market, one) for one in await self._named(request.symbols)]
        return pb.GetQuotesResponse(seq=self._market.seq, quotes=quotes)

    def SubscribeQuotes(self, request: pb.SubscribeQuotesRequest, call: Call) -> Stream:
        """Quotes that changed."""
        numbers, response = self._followed(request.symbols), pb.SubscribeQuotesResponse

        def changes(seen: int) -> Iterator[Any]:
            for part in self._changed(numbers, "seq", seen):
                yield response(quotes=[messages.quote(self._market, one) for one in part])

        return self._stream(response, "quotes", numbers, changes)

    async def GetStatistics(
        self, request: pb.GetStatisticsRequest, call: Call
    ) -> pb.GetStatisticsResponse:
        """Daily and rolling statistics."""
        since = self._now_ns() - _period(request.window or "24h", "window", 7 * DAY)
        named = await self._named(request.symbols)
        found = await self._read(messages.statistics(self._market, one, since) for one in named)
        return pb.GetStatisticsResponse(seq=self._market.seq, statistics=found)

    def SubscribeStatistics(self, request: pb.SubscribeStatisticsRequest, call: Call) -> Stream:
        """Statistics of instruments that traded."""
        numbers, response = self._followed(request.symbols), pb.SubscribeStatisticsResponse

        def changes(seen: int) -> Iterator[Any]:
            market, since = self._market, self._now_ns() - DAY
            for part in self._changed(numbers, "statistics_seq", seen):
                yield response(statistics=[messages.statistics(market, one, since) for one in part])

        return self._stream(response, "trades", numbers, changes, variant=self._now_ns() // MINUTE)

    async def GetCandles(self, request: pb.GetCandlesRequest, call: Call) -> pb.GetCandlesResponse:
        """Candles of a range, or the newest ones."""
        market, number = self._market, await self._number(request.symbol)
        interval = _period(request.interval or "1m", "interval")
        if request.basis not in pb.CandleBasis.values():
            raise invalid("basis", f"{request.basis} is not a CandleBasis")
        if request.basis and interval % MINUTE:
            raise invalid("interval", f"{request.interval!r}: a mark or index needs whole minutes")
        number = series(number, request.basis)
        limit = at_most(request.limit, CANDLES_MAX, "limit") or CANDLES
        start, end = request.start_ns, request.end_ns or TIMESTAMP_MAX_NS
        is_pruned = interval % MINUTE and end <= market.state.pruned_ns
        if start >= end or is_pruned:
            oldest = next(market.tape.candles(number, interval, 0, TIMESTAMP_MAX_NS), None)
            span = f"from {show_moment(oldest.start_ns)} until now" if oldest else "none"
            why = "was pruned; use whole minutes" if is_pruned else "must end after it starts"
            raise invalid("end_ns", f"the range {why}; available: {span}")
        bars = market.tape.candles(
            number, interval, start, end, backwards=not start, adjust=request.adjusted
        )
        found = await self._read(map(messages.candle, islice(bars, limit)))
        return pb.GetCandlesResponse(seq=market.seq, candles=found if start else found[::-1])

    async def GetOpenInterest(
        self, request: pb.GetOpenInterestRequest, call: Call
    ) -> pb.GetOpenInterestResponse:
        """The samples of some times."""
        market, number, now = self._market, await self._number(request.symbol), self._now_ns()
        at_most(len(request.times_ns), LISTED_MAX, "times_ns")
        found = await self._read(
            market.tape.open_interest(number, at) if at <= now else "" for at in request.times_ns
        )
        return pb.GetOpenInterestResponse(seq=market.seq, open_interest=found)

    def SubscribeCandles(self, request: pb.SubscribeCandlesRequest, call: Call) -> Stream:
        """Candles that changed."""
        market, [number] = self._market, self._followed([request.symbol])
        tape, interval = market.tape, _period(request.interval or "1m", "interval")

        def changes(seen: int) -> Iterator[Any]:
            bars: list[Bar] = []
            if seen == NOTHING_SEEN:
                bars += islice(
                    tape.candles(number, interval, 0, TIMESTAMP_MAX_NS, backwards=True), 1
                )
            elif first := tape.prints(number, seen, 1):
                bars += tape.candles(number, interval, first[0].ts_ns, TIMESTAMP_MAX_NS)
                amended = takewhile(lambda one: one.seq > seen, reversed(market.amendments))
                starts = {
                    a.ts_ns - a.ts_ns % interval for a in amended if a.instrument_id == number
                }
                bars += (next(tape.candles(number, interval, at, at + 1), Bar(at)) for at in starts)
            for part in _parts(sorted(set(bars))):
                yield pb.SubscribeCandlesResponse(candles=map(messages.candle, part))

        return self._stream(
            pb.SubscribeCandlesResponse, "trades", [number], changes, variant=interval
        )

    async def GetVolumeCurve(
        self, request: pb.GetVolumeCurveRequest, call: Call
    ) -> pb.GetVolumeCurveResponse:
        """Volume by time of day."""
        number = await self._number(request.symbol)
        interval = _period(request.interval or "5m", "interval")
        if interval % MINUTE or DAY % interval:
            raise invalid(
                "interval", f"{request.interval!r} must be whole minutes that divide a day"
            )
        start = self._now_ns() - (at_most(request.days, CURVE_DAYS_MAX, "days") or CURVE_DAYS) * DAY
        volumes = [0] * (DAY // interval)
        bars = self._market.tape.candles(number, interval, start, TIMESTAMP_MAX_NS, adjust=True)
        async for page in self._market.read_scheduler.pages(bars):
            for bar in page:
                volumes[bar.start_ns % DAY // interval] += bar.volume
        return pb.GetVolumeCurveResponse(seq=self._market.seq, volumes=map(str, volumes))

    async def GetBookOrders(
        self, request: pb.GetBookOrdersRequest, call: Call
    ) -> pb.GetBookOrdersResponse:
        """Level 3."""
        return messages.book_orders(self._market, await self._number(request.symbol), request.depth)

    async def SubscribeBookOrders(
        self, request: pb.SubscribeBookOrdersRequest, call: Call
    ) -> Stream:
        """The level 3 book, then its changes."""
        market, number = self._market, await self._number(request.symbol)
        queues, response = messages.queues_of(market), pb.SubscribeBookOrdersResponse
        recent = market.order_updates.setdefault(number, deque(maxlen=ORDER_UPDATES_KEPT))

        def changes(seen: int) -> Iterator[Any]:
            rows = list(takewhile(lambda change: change.seq > seen, reversed(recent)))[::-1]
            parts = _parts(rows)
            if restart := seen == NOTHING_SEEN or len(rows) == recent.maxlen:
                parts = _parts(list(unpack_changes(queues.displayed(number)))) or [[]]
            for part in parts:
                yield response(
                    snapshot=restart and part is parts[0],
                    continues=part is not parts[-1],
                    updates=map(messages.order_update, part),
                )

        try:
            async with aclosing(self._stream(response, "orders", [number], changes)) as stream:
                async for message in stream:
                    yield message
        finally:
            if not market.broadcast.is_followed("orders", number):
                del market.order_updates[number]

    async def GetQueuePosition(
        self, request: pb.GetQueuePositionRequest, call: Call
    ) -> pb.GetQueuePositionResponse:
        """The place of the caller's own order."""
        await self.catch_up()
        market, caller = self._market, call.principal
        member_id = readable_member_id(caller, "", market.directory)
        found = messages.queues_of(market).position(request.order_id)
        seq = market.seq
        owner = await self._account(found.account_id) if found else None
        account = caller.account or request.account
        is_own = owner and member_id in (0, owner.member_id) and account in ("", owner.name)
        if found is None or not is_own:
            raise ClientFault("NOT_FOUND", f"you have no displayed order {request.order_id}")
        order = pb.BookOrder()
        order.reference, order.price, order.qty, order.position, order.qty_ahead = found[2:]
        symbol = market.directory.symbol(found.instrument_id)
        return pb.GetQueuePositionResponse(seq=seq, symbol=symbol, order=order)

    async def _account(self, account_id: int) -> Account | None:
        return self._market.directory.account(account_id)

    async def GetIndices(self, request: pb.GetIndicesRequest, call: Call) -> pb.GetIndicesResponse:
        market = self._market
        found = [messages.index(market, *one) for one in sorted(market.state.indices.items())]
        return pb.GetIndicesResponse(seq=market.seq, indices=found)

    def SubscribeIndices(self, request: pb.SubscribeIndicesRequest, call: Call) -> Stream:
        """Indices whose constituents traded."""
        market = self._market

        def changes(seen: int) -> Iterator[Any]:
            if found := [
                messages.index(market, name, index, brief=True)
                for name, index in sorted(market.state.indices.items())
                if any(market.tickers[number].statistics_seq > seen for number in index.shares)
            ]:
                yield pb.SubscribeIndicesResponse(indices=found)

        return self._stream(pb.SubscribeIndicesResponse, "trades", [], changes)

    async def DefineIndex(
        self, request: pb.DefineIndexRequest, call: Call
    ) -> pb.DefineIndexResponse:
        """Only the live service takes changes."""
        raise ClientFault("FAILED_PRECONDITION", "a replay is read-only")

    async def DeleteIndex(
        self, request: pb.DeleteIndexRequest, call: Call
    ) -> pb.DeleteIndexResponse:
        """Only the live service takes changes."""
        raise ClientFault("FAILED_PRECONDITION", "a replay is read-only")

    async def GetMarketQuality(
        self, request: pb.GetMarketQualityRequest, call: Call
    ) -> pb.GetMarketQualityResponse:
        """Liquidity measures."""
        window = request.window or self._quality.window
        _period(window, "window")
        config, now = msgspec.structs.replace(self._quality, window=window), self._now_ns()
        qty = positive_decimal(request.impact_qty, "impact_qty") if request.impact_qty else None
        named = await self._named(request.symbols)
        found = await self._read(measure(self._market, one, config, now, qty) for one in named)
        return pb.GetMarketQualityResponse(seq=self._market.seq, instruments=found)


def _is_here(instrument: Instrument) -> bool:
    return instrument.status != InstrumentStatus.MOVED


def positive_decimal(text: str, field: str) -> Decimal:
    """The value of a decimal field."""
    if field_units(text, 18, field, 10**36 - 1) <= 0:
        raise invalid(field, f"{text!r} must be a positive decimal such as 100 or 0.5")
    return Decimal(text)


def _period(text: str, field: str, most_ns: int = DAY) -> int:
    try:
        return period_of(text, most_ns)
    except ValueError as error:
        raise invalid(field, str(error)) from error


def _parts(rows: list[Any]) -> list[list[Any]]:
    return [rows[at : at + ROWS_PER_MESSAGE] for at in range(0, len(rows), ROWS_PER_MESSAGE)]
