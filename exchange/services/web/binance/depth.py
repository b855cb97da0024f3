"""The order book and its diff stream.

Update ids are event sequence numbers, which every web process agrees on. A diff has every level
that changed in its range of ids, even if it changed back. So it applies to a snapshot from
anywhere inside that range, whichever process gave it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, NamedTuple

import msgspec

from exchange.client import LocalBook
from exchange.model.enums import Side
from exchange.model.store.shard_transfer import ID_BITS
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.pairs import Pair, Pairs
from exchange.services.web.binance.selection import Status, require_status
from exchange.services.web.binance.shapes import Updates, event
from exchange.services.web.decoding import Name, Params
from exchange.services.web.market.public_views import levels_view
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.streaming.upstream import paced

DEPTH = 1000
"""The most levels of a side that a node gives in one answer."""

SPOT_DEPTH = 5000

Place = tuple[int, int]
"""A side and a price."""


class Depth(Params, frozen=True):
    """Parameters of Binance's order book request.

    At most SPOT_DEPTH levels per side are returned, or DEPTH of a perpetual.
    """

    symbol: Name
    limit: Annotated[int, msgspec.Meta(ge=1)] = 100
    symbol_status: Status | None = None


class _PublishedBook(NamedTuple):
    """An order book as Binance's diff stream last reported it.

    `top` is what a snapshot would show.
    """

    sizes: dict[Place, int]
    top: set[Place]

    @classmethod
    def of(cls, book: LocalBook) -> _PublishedBook:
        sides = (Side.BUY, book.bids()), (Side.SELL, book.asks())
        return cls(
            {(side, level.price): level.qty for side, levels in sides for level in levels},
            {(side, level.price) for side, levels in sides for level in levels[:DEPTH]},
        )


def _update_id(moves: int, seq: int) -> int:
    """It keeps rising when a symbol moves to a shard with lower sequence numbers."""
    return (moves << ID_BITS) + seq


@endpoint("GET depth", "depth")
async def depth(call: BinanceCall, params: Depth) -> Json:
    """The book on the primary, which no running stream is ahead of."""
    pair = require_status(call, await call.pairs.get(params.symbol), params.symbol_status)
    while True:
        moves = await call.pairs.moves(pair.symbol, fresh=True)
        shard = call.ctx.shard_of(pair.symbol)
        await shard.if_up(shard.sync())
        reached = shard.directory_position.seq  # the book's own number is that of its last change
        book = await call.ctx.client.order_book(pair.symbol, depth=min(params.limit, DEPTH))
        seq, bids, asks = book.seq, levels_view(pair, book.bids), levels_view(pair, book.asks)
        most = min(params.limit, DEPTH if pair.style.is_futures else SPOT_DEPTH)
        if most > DEPTH and DEPTH in {len(bids), len(asks)}:
            async with call.ctx.client.watch_book(pair.symbol) as stream:  # it starts with all
                whole = await anext(stream)
            seq = whole.seq
            bids, asks = (levels_view(pair, side[:most]) for side in (whole.bids(), whole.asks()))
        if moves == await call.pairs.moves(pair.symbol, fresh=True):
            last_id = _update_id(moves, max(seq, reached))
            return {"lastUpdateId": last_id, "bids": bids, "asks": asks}


async def diffs(pairs: Pairs, symbol: str, topic: Topic) -> Updates:
    """The `depthUpdate` events."""
    loads = 0
    async with topic.client.watch_book(symbol) as stream:
        async for *_, book in paced(stream):
            last, is_reloaded = topic.last, book.loads != loads
            if is_reloaded:
                topic.moves = await pairs.moves(symbol, fresh=last is not None)
            last_id = _update_id(topic.moves, book.seq)
            if last and last_id <= last.seq:  # nothing new, or a follower that is behind
                continue
            changed, book.changed, loads = book.changed or set(), set(), book.loads
            if last is None:
                yield TopicUpdate([], last_id, _PublishedBook.of(book))
            elif changed or is_reloaded:
                pair, now = await pairs.get(symbol), _PublishedBook.of(book)
                changed |= now.top - last.snapshot.top
                if is_reloaded:
                    changed |= {at for at, _ in now.sizes.items() ^ last.snapshot.sizes.items()}
                # What changed and changed back during an outage is unknown, so clients get a gap.
                first_id = last_id if is_reloaded and pair.style.is_strict else last.seq + 1
                ids = {"U": first_id, "u": last_id}
                if pair.style.is_futures:
                    ids = futures_ids(pair, first_id - 1, last_id)
                yield TopicUpdate(
                    [event("depthUpdate", pair) | ids | _sides(pair, now, changed)], last_id, now
                )


def futures_ids(pair: Pair, before: int, last: int) -> dict[str, int]:
    """A futures client starts at the event whose range holds its snapshot's id, so ranges touch."""
    return {"T": pair.style.now(), "U": before, "u": last, "pu": before}


def _sides(pair: Pair, book: _PublishedBook, places: Iterable[Place]) -> Json:
    levels: dict[int, list[tuple[str, str]]] = {Side.BUY: [], Side.SELL: []}
    for side, price in sorted(places):
        levels[side].append((pair.price(price), pair.quantity(book.sizes.get((side, price), 0))))
    return {"b": levels[Side.BUY][::-1], "a": levels[Side.SELL]}
