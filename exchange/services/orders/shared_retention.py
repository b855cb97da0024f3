"""The home copy's retention, which also deletes the orders that have rows in several stores.

Those are the orders that moved between shards, or changed after a hand-over. An order's last row
goes after its others, so an interrupted deletion is found again, and never shows it as open.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Mapping

import sqlalchemy as sa

from exchange.model.store.shards import shard_number
from exchange.services.orders import retention
from exchange.services.orders.config import Config
from exchange.services.orders.coverage import ShardCoverage
from exchange.services.orders.imports import forget_orders
from exchange.services.orders.moves import known_rows, rows_of
from exchange.services.orders.records import OrderRow
from exchange.services.orders.remote_shard import CopyUnavailable, RemoteShard
from exchange.services.orders.retention import EXECUTED, UNFILLED
from exchange.services.orders.shard_reads import Deletion, in_parts
from exchange.services.runtime import Context
from exchange.services.runtime.cold.objects import ColdUnavailable
from exchange.services.runtime.state.store import Store


class VenueRetention:
    """Deletes the home store's old rows, and the expired orders that it shares with others."""

    def __init__(
        self, ctx: Context[Config], store: Store, shards: Mapping[int, ShardCoverage]
    ) -> None:
        self._ctx, self._store, self._shards = ctx, store, shards

    async def keep_purging(self) -> None:
        """Apply the retention until cancelled."""
        while True:
            await asyncio.sleep(retention.PERIOD_S)
            try:
                await self.purge(time.time_ns())
            except (CopyUnavailable, ColdUnavailable) as error:  # they have their own alarms
                self._ctx.log.info("expired orders stay until the next purge: %s", error.message)

    async def purge(self, now_ns: int) -> None:
        """Delete what is too old here at a time, or in a copy. Raises CopyUnavailable."""
        copies = {number: one.remote for number, one in self._shards.items() if one.is_handed_over}
        expired = await retention.purge(
            self._store, self._ctx.config, now_ns, lambda order: bool(copies and order.arrived_in)
        )
        for number in copies:
            expired |= (await self._shards[number].sync(catch_up=False)).expired
        if expired:
            await self._delete(expired, copies)

    async def _delete(self, expired: Mapping[int, str], copies: Mapping[int, RemoteShard]) -> None:
        def read(db: sa.Connection) -> dict[int, list[OrderRow]]:
            return {key: rows_of(db, row) for key, row in known_rows(db, expired).items()}

        orders = await self._store.read(read)
        rows = [row for chain in orders.values() for row in chain]
        horizons: defaultdict[int, dict[str, int]] = defaultdict(lambda: {UNFILLED: 0, EXECUTED: 0})
        for key, (first, *_) in orders.items():
            own = horizons[shard_number(key)]
            own[expired[key]] = max(own[expired[key]], first.ts_ns + 1)

        async def delete_in_copies(keys: list[int]) -> None:
            for number, copy in copies.items():
                since = horizons[number]
                for part in in_parts([key for key in keys if shard_number(key) == number]):
                    await copy.delete(Deletion(part, since[UNFILLED], since[EXECUTED]))

        def delete(db: sa.Connection) -> None:
            forget_orders(db, rows)
            for number, since in horizons.items():
                for kind, ts_ns in since.items():
                    retention.raise_horizon(db, number, kind, ts_ns)

        await delete_in_copies([row.id for row in rows if row.id not in expired])
        await self._store.write(delete)
        await delete_in_copies(list(expired))
