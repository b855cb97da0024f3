"""Trades, busts and corrections as they are stored. The key of each is its place.

After the head of every document come the time and the log index, and the event record as the log
has it. A *fill* is one side of such an event: its id is twice the place, plus one for the seller.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from struct import Struct
from typing import NamedTuple, cast

import sqlalchemy as sa

from exchange.model.event import EventKind, Trade
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.store.shards import id_base, shard_number
from exchange.model.wire.codec import encode_event, event_at
from exchange.services.orders import time_index
from exchange.services.orders.blocks import HEAD, BlockTable, document, documents, load_documents
from exchange.services.orders.paging import Entry
from exchange.services.orders.schema import REVISIONS, TRADES, insert
from exchange.services.orders.time_index import NEIGHBOUR_BITS, IndexList, TimeIndex
from exchange.services.runtime.cluster.venue_directory import venue_id
from exchange.services.runtime.cold.lists import ColdRange, RankedColdList

Revision = TradeBusted | TradeCorrected
Execution = Trade | Revision

_TIMES = Struct("<QQ")
_EVENT_AT = HEAD.size + _TIMES.size
_KIND_AND_ID = Struct(f"<{_EVENT_AT + 2}xB5xQ")


class StoredTrade(NamedTuple):
    """A trade, bust or correction as the order store keeps it."""

    place: int
    ts_ns: int
    log_index: int
    event: Execution

    @classmethod
    def of(cls, place: int, doc: bytes) -> StoredTrade:
        """From its document."""
        ts_ns, log_index = _TIMES.unpack_from(doc, HEAD.size)
        return cls(place, ts_ns, log_index, cast("Execution", event_at(doc, _EVENT_AT)))

    @property
    def listing(self) -> int:
        """Its instrument on its shard."""
        return venue_id(shard_number(self.place), self.event.instrument_id)

    @property
    def is_revision(self) -> bool:
        """Whether it is a bust or correction."""
        return not isinstance(self.event, Trade)


def _summary(docs: Sequence[bytes]) -> tuple[int | None]:
    ids = (
        number for kind, number in map(_KIND_AND_ID.unpack_from, docs) if kind == EventKind.TRADE
    )
    return (next(ids, None),)


BLOCKS = BlockTable(TRADES, 7, _summary)
COLD = RankedColdList("trades", 12)
"""The places and documents of moved events. They move in the order of their shard."""
COLD_IDS = RankedColdList("trade ids", 12)
"""The id and place of each moved trade."""


def load(db: sa.Connection, places: Iterable[int]) -> dict[int, StoredTrade]:
    """Load trade rows by their event's place. Missing events are left out."""
    found = load_documents(db, BLOCKS, COLD, places)
    return {place: StoredTrade.of(place, doc) for place, doc in found.items()}


def first_rows(db: sa.Connection, shard: int, after_seq: int, blocks: int) -> list[StoredTrade]:
    """The first few events of a shard after some event; none only if there are none."""
    span = id_base(shard) + after_seq + 1, id_base(shard + 1) - 1
    docs = list(islice(COLD.scan(db, ColdRange(*span)), blocks << BLOCKS.bits))
    return [StoredTrade.of(*one) for one in docs or BLOCKS.between(db, *span, blocks + 1)]


def up_to(db: sa.Connection, trade_id: int) -> StoredTrade | None:
    """The trade with an id, or else the one of that shard with the next lower id."""
    first, span = TRADES.c.first_trade_id, (id_base(shard_number(trade_id)), trade_id)
    query = sa.select(TRADES.c.data).where(first.between(*span))
    block = db.scalar(query.order_by(first.desc()).limit(1)) or b""
    rows = [StoredTrade.of(*one) for one in documents(block)][::-1]
    if found := next((x for x in rows if not x.is_revision and x.event.trade_id <= trade_id), None):
        return found
    moved = next(COLD_IDS.scan(db, ColdRange(*span, backwards=True)), None)
    return load(db, [moved[1]])[moved[1]] if moved else None


def revisions(db: sa.Connection, rows: Iterable[StoredTrade]) -> Mapping[int, Revision]:
    """The last bust or correction of each of these trades that has one, by trade id."""
    return last_revisions(load(db, revision_places(db, {row.event.trade_id for row in rows})))


def revision_places(db: sa.Connection, trade_ids: Collection[int]) -> Sequence[int]:
    """The places of the busts and corrections of some trades."""
    return db.scalars(sa.select(REVISIONS.c.place).where(REVISIONS.c.trade_id.in_(trade_ids))).all()


def last_revisions(by_place: Mapping[int, StoredTrade]) -> Mapping[int, Revision]:
    """The last of some busts and corrections for each trade id."""
    found = (row.event for _, row in sorted(by_place.items()))
    return {event.trade_id: cast("Revision", event) for event in found}


def save(db: sa.Connection, rows: Sequence[StoredTrade]) -> None:
    """Insert events. They also need their `listed`."""
    docs = {
        place: document(place, _TIMES.pack(ts_ns, log_index), encode_event(event, 0))
        for place, ts_ns, log_index, event in rows
    }
    BLOCKS.save(db, docs)
    insert(db, REVISIONS, [(row.place, row.event.trade_id) for row in rows if row.is_revision])


def listed(rows: Iterable[StoredTrade]) -> Iterator[tuple[IndexList, Entry]]:
    """The entries of some events in the indexes by time."""
    for row in rows:
        place, listing = row.place, row.listing
        if not row.is_revision:
            yield IndexList(TimeIndex.TRADES, listing), (row.ts_ns, place, row.event.trade_id)
        for fill_id, order in enumerate((row.event.buy, row.event.sell), 2 * place):
            owner = order.member_id, order.account_id, shard_number(place), listing
            by_order = IndexList(TimeIndex.FILLS_OF_ORDERS, order.order_id >> NEIGHBOUR_BITS)
            for own in (*time_index.owned(TimeIndex.FILLS_OF_MEMBER, *owner), by_order):
                yield own, (row.ts_ns, fill_id, order.order_id)


def delete(db: sa.Connection, rows: Sequence[StoredTrade]) -> None:
    """Delete consecutive events of one shard, with their index entries."""
    BLOCKS.save(db, dict.fromkeys(row.place for row in rows))
    time_index.remove(db, listed(rows))
    db.execute(REVISIONS.delete().where(REVISIONS.c.place.between(rows[0].place, rows[-1].place)))
