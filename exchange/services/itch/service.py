"""The `itch` service: one line of the feed. Run a second copy for line B."""

from __future__ import annotations

from collections.abc import Iterator

from exchange.config.address import is_loopback
from exchange.errors import OperatorFault
from exchange.feeds.market.order_queues import NEEDS_NATIVE
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.venue.findings import Finding
from exchange.services.itch.config import Config
from exchange.services.runtime import Context, Service


async def run(ctx: Context[Config]) -> None:
    """Publish until cancelled."""
    if not NATIVE_SCAN:
        raise OperatorFault(f"the ITCH feed {NEEDS_NATIVE}")
    from exchange.services.itch.publisher import publish

    for finding in review(ctx):
        ctx.announce(f"itch: {finding.problem}; {finding.fix}")
    await publish(ctx)


def review(ctx: Context[Config]) -> Iterator[Finding]:
    """What `exctl doctor` lists."""
    config = ctx.config
    if not is_loopback(config.interface) and not (config.replay_listen and config.snapshot_listen):
        yield Finding(
            "itch",
            f"the feed is sent on {config.interface}, but other hosts get no replay or snapshot",
            f"set itch.replay_listen and itch.snapshot_listen to {config.interface}:PORT",
            serious=True,
        )


SERVICE = Service(
    run,
    Config,
    summary="ITCH 5.0 over MoldUDP64 multicast",
    default=NATIVE_SCAN,
    rebuilds=True,
    review=review,
)
