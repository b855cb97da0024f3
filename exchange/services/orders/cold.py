"""Move finished orders, trades and their indexes to cold storage.

Only rows from before the oldest undo page move, so a rewind in place never changes a moved row.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from itertools import chain, takewhile
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.model.store.shards import id_base, shard_number
from exchange.services.orders import client_id_index, records, time_index, trades
from exchange.services.orders.blocks import documents
from exchange.services.orders.ownership import shards_of
from exchange.services.orders.retention import OldPlaces, forget_undo
from exchange.services.orders.schema import ALIASES, KEYS_AT_ONCE, ORDERS
from exchange.services.orders.segments import Key, SegmentedIndex
from exchange.services.orders.time_index import TimeIndex
from exchange.services.runtime.cold.lists import Group, GroupedColdList, Row
from exchange.services.runtime.cold.mover import ColdMover
from exchange.services.runtime.state import bulk

STEP_BLOCKS = 512
STEP_ROWS = 16_384
STEP_ENTRIES = 131_072
"""They bound the memory of one move, and how long it holds up the store's writer."""


async def move_old(mover: ColdMover, before_ns: int) -> None:
    """Move what ended before a time."""
    await forget_undo(mover.store, before_ns)
    old = await mover.store.read(OldPlaces)
    for ended in (ORDERS.c.unfilled_ns, ORDERS.c.executed_ns):
        await _move_orders(mover, ended, before_ns, old)
    for shard in shards_of(mover.store):
        await _move_trades(mover, shard, before_ns, old)

    def named_early(columns: Any) -> Any:
        spans = (columns.place.between(id_base(shard), last) for shard, last in old.last.items())
        return sa.or_(columns.place < 0, *spans)

    for index in (
        _Index(
            time_index.INDEX, time_index.COLD, lambda columns: columns.ts_ns < before_ns, _of_run
        ),
        _Index(client_id_index.INDEX, client_id_index.COLD, named_early, _of_name),
    ):
        await _move_index(mover, index, old)


async def _move_orders(
    mover: ColdMover, ended: sa.Column[int], before_ns: int, old: OldPlaces
) -> None:
    """An open order stays in its block, which loses the others."""
    query = sa.select(ended, ORDERS.c.id, ORDERS.c.data).where(ended < before_ns)
    page = query = query.order_by(ended, ORDERS.c.id).limit(STEP_BLOCKS)

    def is_due(key: int, doc: bytes) -> bool:
        end, base = records.done(doc), id_base(shard_number(abs(key)))
        return end is not None and end[1] < before_ns and base + records.changed_at(doc) in old

    def read(db: sa.Connection) -> tuple[Key, dict[int, bytes], list[Row]]:
        blocks = db.execute(page).all()
        docs = dict(one for block in blocks for one in documents(block.data) if is_due(*one))
        keys, aliases = list(docs), list[Row]()
        for at in range(0, len(keys), KEYS_AT_ONCE):
            own = ALIASES.c.order_id.in_(keys[at : at + KEYS_AT_ONCE])
            aliases += map(tuple, db.execute(ALIASES.select().where(own)))
        return tuple(blocks[-1][:2]) if blocks else (), docs, aliases

    while True:
        last, docs, aliases = await mover.store.read(read)
        if not last:
            return
        if docs:
            chunks = chain(records.COLD.chunks(docs.items()), records.COLD_ALIASES.chunks(aliases))
            await mover.move(chunks, partial(_delete_orders, docs, aliases))
        page = query.where(sa.tuple_(ended, ORDERS.c.id) > last)


def _delete_orders(docs: dict[int, bytes], aliases: list[Row], db: sa.Connection) -> None:
    now = records.BLOCKS.load(db, docs)
    records.BLOCKS.shrink(db, [key for key, doc in docs.items() if now.get(key) == doc])
    bulk.delete(db, ALIASES.name, ("order_id", "place"), [row[:2] for row in aliases])


async def _move_trades(mover: ColdMover, shard: int, before_ns: int, old: OldPlaces) -> None:
    def read(db: sa.Connection) -> tuple[list[tuple[int, bytes]], list[Row]]:
        docs = trades.BLOCKS.between(db, id_base(shard), id_base(shard + 1) - 1, 2 * STEP_BLOCKS)
        rows = (trades.StoredTrade.of(*one) for one in docs)
        due = list(takewhile(lambda row: row.ts_ns < before_ns and row.place in old, rows))
        return docs[: len(due)], [(x.event.trade_id, x.place) for x in due if not x.is_revision]

    while True:
        docs, ids = await mover.store.read(read)
        if not docs:
            return
        chunks = chain(trades.COLD.chunks(docs), trades.COLD_IDS.chunks(ids))
        await mover.move(chunks, partial(trades.BLOCKS.shrink, keys=[place for place, _ in docs]))


class _Index(NamedTuple):
    """How one index of the order store moves to cold storage.

    `maybe_old` narrows the scan. `unpack` gives a row's group, entries and last place.
    """

    local: SegmentedIndex
    cold: GroupedColdList
    maybe_old: Callable[[Any], sa.ColumnElement[bool]]
    unpack: Callable[[sa.Row[Any]], tuple[Group, Sequence[Row], int]]


def _of_run(row: sa.Row[Any]) -> tuple[Group, Sequence[Row], int]:
    kind, entries = (
        row.kind % time_index.INDEX.stride,
        list(time_index.ENTRY.iter_unpack(row.entries)),
    )
    has_fills = TimeIndex.FILLS_OF_MEMBER <= kind <= TimeIndex.FILLS_OF_ORDERS
    return (kind, row.owner, row.part), entries, entries[-1][1] >> has_fills


def _of_name(row: sa.Row[Any]) -> tuple[Group, Sequence[Row], int]:
    entries = list(client_id_index.ENTRY.iter_unpack(row.entries))
    return (row.member_id % client_id_index.INDEX.stride, row.stem), entries, max(entries)[0]


async def _move_index(mover: ColdMover, index: _Index, old: OldPlaces) -> None:
    """A row that a merge takes to another segment meanwhile stays, and moves the next time."""
    table, columns = index.local.table, list(index.local.table.primary_key)
    after: Key | None = None
    keys: list[Key] = []
    entries: list[tuple[Group, Row]] = []

    def read(db: sa.Connection) -> Key | None:
        """Look at the next rows, of which few may be old. Returns the last; None at the end."""
        rest = table.select().where(sa.tuple_(*columns) > after) if after else table.select()
        rest = rest.order_by(*columns)
        page = rest.limit(STEP_ROWS).subquery()
        for row in db.execute(
            page.select().where(index.maybe_old(page.c)).order_by(*page.primary_key)
        ):
            group, own, place = index.unpack(row)
            if place in old:
                keys.append(key := tuple(row[: len(columns)]))
                entries.extend((group, entry) for entry in own)
                if len(keys) >= STEP_ROWS or len(entries) >= STEP_ENTRIES:
                    return key
        last = db.execute(rest.with_only_columns(*columns).offset(STEP_ROWS - 1).limit(1)).first()
        return tuple(last) if last else None

    while True:
        after = await mover.store.read(read)
        if keys and (after is None or after == keys[-1]):
            delete = partial(
                bulk.delete, table=table.name, key=[x.name for x in columns], keys=keys
            )
            await mover.move(index.cold.chunks(entries), delete)
            keys, entries = [], []
        if after is None:
            return
