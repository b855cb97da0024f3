"""The `itch` service: one line of the feed. Run a second copy for line B."""

from __future__ import annotations

from exchange.errors import OperatorFault
from exchange.feeds.market.order_queues import NEEDS_NATIVE
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.services.itch.config import Config
from exchange.services.runtime import Context, Service


async def run(ctx: Context[Config]) -> None:
    """Publish until cancelled."""
    if not NATIVE_SCAN:
        raise OperatorFault(f"the ITCH feed {NEEDS_NATIVE}")
    from exchange.services.itch.publisher import publish

    await publish(ctx)


SERVICE = Service(
    run, Config, summary="ITCH 5.0 over MoldUDP64 multicast", default=NATIVE_SCAN, rebuilds=True
)
