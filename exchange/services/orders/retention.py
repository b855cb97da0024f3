"""Delete old rows in short transactions, and record from when on the store is complete."""

from __future__ import annotations

import asyncio
import time
from functools import partial

import sqlalchemy as sa

from exchange.model.store.shard_transfer import ID_BITS
from exchange.model.store.shards import id_base, shard_number
from exchange.model.units import DAY_NS
from exchange.services.orders import records, trades
from exchange.services.orders.blocks import documents
from exchange.services.orders.config import Config
from exchange.services.orders.moves import rows_of
from exchange.services.orders.schema import HORIZONS, ORDERS, PAGES
from exchange.services.runtime.cold.lists import cold_of
from exchange.services.runtime.state.store import Store

UNFILLED, EXECUTED, UNDO = "unfilled", "executed", "undo"
"""Kinds of horizon. That of UNDO is no time, but the oldest event that the store can rewind to."""
PERIOD_S = 60.0
BLOCKS_AT_ONCE = 64


def in_shard(column: sa.Column[int], shard: int, after: int = -1) -> sa.ColumnElement[bool]:
    """Whether a place or id is of a shard, and above a number of that shard."""
    return column.between(id_base(shard) + after + 1, id_base(shard) + (1 << ID_BITS) - 1)


def horizon(db: sa.Connection, *kinds: str, shard: int | None = None) -> int:
    """The time before which rows of these kinds may be missing; 0 if none are."""
    query = sa.select(sa.func.max(HORIZONS.c.ts_ns)).where(HORIZONS.c.kind.in_(kinds))
    return db.scalar(query if shard is None else query.where(HORIZONS.c.shard == shard)) or 0


class OldPlaces:
    """The event positions that are too old for a rewind, whose rows may go to cold storage."""

    def __init__(self, db: sa.Connection) -> None:
        rows = db.execute(HORIZONS.select().filter_by(kind=UNDO))
        self.last: dict[int, int] = {row.shard: id_base(row.shard) + row.ts_ns for row in rows}

    def __contains__(self, place: int) -> bool:
        last = self.last.get(shard_number(abs(place)))
        return last is not None and place <= last


def raise_horizon(db: sa.Connection, shard: int, kind: str, ts_ns: int) -> None:
    """Record that rows before a time may be missing."""
    if ts_ns > horizon(db, kind, shard=shard):
        db.execute(HORIZONS.delete().filter_by(shard=shard, kind=kind))
        db.execute(HORIZONS.insert().values(shard=shard, kind=kind, ts_ns=ts_ns))


async def keep_purging(store: Store, config: Config) -> None:
    """Apply the retention until cancelled."""
    while True:
        await asyncio.sleep(PERIOD_S)
        await purge(store, config, time.time_ns())


async def forget_undo(store: Store, before_ns: int) -> None:
    """Give up rewinding in place to before a time."""
    for shard in store.positions:
        while await store.write(partial(_pages, shard=shard, before_ns=before_ns)):
            pass


async def purge(store: Store, config: Config, now_ns: int) -> None:
    """Delete what is too old at a time."""
    for days, executed, oldest in (
        (config.unfilled_days, False, _pages),
        (config.executed_days, True, _trades),
    ):
        before_ns = now_ns - days * DAY_NS
        steps = [partial(_orders, executed=executed, before_ns=before_ns)] + [
            partial(oldest, shard=shard, before_ns=before_ns) for shard in store.positions
        ]
        for step in steps if days else ():
            while await store.write(step):
                pass


def _orders(db: sa.Connection, *, executed: bool, before_ns: int) -> bool:
    if cold_of(db):  # its indexes cannot be changed
        return False
    ended = ORDERS.c.executed_ns if executed else ORDERS.c.unfilled_ns
    blocks = db.scalars(sa.select(ORDERS.c.data).where(ended < before_ns).limit(BLOCKS_AT_ONCE))
    ends = ((key, records.done(doc)) for block in blocks.all() for key, doc in documents(block))
    keys = [key for key, end in ends if end and end[0] == executed and end[1] < before_ns]
    if rows := records.rows(db, keys).values():
        records.delete(db, {one.id: one.record for row in rows for one in rows_of(db, row)})
        for shard in {shard_number(abs(key)) for key in keys}:
            kind = EXECUTED if executed else UNFILLED
            raise_horizon(db, shard, kind, max(row.ts_ns for row in rows) + 1)
    return bool(rows)


def _trades(db: sa.Connection, shard: int, before_ns: int) -> bool:
    first = [] if cold_of(db) else trades.first_rows(db, shard, 0, BLOCKS_AT_ONCE)
    if rows := [row for row in first if row.ts_ns < before_ns]:
        trades.delete(db, rows)
        raise_horizon(db, shard, EXECUTED, rows[-1].ts_ns + 1)
    return bool(rows)


def _pages(db: sa.Connection, shard: int, before_ns: int) -> bool:
    query = sa.select(PAGES.c.id, PAGES.c.ts_ns).where(in_shard(PAGES.c.id, shard))
    first = db.execute(query.order_by(PAGES.c.id).limit(BLOCKS_AT_ONCE)).all()
    if ids := [row.id for row in first if row.ts_ns < before_ns]:
        db.execute(PAGES.delete().where(PAGES.c.id.between(ids[0], ids[-1])))
        raise_horizon(db, shard, UNDO, ids[-1] - id_base(shard))
    return bool(ids)
