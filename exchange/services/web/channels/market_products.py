"""Level 3, statistics and indices."""

from __future__ import annotations

from exchange.api.v1.market_product_service_pb2 import BookAction
from exchange.model.enums import Side
from exchange.services.runtime import Permission
from exchange.services.web.channels.market_data import TICKER_S, OneSymbol
from exchange.services.web.decoding import Params
from exchange.services.web.gateway import Call
from exchange.services.web.market import public_views as views
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.streaming.upstream import paced
from exchange.services.web.websocket import Updates, channel


@channel("book-orders", Permission.PUBLIC)
async def book_orders(call: Call, params: OneSymbol, topic: Topic) -> Updates:
    """The displayed orders, then each change; `quantity` is what remains displayed."""
    known: dict[int, dict[str, str]] = {}
    changes, reset = [], False
    async with topic.client.watch_book_orders(params.symbol) as stream:
        async for messages in paced(stream):
            market = await call.markets.get(params.symbol)
            for message in messages:
                if message.snapshot:
                    known, reset = {}, True
                for row in message.updates:
                    known[row.reference] = order = {
                        "reference": str(row.reference),
                        "side": Side(row.side).name,
                        "price": market.price(row.price),
                        "quantity": market.quantity(row.remaining_qty),
                    }
                    changes.append(order | {"action": BookAction.Name(row.action).split("_")[-1]})
                    if not row.remaining_qty:
                        del known[row.reference]
            if not messages[-1].continues:
                yield TopicUpdate(changes, messages[-1].seq, list(known.values()), reset)
                changes, reset = [], False


@channel("statistics", Permission.PUBLIC)
async def statistics(call: Call, params: OneSymbol, topic: Topic) -> Updates:
    """Statistics of the trading day and of 24 hours."""
    async with topic.client.watch_statistics(params.symbol) as stream:
        async for rows in paced(stream, TICKER_S):
            yield TopicUpdate(
                views.statistics_view(await call.markets.get(params.symbol), rows[-1])
            )


@channel("indices", Permission.PUBLIC)
async def indices(_call: Call, params: Params, topic: Topic) -> Updates:  # noqa: ARG001 - read by type
    """The values of all indices."""
    async with topic.client.watch_indices() as stream:
        async for _ in paced(stream, TICKER_S):
            found = await topic.client.indices()
            yield TopicUpdate([{"name": one.name, "value": one.value} for one in found])
