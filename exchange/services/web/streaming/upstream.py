"""Ways to follow the cluster's streams, shared by the native channels and the Binance streams."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import suppress

from exchange.client.transport.streams import ResumingStream
from exchange.services.web.decoding import View
from exchange.services.web.market.public_views import Levels, checksum, levels_view
from exchange.services.web.market.units import Markets
from exchange.services.web.streaming.topic import Topic, TopicUpdate

CADENCE_S = 0.1


class BookLevels(View):
    """Levels of a book, and the checksum of the whole book once they are applied."""

    bids: Levels
    asks: Levels
    checksum: int


async def batches[Item](stream: ResumingStream[Item]) -> AsyncIterator[list[Item]]:
    """The first message's items, even if there are none, then those of each message with some."""
    yield await stream.next_batch()
    while True:
        if items := await stream.next_batch():
            yield items


async def within[Item](stream: ResumingStream[Item], seconds: float) -> list[Item]:
    """The next message's items, or none if it does not arrive in time."""
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            return await stream.next_batch()
    return []


async def paced[Item](
    stream: ResumingStream[Item], period_s: float = CADENCE_S
) -> AsyncIterator[list[Item]]:
    """As `batches`, joined so that there is at most one in each period."""
    clock = asyncio.get_running_loop().time
    due = 0.0
    async for items in batches(stream):
        while (left := due - clock()) > 0:
            items.extend(await within(stream, left))
        now = clock()
        due = (due if now - due < period_s else now) + period_s
        yield items


async def book_updates(
    markets: Markets, symbol: str, depth: int, topic: Topic
) -> AsyncGenerator[TopicUpdate]:
    """The best `depth` levels as changes against what the topic last published.

    Comparing states keeps the deltas right across failovers, and brings in levels that move up
    into the depth.
    """
    async with topic.client.watch_book(symbol) as stream:
        async for books in paced(stream):
            book, last = books[-1], topic.last
            is_older = last is not None and book.seq < last.seq
            if is_older or not last:
                moves = await markets.moves(symbol, fresh=is_older)
                if is_older and moves == topic.moves:  # a follower that is still catching up
                    continue
                topic.moves = moves
            market = await markets.get(symbol)
            bids, asks = (
                levels_view(market, book.bids(depth)),
                levels_view(market, book.asks(depth)),
            )
            now = BookLevels(bids, asks, checksum(bids, asks))
            before = last.snapshot if last else now
            if not last or topic.problem or is_older or now != before:
                delta = BookLevels(
                    _changes(before.bids, bids), _changes(before.asks, asks), now.checksum
                )
                yield TopicUpdate(delta, book.seq, now, reset=is_older)


def _changes(before: Levels, after: Levels) -> Levels:
    gone = dict(before)
    changed = [(price, size) for price, size in after if gone.pop(price, None) != size]
    return changed + [(price, "0") for price in gone]
