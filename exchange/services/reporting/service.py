"""The `reporting` service."""

from __future__ import annotations

from exchange.services.reporting.config import Config
from exchange.services.runtime import Context, Service


async def run(ctx: Context[Config]) -> None:
    """Serve reports. The service keeps no state."""
    from exchange.api.v1.reporting_service_pb2 import DESCRIPTOR
    from exchange.services.reporting.servicer import ReportingServicer

    await ctx.serve_grpc(DESCRIPTOR.services_by_name["ReportingService"], ReportingServicer(ctx))
    ctx.ready()
    await ctx.forever()


SERVICE = Service(
    run,
    Config,
    summary="regulatory reports",
    default=True,
    extra="compliance",
    needs=("pyarrow",),
    rereads_config=True,
)
