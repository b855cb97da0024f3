"""The `consolidator` service."""

from __future__ import annotations

from exchange.services.consolidator.config import Config
from exchange.services.runtime import Context, Service


async def run(ctx: Context[Config]) -> None:
    """Follow the configured feeds while this copy holds the lease."""
    from exchange.services.consolidator.assembly import consolidate

    await consolidate(ctx)


SERVICE = Service(
    run,
    Config,
    summary="Outside feeds, the consolidated book and tape, and index prices",
    if_configured=True,
    spans=True,
    extra="sql",
    needs=("sqlalchemy", "alembic"),
    schema="exchange.services.consolidator.history",
)
