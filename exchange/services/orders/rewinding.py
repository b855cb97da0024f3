"""Take the store back after a fork, or empty it for a rebuild. The list of losses stays."""

from __future__ import annotations

import sqlalchemy as sa

from exchange.services.orders import lost
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.retention import UNDO, horizon
from exchange.services.orders.schema import LOST, TABLES
from exchange.services.runtime import Position
from exchange.services.runtime.cold.lists import cold_of
from exchange.services.runtime.state.rewinding import Rewind
from exchange.services.runtime.state.store_rewind import RewindResult, copy_aside


def rewind_orders(db: sa.Connection, rewind: Rewind) -> RewindResult:
    """Rewind in place if the earlier states of the orders are still kept; else start over."""
    catalog, positions, fills, orders = InstrumentCatalog(), {}, 0, 0
    catalog.load(db)
    can_undo = bool(rewind.forks) and all(
        rewind.kept[shard] >= horizon(db, UNDO, shard=shard) for shard in rewind.forks
    )
    going_back = {shard: rewind.kept[shard] for shard in rewind.forks}
    for shard, fork in rewind.forks.items():
        kept = rewind.kept[shard]
        positions[shard] = Position(kept, fork.fork_ts_ns if kept == fork.fork_seq else 0)
        tail = lost.LostTail(db, shard, catalog, going_back, fork.fork_ts_ns)
        fills += tail.take_fills()
        if can_undo:
            orders += tail.take_orders()
    listed = "`exctl order lost` lists"
    if can_undo:
        return RewindResult(f"{listed} the {orders} orders and {fills} fills affected", positions)
    cold = cold_of(db)
    for table in (*TABLES.sorted_tables, *([cold.catalog] if cold else ())):
        if table is not LOST:
            copy_aside(db, table.name, rewind.tag)
            db.execute(table.delete())
    outcome = f"rebuilding from the first event; the former rows are in *_before_{rewind.tag}"
    if rewind.forks:
        outcome += f"; {listed} the {fills} lost fills, but no orders"
    return RewindResult(outcome, dict.fromkeys(rewind.held, Position()))
