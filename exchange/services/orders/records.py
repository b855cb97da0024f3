"""An order as it is stored. Its key is its order id, or its negative place if it was rejected.

After the head of every document come the seven numbers of `StoredOrder`, the OrderState as
the log has it, four texts with a length byte each, and the OrderTerms if there are any.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from struct import Struct
from typing import Any, NamedTuple

import msgspec
import sqlalchemy as sa

from exchange.model.enums import OrdStatus
from exchange.model.orders.order_record import ORDER_STATE
from exchange.model.orders.order_state import OrderState
from exchange.model.orders.terms import ORDER_TERMS, OrderTerms
from exchange.model.reject import RejectReason
from exchange.model.store.shards import id_base, shard_number
from exchange.services.orders import client_id_index, time_index
from exchange.services.orders.blocks import HEAD, BlockTable, document, load_documents
from exchange.services.orders.client_id_index import ClientIdEntry
from exchange.services.orders.schema import ALIASES, KEYS_AT_ONCE, LINKS, ORDERS, insert, select_in
from exchange.services.orders.time_index import Listed, TimeIndex
from exchange.services.runtime.cluster.venue_directory import venue_id
from exchange.services.runtime.cold.lists import ColdRange, RankedColdList

LIVE = frozenset(status.value for status in OrdStatus if status.is_live)

_NUMBERS = Struct("<QQQQIH?")
_PROGRESS = Struct(f"<{HEAD.size + 24}xQ{7 + 28}xB10xq")  # ts_ns, ord_status, cum_qty


class StoredOrder(msgspec.Struct, frozen=True, gc=False):
    """The stored state of an order on one shard. It depends on that shard's log alone.

    Attributes:
        entry_seq: 0 if it was entered before the store's first event.
        seq, ts_ns: of its last change.
        first_scope: the id scope of `first_cl_ord_id`.
        reason: a RejectReason if it was rejected, else the last CancelReason.
        arrived_in, left_in: the parcels of the moves that brought it here and took it away.
    """

    entry_seq: int
    entry_ns: int
    seq: int
    ts_ns: int
    first_scope: int
    reason: int
    is_triggered: bool
    order: OrderState
    first_cl_ord_id: str
    detail: str = ""
    arrived_in: str = ""
    left_in: str = ""
    terms: OrderTerms | None = None

    def place(self, shard: int) -> int:
        """Sorts the orders of one moment."""
        return id_base(shard) + self.entry_seq if self.entry_seq else self.order.order_id


class OrderRow(NamedTuple):
    """A stored order with its identity, which all rows of a moved order share."""

    id: int
    record: StoredOrder
    ts_ns: int
    place: int
    first_order_id: int
    superseded: int = 0

    @classmethod
    def of(cls, key: int, record: StoredOrder) -> OrderRow:
        """With the identity that the order has on its own shard."""
        place = record.place(shard_number(abs(key)))
        return cls(key, record, record.entry_ns, place, record.order.identity)

    @property
    def listing(self) -> int:
        """Its instrument on its shard."""
        return venue_id(shard_number(abs(self.id)), self.record.order.instrument_id)


def entered(order: OrderState, seq: int, ts_ns: int) -> StoredOrder:
    """An order as it is first seen."""
    return StoredOrder(seq, ts_ns, seq, ts_ns, order.id_scope, 0, False, order, order.cl_ord_id)  # noqa: FBT003


def encode(key: int, record: StoredOrder) -> bytes:
    """An order's document."""
    fields = msgspec.structs.astuple(record)
    texts = [text.encode() for text in fields[8:12]]
    return document(
        key,
        _NUMBERS.pack(*fields[:7]),
        ORDER_STATE.encode(record.order),
        *(bytes([len(text)]) + text for text in texts),
        b"" if record.terms is None else ORDER_TERMS.encode(record.terms),
    )


def decode(doc: bytes) -> StoredOrder:
    """The reverse of `encode`."""
    order, at = ORDER_STATE.decode_at(doc, HEAD.size + _NUMBERS.size, len(doc))
    rest: list[Any] = [order]
    for _ in range(4):
        start, at = at + 1, at + 1 + doc[at]
        rest.append(doc[start:at].decode())
    rest.append(ORDER_TERMS.decode(doc, at) if at < len(doc) else None)
    return StoredOrder(*_NUMBERS.unpack_from(doc, HEAD.size), *rest)


def done(doc: bytes) -> tuple[bool, int] | None:
    """Whether a finished order had a fill, and when it ended; None if it is open."""
    ts_ns, status, cum_qty = _PROGRESS.unpack_from(doc)
    return None if status in LIVE else (bool(cum_qty), ts_ns)


def changed_at(doc: bytes) -> int:
    """The `seq` of its record."""
    seq: int = _NUMBERS.unpack_from(doc, HEAD.size)[2]
    return seq


def _summary(docs: Sequence[bytes]) -> tuple[int | None, ...]:
    ends = list(filter(None, map(done, docs)))
    return tuple(min((ns for own, ns in ends if own == kind), default=None) for kind in (0, 1))


BLOCKS = BlockTable(ORDERS, 5, _summary)
COLD = RankedColdList("orders", 9)
"""The keys and documents of moved orders, which are all finished."""
COLD_ALIASES = RankedColdList("aliases", 9, width=2)
"""Their rows of ALIASES."""


def load(db: sa.Connection, keys: Iterable[int]) -> dict[int, StoredOrder]:
    """Load order records by key. Missing orders are left out."""
    return {key: decode(doc) for key, doc in load_documents(db, BLOCKS, COLD, keys).items()}


def key_up_to(db: sa.Connection, low: int, high: int) -> int | None:
    """The highest key in an inclusive range."""
    local = BLOCKS.between(db, low, high, 2, backwards=True)
    return next(
        (row[0] for row in COLD.scan(db, ColdRange(low, high, backwards=True), local)), None
    )


def aliases(db: sa.Connection, row: OrderRow, limit: int) -> list[str]:
    """The last ids that replaces and cancels gave an order, oldest first."""
    return aliases_after(db, row.id, 0, limit, is_live=row.record.order.ord_status in LIVE)


def aliases_after(
    db: sa.Connection, key: int, after: int, limit: int, *, is_live: bool
) -> list[str]:
    """As `aliases`, for those given after a place."""
    newest = ALIASES.select().filter_by(order_id=key).order_by(ALIASES.c.place.desc())
    found: Iterable[tuple[Any, ...]] = map(tuple, db.execute(newest.limit(limit)).all())
    if not is_live:
        found = COLD_ALIASES.scan(db, ColdRange(key, key, backwards=True), found)
    return [name for _, place, name in islice(found, limit) if place > after][::-1]


def rows(db: sa.Connection, keys: Iterable[int]) -> dict[int, OrderRow]:
    """As `load`, with their identities."""
    return identified(db, load(db, keys))


def identified(db: sa.Connection, records: Mapping[int, StoredOrder]) -> dict[int, OrderRow]:
    """Orders with the identities that LINKS gives them."""
    found = {key: OrderRow.of(key, record) for key, record in records.items()}
    for link in select_in(db, LINKS, f"id,{','.join(OrderRow._fields[2:])}", found):
        found[link.id] = OrderRow._make((link.id, found[link.id].record, *link[1:]))
    return found


def save(db: sa.Connection, records: Mapping[int, StoredOrder]) -> None:
    """Insert or update orders. New ones also need their `listed` and `first_name`."""
    BLOCKS.save(db, {key: encode(key, record) for key, record in records.items()})
    save_links(db, records)


def save_links(db: sa.Connection, records: Mapping[int, StoredOrder]) -> None:
    """Insert or update the rows of LINKS for those of some orders that need one."""
    links = []
    for key, record in records.items():
        if record.arrived_in or record.left_in or not record.entry_seq:
            row, order = OrderRow.of(key, record), record.order
            parcels = record.arrived_in or None, record.left_in or None
            links.append((key, order.member_id, order.account_id, row.listing, *row[2:], *parcels))
    insert(db, LINKS, links, "ON CONFLICT (id) DO UPDATE SET left_in=excluded.left_in")


def listed(key: int, record: StoredOrder) -> Listed:
    """An order's entries in the indexes by time, unless LINKS alone lists it."""
    if record.arrived_in or not record.entry_seq:
        return ()
    row, order, shard = OrderRow.of(key, record), record.order, shard_number(abs(key))
    owner = order.member_id, order.account_id, shard, row.listing
    return [
        (one, (row.ts_ns, row.place, key))
        for one in time_index.owned(TimeIndex.ORDERS_OF_MEMBER, *owner)
    ]


def first_name(key: int, record: StoredOrder, place: int) -> ClientIdEntry:
    """An order's entry in the index by client order id."""
    is_unnamed = key < 0 and record.reason == RejectReason.DUPLICATE_CL_ORD_ID  # another's id
    order, name = record.order, "" if is_unnamed else record.first_cl_ord_id
    return ClientIdEntry(order.member_id, name, place, key, record.first_scope, order.account_id)


def delete(db: sa.Connection, records: Mapping[int, StoredOrder]) -> None:
    """Delete orders with all their index entries."""
    BLOCKS.save(db, dict.fromkeys(records))
    time_index.remove(db, (one for key, record in records.items() for one in listed(key, record)))
    client_id_index.remove(
        db, ((x.order.member_id, x.first_cl_ord_id, key) for key, x in records.items())
    )
    delete_aliases(db, records, client_id_index.BEGINNING)
    keys = list(records)
    for at in range(0, len(keys), KEYS_AT_ONCE):
        db.execute(LINKS.delete().where(LINKS.c.id.in_(keys[at : at + KEYS_AT_ONCE])))


def delete_aliases(db: sa.Connection, records: Mapping[int, StoredOrder], after: int) -> None:
    """Delete the ids that replaces and cancels gave these orders after some place."""
    keys = list(records)
    for at in range(0, len(keys), KEYS_AT_ONCE):
        own = ALIASES.c.order_id.in_(keys[at : at + KEYS_AT_ONCE]), ALIASES.c.place > after
        found = db.execute(sa.select(ALIASES.c.order_id, ALIASES.c.cl_ord_id).where(*own)).all()
        client_id_index.remove(
            db, ((records[key].order.member_id, name, key) for key, name in found), after
        )
        db.execute(ALIASES.delete().where(*own))
