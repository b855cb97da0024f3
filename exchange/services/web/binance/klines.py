"""Klines and their stream. On a strict venue an interval without trades has a flat kline."""

from __future__ import annotations

import time
from collections.abc import Iterable
from itertools import groupby

from exchange.api.v1.market_product_service_pb2 import CANDLE_BASIS_UNSPECIFIED, Candle, CandleBasis
from exchange.client import AsyncClient, ClientError
from exchange.errors import invalid
from exchange.feeds.market.candles import Bar, merged
from exchange.model.units import NS_PER_MS, TIMESTAMP_MAX_NS
from exchange.services.web.binance.endpoints import BinanceCall, Json, end_ns, endpoint, start_ns
from exchange.services.web.binance.intervals import Interval
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import PublicPeriod
from exchange.services.web.binance.shapes import Updates, event
from exchange.services.web.decoding import Name
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.streaming.upstream import within

PAGE = 5000
PARTS_MAX = 50_000
FUTURES_ROWS_MAX = 1500
GRACE_MS = 500
CLOSED_AT_ONCE_MAX = 1000


class Klines(PublicPeriod, frozen=True):
    """Parameters of Binance's request for klines (candles)."""

    interval: Name
    time_zone: Name | int = "0"


def _bar(row: Candle) -> Bar:
    sums = (row.volume, row.notional, row.buy_volume, row.buy_notional)
    return Bar(
        *(row.start_ns, row.open, row.high, row.low, row.close),
        *(row.first_trade_id, row.last_trade_id, row.trade_count),
        *(int(text or 0) for text in sums),
    )


def _flat(start: int, price: int) -> Bar:
    return Bar(start, price, price, price, price)


async def parts_between(
    client: AsyncClient,
    pair: Pair,
    interval: Interval,
    start: int,
    end: int,
    *,
    basis: CandleBasis = CANDLE_BASIS_UNSPECIFIED,
    adjusted: bool = False,
) -> list[Bar]:
    """The candles of the market data service in a half-open range."""
    bars: list[Bar] = []
    start = max(start, 1)  # 0 would mean the newest
    while start < end:
        rows = await client.candles(
            pair.symbol,
            interval.part,
            start_ns=start,
            end_ns=end,
            limit=PAGE,
            basis=basis,
            adjusted=adjusted,
        )
        bars += map(_bar, rows[bool(bars) :])  # a page begins with the last row of the one before
        if len(bars) > PARTS_MAX:
            raise invalid("limit", f"these klines span over {PARTS_MAX} candles; ask for fewer")
        if len(rows) < PAGE:
            break
        start = rows[-1].start_ns
    return bars


@endpoint("GET klines", "klines")
@endpoint("GET uiKlines", "uiKlines")
async def klines(
    call: BinanceCall, params: Klines, basis: CandleBasis = CANDLE_BASIS_UNSPECIFIED
) -> list[list[object]]:
    """Klines that open within the period."""
    pair, client = await call.pairs.get(params.symbol), call.ctx.reader
    limit = params.row_count(call, FUTURES_ROWS_MAX)
    interval = Interval.of(params.interval, str(params.time_zone))
    end = TIMESTAMP_MAX_NS if params.end_time is None else end_ns(params.end_time)
    first = None
    if params.start_time is not None:
        first = interval.number(start_ns(params.start_time) - 1) + 1
    start = 0 if first is None else max(interval.start_ns(first), 1)
    if start >= end:
        return []
    if interval.is_one_part and not call.style.is_strict:
        rows = await client.candles(
            pair.symbol, interval.part, start_ns=start, end_ns=end, limit=limit, basis=basis
        )
        bars = list(map(_bar, rows))
    else:
        last = interval.number(min(end - 1, time.time_ns()))
        bars = await every_interval(client, pair, interval, (first, last), limit, basis=basis)
    return [_row(pair, interval, bar) for bar in bars if bar.trade_count or call.style.is_strict]


async def every_interval(
    client: AsyncClient,
    pair: Pair,
    interval: Interval,
    span: tuple[int | None, int],
    limit: int,
    *,
    basis: CandleBasis,
) -> list[Bar]:
    """The first klines of a span of interval numbers, or else its last; none before any trade."""
    first, last = span
    first = max(last - limit + 1, interval.number(0)) if first is None else first
    if first > last:
        return []
    start, end = interval.start_ns(first), interval.start_ns(last + 1)
    price = await _close_before(client, pair, interval, start, basis)
    if not price:
        rows = await client.candles(
            pair.symbol, interval.part, start_ns=max(start, 1), end_ns=end, limit=1, basis=basis
        )
        if not rows:
            return []
        first = interval.number(rows[0].start_ns)
    last = min(last, first + limit - 1)
    start, end = interval.start_ns(first), interval.start_ns(last + 1)
    parts = await parts_between(client, pair, interval, start, end, basis=basis)
    traded = {n: list(own) for n, own in groupby(parts, lambda bar: interval.number(bar.start_ns))}
    bars = []
    for number in range(first, last + 1):
        start = interval.start_ns(number)
        bars.append(merged(start, traded[number]) if number in traded else _flat(start, price))
        price = bars[-1].close
    return bars


async def _close_before(
    client: AsyncClient, pair: Pair, interval: Interval, end: int, basis: CandleBasis
) -> int:
    """0 if no earlier candle is kept. Those of seconds are pruned, and the gap is no quiet time."""
    if end <= 0:
        return 0
    try:
        rows = await client.candles(pair.symbol, interval.part, end_ns=end, limit=1, basis=basis)
    except ClientError as error:
        if error.field != "end_ns":
            raise
        return 0
    return rows[0].close if rows else 0


def _row(pair: Pair, interval: Interval, bar: Bar) -> list[object]:
    end = interval.start_ns(interval.number(bar.start_ns) + 1)
    return [
        pair.style.time(bar.start_ns),
        *map(pair.price, (bar.open, bar.high, bar.low, bar.close)),
        pair.quantity(bar.volume),
        pair.style.time(end - 1),
        pair.notional(bar.notional, bar.volume),
        bar.trade_count,
        pair.quantity(bar.buy_volume),
        pair.notional(bar.buy_notional, bar.buy_volume),
        "0",
    ]


class KlineEvents:
    """Turns the candles of a stream into kline events, without I/O."""

    def __init__(self, pair: Pair, interval: Interval, now_ns: int) -> None:
        self._pair, self._interval = pair, interval
        self._open = interval.number(now_ns)
        self._traded = -1
        self._parts: dict[int, Bar] = {}

    def begin(self, parts: Iterable[Bar]) -> list[Json]:
        """The first events, given the candles of the last interval that had a trade."""
        events = self.take(parts)
        if self._pair.style.is_strict and self._traded < self._open:
            return self._events(self._open)  # the present flat kline, not an old one
        return events

    def take(self, parts: Iterable[Bar]) -> list[Json]:
        """The events of changed candles. One that comes late repeats its closed kline."""
        events: list[Json] = []
        for number, own in groupby(parts, lambda bar: self._interval.number(bar.start_ns)):
            changed = {bar.start_ns: bar for bar in own if bar.trade_count}
            if changed and number >= self._traded:
                events += self._close_before(number)
                self._parts = (self._parts if number == self._traded else {}) | changed
                self._traded = number
                events += self._events(number)
        return events

    def advance(self, now_ns: int) -> list[Json]:
        """The events of intervals that have ended."""
        closed = self._close_before(self._interval.number(now_ns))
        return closed and closed + self._events(self._open)

    def _close_before(self, number: int) -> list[Json]:
        ended = range(self._open, number)[-CLOSED_AT_ONCE_MAX:]
        self._open = max(self._open, number)
        return [each for one in ended for each in self._events(one)]

    def _events(self, number: int) -> list[Json]:
        pair, start = self._pair, self._interval.start_ns(number)
        if number == self._traded:
            bar = merged(start, sorted(self._parts.values()))
        elif self._parts and pair.style.is_strict:
            bar = _flat(start, max(self._parts.values()).close)
        else:
            return []
        kline = dict(zip("tohlcvTqnVQB", _row(pair, self._interval, bar), strict=True))
        kline |= {"s": pair.name, "i": self._interval.name, "x": number < self._open}
        kline |= {"f": bar.first_trade_id or -1, "L": bar.last_trade_id or -1}
        return [event("kline", pair) | {"k": kline}]


async def updates(pair: Pair, interval: Interval, topic: Topic) -> Updates:
    """Each change of the current kline, and a final event when its interval is over."""
    grace_ns = GRACE_MS * NS_PER_MS
    async with topic.client.watch_candles(pair.symbol, interval.part) as stream:
        parts = list(map(_bar, await stream.next_batch()))
        if parts and not interval.is_one_part:
            newest = parts[0].start_ns
            start = interval.start_ns(interval.number(newest))
            parts[:0] = await parts_between(topic.client, pair, interval, start, newest)
        state = KlineEvents(pair, interval, time.time_ns() - grace_ns)
        yield TopicUpdate(state.begin(parts))
        while True:
            events = state.take(map(_bar, await within(stream, GRACE_MS / 1000)))
            if events := events + state.advance(time.time_ns() - grace_ns):
                yield TopicUpdate(events)
