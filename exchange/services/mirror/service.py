"""The `mirror` service. `exchange up --shards` runs the same code in its own process."""

from __future__ import annotations

from exchange.services.mirror.copier import run_mirror
from exchange.services.runtime import Context, Service
from exchange.services.runtime.definition import NoConfig


async def run(ctx: Context[NoConfig]) -> None:
    """Mirror while this copy holds the lease."""
    await ctx.lease()
    ctx.ready()
    await run_mirror(ctx.client, ctx.alarm)


SERVICE = Service(
    run, summary="Copies the directory, members, limits and keys to all shards", if_configured=True
)
