"""The `orders` service."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from exchange.model.venue.findings import Finding
from exchange.services.orders.config import Config
from exchange.services.runtime import Context, Service

if TYPE_CHECKING:
    import sqlalchemy as sa

    from exchange.services.orders.catalog import InstrumentCatalog
    from exchange.services.orders.coverage import ShardCoverage
    from exchange.services.runtime.state.store import Store

_COVERAGE: WeakKeyDictionary[Context[Config], Iterable[ShardCoverage]] = WeakKeyDictionary()
"""Of the running home copies, for `review`."""


async def run(ctx: Context[Config]) -> None:
    """Store and serve. A configured database may be shared, so one copy runs on each shard."""
    from exchange.services.orders.catalog import InstrumentCatalog
    from exchange.services.orders.cold import move_old
    from exchange.services.orders.ownership import claim
    from exchange.services.orders.rewinding import rewind_orders
    from exchange.services.orders.schema import DEFERRED, MIGRATIONS, PAGE_BYTES
    from exchange.services.runtime.cold.mover import ColdMover

    if ctx.config.database:
        await ctx.lease()
    store = await ctx.open_store(
        MIGRATIONS, ctx.config.database, rewind=None, deferred=DEFERRED, page_bytes=PAGE_BYTES
    )
    await claim(store, ctx.shard_number, is_sharded=ctx.is_sharded)
    deletes = bool(ctx.config.executed_days)
    mover = await ColdMover.open(ctx, store, moves=not deletes)
    await ctx.rewind_store(store, partial(rewind_orders, owner=ctx.shard_number))
    if deletes and await mover.oldest():
        ctx.alarm(
            "retention", "orders in cold storage are never deleted; remove orders.executed_days"
        )
    catalog = InstrumentCatalog()
    await store.read(catalog.load)
    await (_serve_shard if ctx.is_shard_copy else _serve_venue)(ctx, store, catalog)
    await mover.start(move_old)
    ctx.ready()
    await ctx.forever()


async def _serve_venue(ctx: Context[Config], store: Store, catalog: InstrumentCatalog) -> None:
    from exchange.api.v1.order_history_service_pb2 import DESCRIPTOR
    from exchange.services.orders.coverage import ShardCoverage
    from exchange.services.orders.servicer import OrderHistoryServicer
    from exchange.services.orders.shared_retention import VenueRetention

    shards = {shard.number: ShardCoverage(ctx, shard, store, catalog) for shard in ctx.shards}
    for coverage in shards.values():
        await coverage.start()
    _COVERAGE[ctx] = shards.values()
    ctx.cleanup.callback(_COVERAGE.pop, ctx)
    followers = {number: coverage.follower for number, coverage in shards.items()}
    servicer = OrderHistoryServicer(ctx, store, catalog, followers, shards)
    await ctx.serve_grpc(DESCRIPTOR.services_by_name["OrderHistoryService"], servicer)
    ctx.spawn(VenueRetention(ctx, store, shards).keep_purging())


async def _serve_shard(ctx: Context[Config], store: Store, catalog: InstrumentCatalog) -> None:
    from exchange.api.v1.order_history_service_pb2 import DESCRIPTOR
    from exchange.services.orders.shard_servicer import HomeOnlyServicer, OrderShardServicer

    servicer, apis = OrderShardServicer(ctx, store, catalog), DESCRIPTOR.services_by_name
    ctx.spawn(servicer.follow())
    await ctx.serve_grpc(
        apis["OrderShardService"], servicer, apis["OrderHistoryService"], HomeOnlyServicer()
    )
    ctx.spawn(servicer.restore_record())
    ctx.spawn(servicer.keep_purging())


def review(ctx: Context[Config]) -> Iterator[Finding]:
    """The shards whose copy runs, but cannot take over."""
    from exchange.services.orders.coverage import HAS_EARLIER_ROWS

    for coverage in _COVERAGE.get(ctx, ()):
        if coverage.obstacle:
            name = coverage.shard.name
            fix = (
                f"in the services.toml of {name}, set grpc_listen.orders, and `database` and "
                "[cold_storage] if the home shard has them"
            )
            if coverage.obstacle == HAS_EARLIER_ROWS:
                fix = (
                    "restore the home store that handed the shard over. Otherwise move the "
                    "present one aside and keep it: a new one lists all that the copy has"
                )
            yield Finding(
                "services",
                f"the home shard still stores the orders of {name}, in place of the copy there: "
                f"{coverage.obstacle}",
                fix,
            )


def _handed_over(db: sa.Connection) -> set[int]:
    import sqlalchemy as sa

    from exchange.services.orders.moves import handed_over
    from exchange.services.orders.schema import HORIZONS

    return handed_over(db) if sa.inspect(db).has_table(HORIZONS.name) else set()


SERVICE = Service(
    run,
    Config,
    summary="history of orders, fills and trades",
    default=True,
    spans=True,
    splits=True,
    handed_over=_handed_over,
    rebuilds=True,
    review=review,
    extra="sql",
    needs=("sqlalchemy", "alembic"),
    schema="exchange.services.orders.schema",
)
