"""Market streams such as `btcusd@trade`."""

from __future__ import annotations

import re
from functools import partial

from exchange.api.v1 import common_pb2
from exchange.api.v1.market_product_service_pb2 import Quote
from exchange.errors import invalid
from exchange.services.web.binance import depth, klines, shapes
from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.intervals import Interval
from exchange.services.web.binance.pairs import Pair, Pairs
from exchange.services.web.binance.shapes import Updates, event
from exchange.services.web.binance.tickers import day_fields
from exchange.services.web.streaming.topic import Topic, TopicSource, TopicUpdate
from exchange.services.web.streaming.upstream import batches, book_updates, paced

TICKER_S = 1.0
NAME = re.compile(
    r"(.+?)@(depth(?:5|10|20)?|trade|aggTrade|ticker|miniTicker|bookTicker|kline_\w+)"
    r"(?:@(?:0|100|250|500|1000)ms|@([-+ ]\d\d:\d\d))?"
)
QUOTE = "s=symbol b=bidPrice B=bidQty a=askPrice A=askQty"
MINI_TICKER = "s=symbol c=lastPrice o=openPrice h=highPrice l=lowPrice v=volume q=quoteVolume"
TICKER = (
    f"{MINI_TICKER} {QUOTE} p=priceChange P=priceChangePercent w=weightedAvgPrice "
    "x=prevClosePrice Q=lastQty O=openTime C=closeTime F=firstId L=lastId n=count"
)
TICKERS = {"ticker": ("24hrTicker", TICKER), "miniTicker": ("24hrMiniTicker", MINI_TICKER)}


def topic_name(pairs: Pairs, name: str) -> str:
    """Each style has topics of its own, since a topic is encoded once for all its readers."""
    return "/".join([name, *(f"{part:d}" for part in pairs.style)])


def new_events(update: TopicUpdate, before: TopicUpdate | None) -> list[object]:
    """Render a stream of events, in which a new subscriber gets nothing at first."""
    return update.data if before else []


def _current(update: TopicUpdate, before: TopicUpdate | None) -> list[object]:
    """Render a stream of states, in which a new subscriber gets the last one."""
    return list(update.data if before else update.data[-1:])


async def market_source(pairs: Pairs, stream: str) -> TopicSource:
    """The source of a stream name."""
    if found := re.fullmatch(r"!(ticker|miniTicker)@arr", stream):
        return TopicSource(
            topic_name(pairs, stream),
            partial(_tickers, pairs, (), found[1]),
            lambda update, _: [update.data],
            conflate=True,
        )
    found = NAME.fullmatch(stream)
    if not found:
        kinds = "depth, depth20, trade, aggTrade, ticker, miniTicker, bookTicker, kline_1m"
        raise invalid("stream", f"{stream[:60]!r} is not SYMBOL@KIND with a kind of {kinds}")
    pair, kind, zone = await pairs.get(found[1]), found[2], found[3] or "0"
    source = partial(TopicSource, topic_name(pairs, f"{pair.symbol}@{kind}@{zone}"))
    if kind == "depth":
        return source(partial(depth.diffs, pairs, pair.symbol), new_events, conflate=False)
    if kind.startswith("depth"):
        levels = int(kind.removeprefix("depth"))
        render = partial(_top_levels, pair)
        return source(partial(book_updates, pairs, pair.symbol, levels), render, conflate=True)
    if kind in TICKERS:
        return source(partial(_tickers, pairs, (pair.symbol,), kind), _current, conflate=True)
    if kind == "bookTicker":
        return source(partial(_quotes, pair), _current, conflate=True)
    if kind.startswith("kline_"):
        interval = Interval.of(kind.removeprefix("kline_"), zone)
        return source(partial(klines.updates, pair, interval), _current, conflate=False)
    return source(partial(_trades, pairs, pair, kind), new_events, conflate=False)


def _top_levels(pair: Pair, update: TopicUpdate, before: TopicUpdate | None) -> list[object]:
    if pair.style.is_futures:
        ids = depth.futures_ids(pair, (before or update).seq, update.seq)
        sides = {"b": update.snapshot.bids, "a": update.snapshot.asks}
        return [event("depthUpdate", pair) | ids | sides]
    return [
        {"lastUpdateId": update.seq, "bids": update.snapshot.bids, "asks": update.snapshot.asks}
    ]


async def _trades(pairs: Pairs, pair: Pair, kind: str, topic: Topic) -> Updates:
    is_moved = await pairs.moves(pair.symbol, fresh=False) != topic.moves
    start = 0 if is_moved else topic.next_seq  # a position holds on one shard only
    async with topic.client.trades(pair.symbol, start, follow_moves=True) as stream:
        async for rows in batches(stream):
            topic.moves = await pairs.moves(pair.symbol, fresh=False)
            shown = (row for row in rows if shapes.is_public(pair, row))
            new = (row for row in shown if row.exec_type == common_pb2.EXEC_TYPE_TRADE)
            if kind == "trade":
                single = (shapes.trade_fields(pair, [row]) for row in new)
                trades = [shapes.abbreviated(row, "t=a p=p q=q T=T m=m M=M") for row in single]
            else:
                trades = [shapes.trade_fields(pair, group) for group in shapes.aggregates(new)]
            yield TopicUpdate([event(kind, pair) | row for row in trades], stream.next_seq - 1)


async def _quotes(pair: Pair, topic: Topic) -> Updates:
    async with topic.client.watch_quotes(pair.symbol) as stream:
        async for *_, quote in paced(stream):
            yield TopicUpdate([quote_event(pair, quote)])


def quote_event(pair: Pair, quote: Quote) -> Json:
    """The best bid and offer, as a `bookTicker` stream has them."""
    fields = shapes.abbreviated(shapes.quote_fields(pair, quote), QUOTE)
    if pair.style.is_futures:
        fields |= event("bookTicker", pair) | {"T": pair.style.now()}
    return {"u": quote.seq} | fields


async def _tickers(pairs: Pairs, symbols: tuple[str, ...], kind: str, topic: Topic) -> Updates:
    name, letters = TICKERS[kind]
    known: dict[str, Json] = {}
    async with topic.client.watch_statistics(*symbols) as stream:
        async for rows in paced(stream, TICKER_S):
            for row in rows:
                if pair := await (pairs.get(row.symbol) if symbols else pairs.served(row.symbol)):
                    fields = shapes.abbreviated(day_fields(pair, row), letters)
                    known[row.symbol] = event(name, pair) | fields
            if not symbols:
                listed = {pair.symbol for pair in pairs.last_listed()}
                known = {symbol: row for symbol, row in known.items() if symbol in listed}
            yield TopicUpdate(list(known.values()))
