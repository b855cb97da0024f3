"""The `algos` service."""

from __future__ import annotations

from exchange.services.algos.config import Config
from exchange.services.runtime import Context, Service


async def run(ctx: Context[Config]) -> None:
    """Work parent orders and make markets while this copy holds the lease."""
    from exchange.api.v1.algo_service_pb2 import DESCRIPTOR
    from exchange.services.algos.archive import MIGRATIONS, AlgoArchive
    from exchange.services.algos.making.hosted import start_makers
    from exchange.services.algos.making.obligations import MakerObligations
    from exchange.services.algos.parent_runner import ParentOrderRunner
    from exchange.services.algos.rewind import set_lost_documents_aside
    from exchange.services.algos.servicer import AlgoServicer
    from exchange.services.algos.venues.markets import RoutedMarkets

    archive = AlgoArchive(await ctx.open_store(MIGRATIONS, url=ctx.config.database))
    markets = await RoutedMarkets.open(ctx)
    await ctx.lease()
    await set_lost_documents_aside(ctx, archive)
    desk = ParentOrderRunner(ctx, markets, archive)
    servicer = AlgoServicer(ctx, desk, MakerObligations(ctx, archive))
    start_makers(ctx)
    await ctx.serve_grpc(DESCRIPTOR.services_by_name["AlgoService"], servicer)
    ctx.ready()
    await ctx.forever()


SERVICE = Service(
    run,
    Config,
    summary="Execution algorithms, smart routing and market making",
    default=True,
    spans=True,
    extra="sql",
    needs=("sqlalchemy", "alembic"),
    schema="exchange.services.algos.archive",
)
