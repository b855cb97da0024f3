"""Public channels."""

from __future__ import annotations

from functools import partial

from exchange.errors import invalid
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Id, Name, Params
from exchange.services.web.gateway import Call
from exchange.services.web.market import public_views as views
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.streaming.upstream import CADENCE_S, batches, book_updates, paced
from exchange.services.web.websocket import Updates, channel

DEPTHS = (10, 50, 200, 1000)
RECENT_TRADES = 50
RECENT_CANDLES = 500
TICKER_S = 0.25


class OneSymbol(Params, frozen=True):
    """Parameters of a WebSocket channel about one instrument."""

    symbol: Name


class AnySymbol(Params, frozen=True):
    """Parameters of a WebSocket channel about one instrument, or all of them."""

    symbol: Name = ""


class BookParams(OneSymbol, frozen=True):
    """Parameters of the order book WebSocket channel: the symbol and levels per side."""

    depth: int = 50


class TradeParams(OneSymbol, frozen=True):
    """Parameters of the trades WebSocket channel: the symbol and where to resume.

    With `follow_moves` it goes on with another shard's sequence numbers.
    """

    from_seq: Id | None = None
    follow_moves: bool = False


class CandleParams(OneSymbol, frozen=True):
    """Parameters of the candles WebSocket channel: the symbol and the length of a candle."""

    interval: Name = "1m"


@channel("book", Permission.PUBLIC)
def book(call: Call, params: BookParams, topic: Topic) -> Updates:
    """The displayed book, then changed levels."""
    if params.depth not in DEPTHS:
        raise invalid("depth", f"{params.depth} is not one of {', '.join(map(str, DEPTHS))}")
    return book_updates(call.markets, params.symbol, params.depth, topic)


@channel("trades", Permission.PUBLIC, conflate=False)
async def trades(call: Call, params: TradeParams, topic: Topic) -> Updates:
    """Recent trades, unless resuming, then every trade, bust and correction; oldest first."""
    symbol, start = params.symbol, topic.next_seq or params.from_seq or 0
    recent = topic.last.snapshot if topic.last else []
    async with topic.client.trades(symbol, start, follow_moves=params.follow_moves) as stream:
        async for rows in batches(stream):
            market = await call.markets.get(symbol)
            if not topic.last and not params.from_seq:
                listed = await topic.client.list_trades(symbol, limit=RECENT_TRADES)
                recent = [
                    views.trade_view(market, row)
                    for row in reversed(listed)
                    if row.seq < stream.next_seq
                ]
            new = [views.trade_view(market, row) for row in rows]
            recent = (recent + new)[-RECENT_TRADES:]
            yield TopicUpdate(new, stream.next_seq - 1, recent)


@channel("quotes", Permission.PUBLIC)
async def quotes(call: Call, params: OneSymbol, topic: Topic) -> Updates:
    """The best bid and offer."""
    async with topic.client.watch_quotes(params.symbol) as stream:
        async for rows in paced(stream):
            yield TopicUpdate(views.quote_view(await call.markets.get(params.symbol), rows[-1]))


@channel("candles", Permission.PUBLIC)
def candles(call: Call, params: CandleParams, topic: Topic) -> Updates:
    """Recent candles, then the current one. A bust of an earlier one gives a new snapshot."""
    return _candles(call, params, topic, adjusted=False)


@channel("chart", Permission.PUBLIC)
def chart(call: Call, params: CandleParams, topic: Topic) -> Updates:
    """Candles adjusted for corporate actions. The first trade after one gives a new snapshot."""
    return _candles(call, params, topic, adjusted=True)


async def _candles(call: Call, params: CandleParams, topic: Topic, *, adjusted: bool) -> Updates:
    symbol, interval = params.symbol, params.interval
    read = partial(topic.client.candles, symbol, interval, limit=RECENT_CANDLES, adjusted=adjusted)
    known: dict[int, views.Candle] = {}
    async with topic.client.watch_candles(symbol, interval) as stream:
        async for rows in paced(stream, TICKER_S if adjusted else CADENCE_S):
            market = await call.markets.get(symbol)
            changed = {row.start_ns: row for row in rows}
            reset = (
                not known or min(changed) < max(known) or not all(row.trade_count for row in rows)
            )
            if adjusted and not reset:  # the stream has the prices as traded
                last, newest = max(known), max(changed)
                changed = {x.start_ns: x for x in await read(start_ns=last) if x.start_ns <= newest}
                reset = last not in changed or market.price(changed[last].open) != known[last].open
            if reset:
                known, changed = {}, {row.start_ns: row for row in await read()}
            new = {start: views.candle_view(market, changed[start]) for start in sorted(changed)}
            known = dict(list((known | new).items())[-RECENT_CANDLES:])
            yield TopicUpdate(list(new.values()), snapshot=list(known.values()), reset=reset)


@channel("tickers", Permission.PUBLIC)
async def tickers(call: Call, params: AnySymbol, topic: Topic) -> Updates:
    """Statistics over 24 hours."""
    known: dict[str, views.Ticker] = {}
    async with topic.client.watch_statistics(*filter(None, [params.symbol])) as stream:
        async for rows in paced(stream, TICKER_S):
            new = {
                row.symbol: views.ticker_view(await call.markets.get(row.symbol), row)
                for row in rows
            }
            known |= new
            yield TopicUpdate(list(new.values()), snapshot=list(known.values()))


@channel("status", Permission.PUBLIC)
async def status(call: Call, params: AnySymbol, topic: Topic) -> Updates:
    """Phases, auctions and halts."""
    known: dict[str, views.Status] = {}
    async with topic.client.watch_trading_status(*filter(None, [params.symbol])) as stream:
        async for messages in paced(stream):
            rows = (row for message in messages for row in message.statuses)
            new = {
                row.symbol: views.status_view(await call.markets.get(row.symbol), row)
                for row in rows
            }
            known |= new
            yield TopicUpdate(list(new.values()), snapshot=list(known.values()))
