"""Join the rows of an order that moved between shards.

The shards' logs are read independently, so either side of a move can be stored first, and a fork
can take back either. Linking is therefore repeated whenever one side changes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

import sqlalchemy as sa

from exchange.services.orders import records
from exchange.services.orders.records import OrderRow
from exchange.services.orders.schema import HORIZONS, LINKS, MOVED, select_in

HANDED_OVER = "handed over"
"""The kind of a row in HORIZONS which says that a shard's later rows are in that shard's store."""

_IDENTITY = ("ts_ns", "place", "first_order_id")


def link(db: sa.Connection, parcels: Iterable[str]) -> None:
    """Give the orders that arrived in these parcels the identity of those that left in them."""
    pending = list(parcels)
    while pending:
        parcel = pending.pop()
        left = {}
        for row in linked(db, left_in=parcel):
            order = row.record.order
            left[order.account_id, order.id_scope, order.cl_ord_id] = row
        identities, followed, onward = [], set(), set()
        for row in linked(db, arrived_in=parcel):
            record, source = row.record, OrderRow.of(row.id, row.record)
            name = record.order.account_id, record.first_scope, record.first_cl_ord_id
            if name in left:
                source = left[name]
                followed.add(source.id)
            identity = {field: getattr(source, field) for field in _IDENTITY}
            if row._replace(**identity) != row:
                identities.append({"key": row.id, **identity})
                onward.add(record.left_in)
        _update(db, identities)
        _update(db, [{"key": x.id, "superseded": int(x.id in followed)} for x in left.values()])
        pending += filter(None, onward)


def _update(db: sa.Connection, rows: list[dict[str, Any]]) -> None:
    if rows:
        db.execute(LINKS.update().where(LINKS.c.id == sa.bindparam("key")), rows)


def linked(db: sa.Connection, **equal: Any) -> list[OrderRow]:
    """The orders that have these values in LINKS."""
    return list(known_rows(db, db.scalars(sa.select(LINKS.c.id).filter_by(**equal)).all()).values())


def handed_over(db: sa.Connection) -> set[int]:
    """The shards that this store no longer follows."""
    return set(db.scalars(sa.select(HORIZONS.c.shard).filter_by(kind=HANDED_OVER)))


def known_rows(db: sa.Connection, keys: Collection[int]) -> dict[int, OrderRow]:
    """As `records.rows`, also for the orders in MOVED, whose state there may be outdated."""
    moved = select_in(db, MOVED, "id,data", keys) if handed_over(db) else ()
    found = {row.id: records.decode(row.data) for row in moved}
    return records.identified(db, records.load(db, set(keys) - found.keys()) | found)


def same_order(db: sa.Connection, row: OrderRow, **equal: Any) -> list[OrderRow]:
    """The linked rows with a row's identity."""
    account_id = row.record.order.account_id
    return linked(db, account_id=account_id, ts_ns=row.ts_ns, place=row.place, **equal)


def rows_of(db: sa.Connection, row: OrderRow) -> list[OrderRow]:
    """All rows of the order that has this one, oldest first."""
    if not (row.record.arrived_in or row.record.left_in):
        return [row]
    arrivals = {one.record.arrived_in: one for one in same_order(db, row)}
    followed = {one.record.left_in for one in arrivals.values() if one.superseded}
    chain = [one for parcel, one in sorted(arrivals.items()) if parcel not in followed][:1]
    while chain and chain[-1].superseded:
        chain.append(arrivals[chain[-1].record.left_in])
    return chain or [row]  # a shard's store can have a move from before this store's first event
