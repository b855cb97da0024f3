"""Start a shard whose first events are gone, from a snapshot and the events that remain."""

from __future__ import annotations

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.engine.port import Engine
from exchange.model.orders.terms import NO_TERMS
from exchange.model.store.shards import id_base
from exchange.services.orders import client_id_index, records
from exchange.services.orders.catalog import InstrumentCatalog, name_row
from exchange.services.orders.retention import EXECUTED, UNDO, UNFILLED, raise_horizon
from exchange.services.orders.schema import KEYS_AT_ONCE, REFERENCE, insert

SKIPPED_SEQ, SNAPSHOT_SEQ, SEEDED_NS = "skipped seq", "snapshot seq", "seeded ns"
"""Kinds of row in HORIZONS: the last event that was not read, that of the snapshot, and the
horizon with which the store began."""


def seed(
    db: sa.Connection, shard: int, catalog: InstrumentCatalog, engine: Engine, since_ns: int
) -> None:
    """Store an engine's reference data and open orders. Events are complete from `since_ns` on.

    The events up to the snapshot may follow: each carries its whole order.
    """
    base, after = id_base(shard), 0
    for listed in engine.instruments():
        catalog.put(db, base, listed.instrument)
    insert(db, REFERENCE, [name_row(base, one) for one in engine.members()])
    insert(db, REFERENCE, [name_row(base, one) for one in engine.accounts()])
    while views := engine.orders(0, 0, after, KEYS_AT_ONCE, live=True):
        orders = {
            view.order.order_id: replace(
                records.entered(view.order, 0, view.entry_ts_ns),
                ts_ns=view.last_ts_ns,
                terms=None if view.terms == NO_TERMS else view.terms,
                is_triggered=not view.is_waiting,
            )
            for view in views
        }
        records.save(db, orders)
        ids = (records.first_name(key, record, -key) for key, record in orders.items())
        client_id_index.INDEX.add(db, client_id_index.rows_of(ids))
        after = views[-1].order.order_id
    for kind in (UNFILLED, EXECUTED, SEEDED_NS):
        raise_horizon(db, shard, kind, since_ns)
    for kind in (UNDO, SNAPSHOT_SEQ):
        raise_horizon(db, shard, kind, engine.next_event_seq - 1)
