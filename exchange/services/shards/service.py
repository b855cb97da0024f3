"""The `shards` service. `exchange up --shards` runs the same code in its own process."""

from __future__ import annotations

from exchange.services.runtime import Context, Service
from exchange.services.runtime.definition import NoConfig
from exchange.services.shards.courier import run_courier


async def run(ctx: Context[NoConfig]) -> None:
    """Work while this copy holds the lease."""
    await ctx.lease()
    ctx.ready()
    await run_courier(ctx.client, ctx.alarm)


SERVICE = Service(
    run,
    summary="Finishes and repairs transfers and symbol moves between shards",
    if_configured=True,
)
