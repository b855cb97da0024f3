"""The books of a large market image as rows of a feed's cache, and the batches that follow it."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from enum import IntEnum
from itertools import islice

import msgspec

from exchange.feeds.market.order_queues import OrderQueues
from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.model.batches.batch import EventBatch, continues, raws_of
from exchange.model.event import LevelChanged
from exchange.model.layout import CodecError
from exchange.model.versions.stored_format import Unreadable
from exchange.model.wire.codec import encode_event

SCHEMA = "CREATE TABLE IF NOT EXISTS image_parts (id INTEGER PRIMARY KEY, kind, content)"

ORDERS_PER_PART, LEVELS_PER_PART = 1024, 128

_decode_list = msgspec.msgpack.Decoder(list[bytes]).decode


class PartKind(IntEnum):
    """What a row has: packed orders, a list of level events, or a list of event batches."""

    ORDERS = 1
    LEVELS = 2
    BATCHES = 3


Part = tuple[PartKind, bytes]


def split(market: PublicMarket, queues: OrderQueues) -> tuple[MarketImage, Iterator[Part]]:
    """A market's image without its books, and those in parts, which may be read as it changes."""
    last_reference, orders = queues.save_in_parts(ORDERS_PER_PART)
    sides = market.books.copy_levels()

    def parts() -> Iterator[Part]:
        for packed in orders:
            yield PartKind.ORDERS, packed
        events = (
            encode_event(LevelChanged(instrument_id, side, *level), 0)
            for instrument_id, side, levels in sides
            for level in levels
        )
        while some := list(islice(events, LEVELS_PER_PART)):
            yield PartKind.LEVELS, msgspec.msgpack.encode(some)

    return market.image_without_books(last_reference), parts()


def part_of(batches: Sequence[EventBatch]) -> Part:
    """The part with the next batches after the image."""
    return PartKind.BATCHES, msgspec.msgpack.encode(raws_of(batches))


def assemble(what: str, image: MarketImage, db: sqlite3.Connection) -> MarketImage:
    """The whole image after the last stored batch. Raises Unreadable."""

    def contents(kind: PartKind) -> list[bytes]:
        query = "SELECT content FROM image_parts WHERE kind = ? ORDER BY id"
        return [content for (content,) in db.execute(query, (kind,))]

    try:
        levels = [event for part in contents(PartKind.LEVELS) for event in _decode_list(part)]
        queues = image.queues and (image.queues[0], b"".join(contents(PartKind.ORDERS)))
        whole = msgspec.structs.replace(image, events=[*image.events, *levels], queues=queues)
        market = PublicMarket(whole)
        for part in contents(PartKind.BATCHES):
            for batch in map(EventBatch, _decode_list(part)):
                if not continues(market.seq, batch):
                    raise CodecError(f"the batch after event {market.seq} is missing")
                market.apply([batch])
    except (CodecError, TypeError, msgspec.DecodeError) as error:
        raise Unreadable(f"{what} is damaged ({error!s:.200}); it is discarded") from error
    return market.image()
