"""Delete old rows in short transactions, and record from when on the store is complete."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial

import sqlalchemy as sa

from exchange.model.store.shard_transfer import ID_BITS
from exchange.model.store.shards import id_base, shard_number
from exchange.model.units import DAY_NS
from exchange.services.orders import records, trades
from exchange.services.orders.blocks import documents
from exchange.services.orders.config import Config
from exchange.services.orders.moves import rows_of
from exchange.services.orders.ownership import shards_of
from exchange.services.orders.records import StoredOrder
from exchange.services.orders.schema import HORIZONS, ORDERS, PAGES
from exchange.services.runtime.cold.lists import cold_of
from exchange.services.runtime.state.store import Store

UNFILLED, EXECUTED, UNDO = "unfilled", "executed", "undo"
"""Kinds of horizon. That of UNDO is no time, but the oldest event that the store can rewind to."""
PERIOD_S = 60.0
BLOCKS_AT_ONCE = 64
SHARED_MAX = 4096
"""How many expired orders with rows in other stores one purge returns."""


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
    for shard in shards_of(store):
        while await store.write(partial(_pages, shard=shard, before_ns=before_ns)):
            pass


async def purge(
    store: Store,
    config: Config,
    now_ns: int,
    is_shared: Callable[[StoredOrder], bool] = lambda _: False,
) -> dict[int, str]:
    """Delete what is too old at a time.

    An order that `is_shared` with another store stays. Returns their keys and kinds of horizon.
    """
    shared: dict[int, str] = {}
    for days, executed, oldest in (
        (config.unfilled_days, False, _pages),
        (config.executed_days, True, _trades),
    ):
        before_ns = now_ns - days * DAY_NS
        steps: list[Callable[[sa.Connection], bool]] = [
            _OrderPurge(shared, is_shared, executed=executed, before_ns=before_ns).step,
            *(partial(oldest, shard=shard, before_ns=before_ns) for shard in shards_of(store)),
        ]
        for step in steps if days else ():
            while await store.write(step):
                pass
    return shared


class _OrderPurge:
    """One pass over the blocks that have expired orders with, or without, a fill."""

    def __init__(
        self,
        shared: dict[int, str],
        is_shared: Callable[[StoredOrder], bool],
        *,
        executed: bool,
        before_ns: int,
    ) -> None:
        self._shared, self._is_shared = shared, is_shared
        self._executed, self._before_ns = executed, before_ns
        self._ended = ORDERS.c.executed_ns if executed else ORDERS.c.unfilled_ns
        self._kind = EXECUTED if executed else UNFILLED
        self._after = 0, 0

    def step(self, db: sa.Connection) -> bool:
        """Purge the next blocks. Returns whether there were any."""
        if cold_of(db):  # its indexes cannot be changed
            return False
        order = self._ended, ORDERS.c.id
        due = self._ended < self._before_ns, sa.tuple_(*order) > self._after
        query = sa.select(*order, ORDERS.c.data).where(*due).order_by(*order)
        if not (blocks := db.execute(query.limit(BLOCKS_AT_ONCE)).all()):
            return False
        self._after = blocks[-1][0], blocks[-1].id
        keys = [key for one in blocks for key, doc in documents(one.data) if self._is_due(doc)]
        rows = []
        for row in records.rows(db, keys).values():
            if not self._is_shared(row.record):
                rows.append(row)
            elif len(self._shared) < SHARED_MAX:
                self._shared[row.id] = self._kind
        records.delete(db, {one.id: one.record for row in rows for one in rows_of(db, row)})
        for shard in {shard_number(abs(row.id)) for row in rows}:
            raise_horizon(db, shard, self._kind, max(row.ts_ns for row in rows) + 1)
        return True

    def _is_due(self, doc: bytes) -> bool:
        end = records.done(doc)
        return end is not None and end[0] == self._executed and end[1] < self._before_ns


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
