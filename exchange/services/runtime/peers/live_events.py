"""Follows rare events for a gateway's connected clients, without a stored position."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from exchange.client import ClientError, SeqNotAvailableError
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import Kinds
from exchange.services.runtime.cluster.reference_data import QUIET_MS
from exchange.services.runtime.shard import Shard

RETRY_S = 1.0

log = logging.getLogger("lockstep.services")


async def follow_live(
    shard: Shard, seq: int, kinds: Kinds, take: Callable[[Shard, EventBatch], None]
) -> None:
    """Pass on the batches after `seq` (0 = from now on), through outages."""
    while True:
        try:
            if not seq:
                await shard.sync()
                seq = shard.directory_position.seq
            async with shard.client.events(seq, kinds=kinds, quiet_ms=QUIET_MS) as pages:
                async for page in pages:
                    if page.batches and page.position.seq > shard.directory_position.seq:
                        await shard.sync()  # an event may be of an account that is new
                    for batch in page.batches:
                        take(shard, batch)
                    seq = page.position.seq
        except ClientError as error:
            log.info("live account events are interrupted: %s", error)
            if isinstance(error, SeqNotAvailableError):  # after a fork, go on from the present
                seq = 0
        await asyncio.sleep(RETRY_S)
