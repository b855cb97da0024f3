"""Write what the home store keeps of a shard after its hand-over.

That is what joins the shards: versions of instruments, moved orders, and the list of losses. None
of it grows with ordinary trading.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from typing import Any

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.model.store.shards import id_base
from exchange.services.orders import records
from exchange.services.orders.catalog import (
    INSTRUMENT,
    UNKNOWN,
    InstrumentCatalog,
    InstrumentVersion,
)
from exchange.services.orders.messages import MessageBuilder
from exchange.services.orders.moves import known_rows, link, linked, same_order
from exchange.services.orders.records import OrderRow, StoredOrder
from exchange.services.orders.retention import in_shard
from exchange.services.orders.schema import LINKS, LOST, MOVED, REFERENCE, insert
from exchange.services.orders.shard_reads import LostRow, VersionRow, in_parts
from exchange.services.orders.venue_rows import CopyView, combined

IsLost = Callable[[int, int], bool]
"""Whether a fork has taken back an event, given an order key of its shard and its number."""


def version_of(doc: bytes) -> InstrumentVersion:
    """From its document in REFERENCE."""
    return msgspec.json.decode(doc, type=InstrumentVersion)


def import_versions(
    db: sa.Connection, catalog: InstrumentCatalog, rows: Sequence[VersionRow]
) -> None:
    """Store the shard's next versions of instruments."""
    for place, listing, doc in rows:
        catalog.put_version(db, place, listing, version_of(doc))


def import_snapshot(
    db: sa.Connection, catalog: InstrumentCatalog, rows: Sequence[VersionRow], changed_at: int
) -> None:
    """Store the instruments of a snapshot that is newer than the hand-over.

    Changed terms count from the place `changed_at`; with 0, only new instruments are stored.
    """
    for place, listing, doc in rows:
        version, known = version_of(doc), catalog.at(listing)
        if known is UNKNOWN:
            catalog.put_version(db, place, listing, version)
        elif changed_at and replace(known, parcel="") != version:
            catalog.put_version(db, changed_at, listing, version)


def import_move(
    db: sa.Connection, copy: CopyView, version: InstrumentVersion, docs: Mapping[int, bytes]
) -> None:
    """Store and link the orders that left or arrived with a version of their instrument."""
    for keys in in_parts(list(docs)):
        earlier, moved = records.load(db, keys), {}
        for key in keys:
            later = records.decode(docs[key])
            order = combined(earlier.get(key), later, copy) or later
            moved[key] = order if version.is_moved else replace(order, left_in="")
        _save_moved(db, moved)
    link(db, [version.parcel])


def forget_lost_versions(
    db: sa.Connection, catalog: InstrumentCatalog, copy: CopyView, is_lost: IsLost
) -> None:
    """Take back the imported versions that a fork has lost, with their moves."""
    base = id_base(copy.shard)
    own = in_shard(REFERENCE.c.place, copy.shard, copy.hand_over.seq)
    query = REFERENCE.select().where(own).filter_by(kind=INSTRUMENT)
    for row in db.execute(query.order_by(REFERENCE.c.place.desc())).all():
        if not is_lost(row.place, row.place - base):
            break
        db.execute(REFERENCE.delete().filter_by(place=row.place))
        if (version := version_of(row.doc)).parcel:
            _forget_move(db, copy.shard, version)
    catalog.load(db)


def forget_orders(db: sa.Connection, rows: Sequence[OrderRow]) -> None:
    """Delete orders, whether this store has folded or imported them."""
    records.delete(db, {row.id: row.record for row in rows})
    for keys in in_parts([row.id for row in rows]):
        db.execute(MOVED.delete().where(MOVED.c.id.in_(keys)))


def import_losses(
    db: sa.Connection, catalog: InstrumentCatalog, rows: Sequence[LostRow], is_lost: IsLost
) -> bool:
    """Add rows of a shard's list of losses that this store lacks. It may be repeated.

    If both stores had read an order, the shard's has its later state. Call it before the lost
    moves are forgotten. Returns False if an arrival was left out, because its departure is lost
    too or not stored yet.
    """
    found = [(row, pb.LostActivity.FromString(row[-1])) for row in rows]
    since_ns = min(lost.fork_time.ToNanoseconds() for _, lost in found)
    same_items = LOST.c.ts_ns >= since_ns, LOST.c.item.in_([row[1] for row in rows])
    stored = db.execute(LOST.select().where(*same_items)).all()
    taken, own = {(row.ts_ns, row.item) for row in stored}, {}
    for one in stored:
        message = pb.LostActivity.FromString(one.message)
        own[one.item, message.fork_time.ToNanoseconds()] = one.ts_ns, message
    known = known_rows(db, {_order_id(lost) for _, lost in found})
    departures, is_whole = cache(partial(_departures, db, is_lost)), True
    for (ts_ns, item, member, account, _), lost in found:
        parcel = _take_parcel(lost)
        own_ns, earlier = own.get((item, lost.fork_time.ToNanoseconds()), (0, None))
        if (ts_ns, item) in taken or ts_ns < own_ns:
            continue
        if earlier:
            db.execute(LOST.delete().filter_by(ts_ns=own_ns, item=item))
            _continue(lost, earlier)
        elif not _complete(db, catalog, lost, known.get(_order_id(lost)), is_lost):
            departure = departures(parcel).get(lost.order.first_order_id) if parcel else None
            if departure is None:
                is_whole = False
                continue
            lost.order.order.entry_time.FromNanoseconds(departure.ts_ns)
            lost.order.first_order_id = departure.first_order_id
            _restore_to(catalog, lost, departure)
        insert(db, LOST, [(ts_ns, item, member, account, lost.SerializeToString())])
    return is_whole


def _take_parcel(lost: pb.LostActivity) -> str:
    """Remove and return the parcel that `LostTail` has noted for a lost arrival."""
    parcel = lost.arrived_in
    lost.ClearField("arrived_in")
    if lost.order.text and not lost.order.order.reject_reason:  # stored before it had a field
        parcel, lost.order.text = lost.order.text, ""
    return parcel


def _departures(db: sa.Connection, is_lost: IsLost, parcel: str) -> dict[int, OrderRow]:
    """The orders that left in a parcel and are not taken back, by their first order id."""
    kept = (row for row in linked(db, left_in=parcel) if not is_lost(row.id, row.record.seq))
    return {row.record.order.identity: row for row in kept}


def _restore_to(catalog: InstrumentCatalog, lost: pb.LostActivity, departure: OrderRow) -> None:
    order = lost.order.order
    messages = MessageBuilder(catalog, lambda *_: (order.member, order.account))
    lost.restored.CopyFrom(messages.order(departure, is_current=False))


def _save_moved(db: sa.Connection, orders: Mapping[int, StoredOrder]) -> None:
    rows = [(key, records.encode(key, order)) for key, order in orders.items()]
    insert(db, MOVED, rows, "ON CONFLICT (id) DO UPDATE SET data=excluded.data")
    records.save_links(db, orders)


def _forget_move(db: sa.Connection, shard: int, version: InstrumentVersion) -> None:
    side = "left_in" if version.is_moved else "arrived_in"
    own = range(id_base(shard), id_base(shard + 1))
    rows = [row for row in linked(db, **{side: version.parcel}) if row.id in own]
    if version.is_moved:
        for keys in in_parts([row.id for row in rows]):
            db.execute(
                LINKS.update().where(LINKS.c.id.in_(keys)).values(left_in=None, superseded=0)
            )
        _save_moved(db, {row.id: replace(row.record, left_in="") for row in rows})
    else:
        forget_orders(db, rows)
    link(db, [version.parcel])


def _order_id(lost: pb.LostActivity) -> int:
    return lost.fill.report.order_id or lost.order.order.order_id


def _continue(lost: pb.LostActivity, earlier: pb.LostActivity) -> None:
    """Take from this store's row for the same order what only this store can know."""
    lost.order.order.entry_time.CopyFrom(earlier.order.order.entry_time)
    lost.order.first_order_id = earlier.order.first_order_id
    lost.order.first_cl_ord_id = earlier.order.first_cl_ord_id
    if earlier.HasField("restored"):
        lost.restored.CopyFrom(earlier.restored)


def _complete(
    db: sa.Connection,
    catalog: InstrumentCatalog,
    lost: pb.LostActivity,
    row: OrderRow | None,
    is_lost: IsLost,
) -> bool:
    """Add the order's identity, as `LostTail` would. False if its earlier row is listed instead."""
    if lost.HasField("fill"):
        lost.fill.first_order_id = row.first_order_id if row else lost.fill.first_order_id
        return True
    is_restored, order = lost.HasField("restored"), lost.order.order
    if row is None:
        return is_restored or lost.order.first_order_id == order.order_id
    shown: Any
    for shown in (lost.order, lost.restored) if is_restored else (lost.order,):
        shown.order.entry_time.FromNanoseconds(row.ts_ns)
        shown.first_order_id, shown.first_cl_ord_id = row.first_order_id, row.record.first_cl_ord_id
    if is_restored or not row.record.arrived_in:
        return True
    for earlier in same_order(db, row, left_in=row.record.arrived_in):
        if not is_lost(earlier.id, earlier.record.seq):
            _restore_to(catalog, lost, earlier)
    return lost.HasField("restored")
