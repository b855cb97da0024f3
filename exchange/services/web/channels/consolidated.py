"""The book and trades of all venues."""

from __future__ import annotations

from typing import Annotated, Any

from google.protobuf.json_format import MessageToDict
from msgspec import Meta

from exchange.services.runtime import Permission
from exchange.services.web.decoding import Name, Params
from exchange.services.web.gateway import Call
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.streaming.upstream import paced
from exchange.services.web.websocket import Updates, channel


class OutsideMarket(Params, frozen=True):
    """Parameters of a consolidated WebSocket channel. Its symbol need not be listed here."""

    market: Name
    depth: Annotated[int, Meta(ge=1, le=50)] = 20


@channel("consolidated", Permission.PUBLIC)
async def consolidated(_call: Call, params: OutsideMarket, topic: Topic) -> Updates:
    """The whole book with the index price, and the trades since the last message."""
    book: dict[str, Any] = {}
    async with topic.client.watch_consolidated(params.market, depth=params.depth) as stream:
        async for messages in paced(stream):
            if books := [each for message in messages for each in message.books]:
                book = _shown(books[-1]) | {"trades": [], "tradesMissed": False}
            news = {
                "trades": [_shown(trade) for message in messages for trade in message.trades],
                "tradesMissed": any(message.trades_missed for message in messages),
            }
            yield TopicUpdate(book | news, snapshot=book)


def _shown(message: Any) -> dict[str, Any]:
    return MessageToDict(message, always_print_fields_with_no_presence=True)
