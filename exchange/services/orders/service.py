"""The `orders` service."""

from __future__ import annotations

from exchange.services.orders.config import Config
from exchange.services.runtime import Context, Service


async def run(ctx: Context[Config]) -> None:
    """Store and serve. A configured database may be shared, so one copy runs."""
    from exchange.api.v1.order_history_service_pb2 import DESCRIPTOR
    from exchange.services.orders.catalog import InstrumentCatalog
    from exchange.services.orders.cold import move_old
    from exchange.services.orders.follower import ShardFollower
    from exchange.services.orders.retention import keep_purging
    from exchange.services.orders.rewinding import rewind_orders
    from exchange.services.orders.schema import MIGRATIONS
    from exchange.services.orders.servicer import OrderHistoryServicer
    from exchange.services.runtime.cold.mover import ColdMover

    if ctx.config.database:
        await ctx.lease()
    store = await ctx.open_store(MIGRATIONS, ctx.config.database, rewind=None)
    deletes = bool(ctx.config.executed_days)
    mover = await ColdMover.open(ctx, store, moves=not deletes)
    await ctx.rewind_store(store, rewind_orders)
    if deletes and await mover.oldest():
        ctx.alarm(
            "retention", "orders in cold storage are never deleted; remove orders.executed_days"
        )
    catalog = InstrumentCatalog()
    await store.read(catalog.load)
    followers = {shard.number: ShardFollower(shard, store, catalog) for shard in ctx.shards}
    for follower in followers.values():
        ctx.spawn(follower.run())
    servicer = OrderHistoryServicer(ctx, store, catalog, followers)
    await ctx.serve_grpc(DESCRIPTOR.services_by_name["OrderHistoryService"], servicer)
    await mover.start(move_old)
    ctx.ready()
    await keep_purging(store, ctx.config)


SERVICE = Service(
    run,
    Config,
    summary="history of orders, fills and trades",
    default=True,
    spans=True,
    rebuilds=True,
    extra="sql",
    needs=("sqlalchemy", "alembic"),
    schema="exchange.services.orders.schema",
)
