"""Move old trades and journal rows to cold storage, once for each way in which they are read."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from functools import partial
from itertools import takewhile
from typing import Any

import sqlalchemy as sa

from exchange.model.units import NS_PER_S
from exchange.services.clearing.books.tables import JOURNAL, TRADES
from exchange.services.runtime.cold.lists import GroupedColdList, NewChunk, RankedColdList
from exchange.services.runtime.cold.mover import ColdMover
from exchange.services.runtime.state import bulk

STEP_ROWS = 16_384

ALL_TRADES = RankedColdList("trades", 10, day=2)
ACCOUNT_TRADES = GroupedColdList("account trades", day=2)
INSTRUMENT_TRADES = GroupedColdList("instrument trades")
"""Only the number, price, quantity and status."""
TRADE_NUMBERS = RankedColdList("trade numbers", 12)
"""The id and number of each trade whose two differ."""

ALL_ENTRIES = RankedColdList("journal", 10, day=2)
ACCOUNT_ENTRIES = GroupedColdList("account journal", day=2)
COSTS = GroupedColdList("costs")
"""For each unit, the ids of some journal rows that give it a cost."""

Rows = list[sa.Row[Any]]


async def move_old(mover: ColdMover, before_ns: int) -> None:
    """Move the trades from before a time, and the journal from before its date."""
    day = datetime.fromtimestamp(before_ns // NS_PER_S, UTC).date().isoformat()
    await _move(mover, TRADES.select(), lambda row: row.ts_ns < before_ns, _of_trades)
    entries = JOURNAL.select().where(JOURNAL.c.kind != "split")  # `last_outdated_trade` reads these
    await _move(mover, entries, lambda row: row.date < day, _of_entries)


async def _move(
    mover: ColdMover,
    query: sa.Select[Any],
    is_old: Callable[[sa.Row[Any]], bool],
    pack: Callable[[Rows], Iterator[NewChunk]],
) -> None:
    key = query.selected_columns.id
    first = query.order_by(key).limit(STEP_ROWS)

    def delete(rows: Rows, db: sa.Connection) -> None:
        now = db.execute(query.where(key.between(rows[0].id, rows[-1].id))).all()
        same = sorted((row.id,) for row in set(rows).intersection(now))
        bulk.delete(db, key.table.name, ["id"], same)

    while rows := list(takewhile(is_old, await mover.store.rows(first))):
        await mover.move(pack(rows), partial(delete, rows))


def _of_trades(rows: Rows) -> Iterator[NewChunk]:
    yield from ALL_TRADES.chunks(map(tuple, rows))
    yield from ACCOUNT_TRADES.chunks(
        ((account,), tuple(row)) for row in rows for account in {row.buyer, row.seller}
    )
    yield from INSTRUMENT_TRADES.chunks(
        ((row.instrument,), (row.id, row.price, row.qty, row.status)) for row in rows
    )
    yield from TRADE_NUMBERS.chunks((row.trade_id, row.id) for row in rows if row.trade_id)


def _of_entries(rows: Rows) -> Iterator[NewChunk]:
    yield from ALL_ENTRIES.chunks(map(tuple, rows))
    yield from ACCOUNT_ENTRIES.chunks(((row.account,), tuple(row)) for row in rows)
    costs = {row.unit: row.id for row in rows if row.value is not None}
    yield from COSTS.chunks(((unit,), (number,)) for unit, number in costs.items())
