"""Take the store back after a fork, or empty it for a rebuild. The list of losses stays."""

from __future__ import annotations

import sqlalchemy as sa

from exchange.services.orders import lost
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.moves import handed_over
from exchange.services.orders.retention import UNDO, horizon
from exchange.services.orders.schema import LOST, MOVED, TABLES
from exchange.services.runtime import Position
from exchange.services.runtime.cold.lists import cold_of
from exchange.services.runtime.state.rewinding import Rewind
from exchange.services.runtime.state.store_rewind import RewindResult, copy_aside


def rewind_orders(db: sa.Connection, rewind: Rewind, owner: int = 0) -> RewindResult:
    """Rewind in place if the earlier states of the orders are still kept; else start over.

    `owner` is the shard that `rewind` calls number 0.
    """
    catalog, positions, fills, orders = InstrumentCatalog(), {}, 0, 0
    catalog.load(db)
    going_back = {owner + shard: rewind.kept[shard] for shard in rewind.forks}
    can_undo = bool(going_back) and all(
        kept >= horizon(db, UNDO, shard=shard) for shard, kept in going_back.items()
    )
    for shard, fork in rewind.forks.items():
        kept = rewind.kept[shard]
        positions[shard] = Position(kept, fork.fork_ts_ns if kept == fork.fork_seq else 0)
        tail = lost.LostTail(
            db, owner + shard, catalog, going_back, fork.fork_ts_ns, is_shard_copy=bool(owner)
        )
        fills += tail.take_fills()
        if can_undo:
            orders += tail.take_orders(rewind.held[shard].seq)
    listed = "`exctl order lost` lists"
    if can_undo:
        return RewindResult(f"{listed} the {orders} orders and {fills} fills affected", positions)
    for table in derived_tables(db):
        copy_aside(db, table.name, rewind.tag)
        db.execute(table.delete())
    outcome = f"rebuilding from the first event; the former rows are in *_before_{rewind.tag}"
    if rewind.forks:
        outcome += f"; {listed} the {fills} lost fills, but no orders"
    return RewindResult(outcome, dict.fromkeys(rewind.held, Position()))


def derived_tables(db: sa.Connection) -> list[sa.TableClause]:
    """The tables that a new start from the first event empties."""
    kept, cold = {LOST} if handed_over(db) else {LOST, MOVED}, cold_of(db)
    tables = (one for one in TABLES.sorted_tables if one not in kept)
    return [*tables, *([cold.catalog] if cold else ())]
