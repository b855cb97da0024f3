"""The market streams that only futures have."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from functools import partial

from exchange.model.enums import Side
from exchange.model.event import OrderState
from exchange.services.web.binance.endpoints import BinanceCall, Json
from exchange.services.web.binance.futures.market_data import mark_source
from exchange.services.web.binance.movements import EVERYONE, Liquidations, Movement
from exchange.services.web.binance.pairs import Pair, Pairs
from exchange.services.web.binance.shapes import Updates
from exchange.services.web.binance.streams import market_source, new_events, quote_event, topic_name
from exchange.services.web.streaming.topic import Topic, TopicSource, TopicUpdate
from exchange.services.web.streaming.upstream import paced

LIQUIDATIONS_S = 1.0


async def futures_source(call: BinanceCall, stream: str) -> TopicSource | None:
    """The source of such a stream; None for any other name."""
    pairs = call.pairs
    if stream == "!bookTicker":
        return TopicSource(
            topic_name(pairs, stream), partial(_quotes, pairs), _changed, conflate=True
        )
    if found := re.fullmatch(r"!forceOrder@arr|([^@]+)@forceOrder", stream):
        symbol = await pairs.filter(found[1] or "")
        produce = partial(_liquidations, call.gateway.liquidations, pairs, symbol)
        return TopicSource(
            topic_name(pairs, f"{symbol}@forceOrder"), produce, new_events, conflate=False
        )
    if found := re.fullmatch(r"([^@]+)_(?i:perpetual)@continuousKline_(\w+)", stream):
        klines = await market_source(pairs, f"{found[1]}@kline_{found[2]}")
        return replace(klines, name=f"continuous/{klines.name}", render=_continuous)
    return await mark_source(pairs, stream)


def _continuous(update: TopicUpdate, before: TopicUpdate | None) -> list[Json]:
    return [
        {"e": "continuous_kline", "E": row["E"], "ps": row["s"], "ct": "PERPETUAL", "k": row["k"]}
        for row in (update.data if before else update.data[-1:])
    ]


def _changed(update: TopicUpdate, before: TopicUpdate | None) -> list[object]:
    return list(update.data if before else update.snapshot)


async def _quotes(pairs: Pairs, topic: Topic) -> Updates:
    known: dict[str, Json] = {}
    async with topic.client.watch_quotes() as stream:
        async for rows in paced(stream):
            changed = {
                row.symbol: quote_event(pair, row)
                for row in rows
                if (pair := await pairs.served(row.symbol)) and pair.is_listed
            }
            known |= changed
            yield TopicUpdate(list(changed.values()), snapshot=list(known.values()))


async def _liquidations(feed: Liquidations, pairs: Pairs, symbol: str, _: Topic) -> Updates:
    """As on Binance, only the last liquidation of a perpetual in each second is sent."""
    async with feed.of(EVERYONE) as queue:
        while True:
            latest = {one.symbol: one for one in queue if symbol in {"", one.symbol}}
            queue.clear()
            found = [(await pairs.served(name), one) for name, one in latest.items()]
            yield TopicUpdate([_force_order(pair, one) for pair, one in found if pair])
            await asyncio.sleep(LIQUIDATIONS_S)


def _force_order(pair: Pair, movement: Movement[tuple[OrderState, int, int]]) -> Json:
    order, last_price, last_qty = movement.change
    fields = {
        "s": pair.name,
        "S": Side(order.side).name,
        "o": "LIMIT",
        "f": "IOC",
        "q": pair.quantity(order.order_qty),
        "p": pair.price(last_price),
        "ap": pair.price(order.cum_notional // order.cum_qty),
        "X": "PARTIALLY_FILLED" if order.leaves_qty else "FILLED",
        "l": pair.quantity(last_qty),
        "z": pair.quantity(order.cum_qty),
        "T": pair.style.time(movement.ts_ns),
    }
    return {"e": "forceOrder", "E": pair.style.now(), "o": fields}
