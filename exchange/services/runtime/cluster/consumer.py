"""Replicates a service's stored position, which holds back the nodes' retention."""

from __future__ import annotations

import asyncio

from exchange.client import AsyncClient, ClientError
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import CONSUMER_STEP_EVENTS, CONSUMERS, SHARD_STORES
from exchange.services.runtime.cluster.connections import log

PERIOD_S = 30.0
STEP_EVENTS = CONSUMER_STEP_EVENTS


class PositionReporter:
    """Reports a service's position in the event stream, so that nodes do not prune past it.

    `seq` is the last event whose results are durable. It reports nothing while `is_paused`.
    """

    def __init__(self, name: str, client: AsyncClient, records: Records) -> None:
        self.seq = 0
        self.is_paused = False
        self._name, self._client, self._records = name, client, records

    async def keep_reporting(self) -> None:
        """Register, then report progress until cancelled."""
        problem = ""
        while True:
            known = self._records.decoded_or(CONSUMERS, self._name, int, -STEP_EVENTS)
            is_due = known is None or not known <= self.seq < known + STEP_EVENTS
            if is_due and not self.is_paused:
                try:
                    await self._client.put_record(CONSUMERS, self._name, b"%d" % self.seq)
                except ClientError as error:
                    if error.reason != problem:
                        log.warning("%s cannot report its position: %s", self._name, error)
                    problem = error.reason
            await asyncio.sleep(PERIOD_S)


async def forget_consumer(client: AsyncClient, name: str) -> None:
    """Release the events kept for a service, and stop requiring its shard store in backups.

    It registers again if it runs.
    """
    if await client.get_record(SHARD_STORES, name):
        await client.delete_record(SHARD_STORES, name)
        if not await client.get_record(CONSUMERS, name):
            return
    await client.delete_record(CONSUMERS, name)
