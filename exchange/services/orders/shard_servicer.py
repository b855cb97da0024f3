"""The copy of the service on a shard other than home, which stores that shard's rows."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from typing import Any, NoReturn

import msgspec
import sqlalchemy as sa

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.client import SeqNotAvailableError
from exchange.errors import NotServing, OperatorFault
from exchange.rpc.call import Call
from exchange.services.orders import records, retention
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.config import Config
from exchange.services.orders.follower import ShardFollower
from exchange.services.orders.ownership import is_recorded, record_in_use
from exchange.services.orders.records import StoredOrder
from exchange.services.orders.rewinding import derived_tables
from exchange.services.orders.schema import LOST
from exchange.services.orders.shard_reads import (
    INCOMPLETE,
    AnyRead,
    CopyState,
    Deletion,
    Progress,
    Retention,
    SyncRequest,
)
from exchange.services.runtime import Context, Position
from exchange.services.runtime.cold.lists import cold_of
from exchange.services.runtime.peers.order_history import HOME_ONLY
from exchange.services.runtime.peers.shard_copies import decoded
from exchange.services.runtime.state.store import Store

IN_USE = "in use"
"""The store's mark that a home copy has handed the shard over."""

RETRY_S = 10.0


class OrderShardServicer:
    """Follows one shard, and serves its rows to the home copy through OrderShardService.

    Until the store is in use, the home copy's position holds back the shard's retention. From then
    on, rows expire by the home copy's settings, which so apply to the whole venue.
    """

    def __init__(self, ctx: Context[Config], store: Store, catalog: InstrumentCatalog) -> None:
        self._ctx, self._store, self._number = ctx, store, ctx.shard_number
        self._follower = ShardFollower(ctx.home, store, catalog)
        self._retentions: set[Retention] = set()
        self._expired: dict[int, str] = {}
        self._lost_rows: int | None = None

    @property
    def _is_in_use(self) -> bool:
        """A new or restored store lacks the mark until the home copy calls."""
        return IN_USE in self._store.marks or is_recorded(self._ctx.home, self._ctx.name)

    async def follow(self) -> None:
        """Store the shard's events until cancelled."""
        self._ctx.home.pause_reports(is_paused=IN_USE not in self._store.marks)
        try:
            await self._follower.run()
        except SeqNotAvailableError as error:
            if self._is_in_use:
                raise OperatorFault(
                    f"the order store ends at event {self._store.position.seq}, and the next ones "
                    "are pruned. Put the nodes' archive back, or restore a newer backup of the "
                    "store. Otherwise move the store aside and keep it: a new one begins with the "
                    "open orders, and lacks the other rows since the hand-over"
                ) from error
            await self._store.move(_empty)  # no events were kept for it, and it has no reader
            raise

    async def restore_record(self) -> None:
        """Write the record of a store in use again, in case a fork has taken it back."""
        ctx = self._ctx
        while IN_USE in self._store.marks and not is_recorded(ctx.home, ctx.name):
            if problem := await record_in_use(ctx.home, ctx.name):
                ctx.log.warning("%s", problem)
                await asyncio.sleep(RETRY_S)

    async def keep_purging(self) -> None:
        """Apply the retention until cancelled."""
        while True:
            await asyncio.sleep(retention.PERIOD_S)
            await self.purge(time.time_ns())

    async def purge(self, now_ns: int) -> None:
        """Delete what is too old for every home copy that has called since the last time."""
        wanted, self._retentions = self._retentions, set()
        if not self._is_in_use:  # its rows are also at home
            wanted = {Retention(self._ctx.config.unfilled_days, self._ctx.config.executed_days, 0)}
        if not wanted:
            return
        config = Config(
            unfilled_days=_longest(one.unfilled_days for one in wanted),
            executed_days=_longest(one.executed_days for one in wanted),
        )

        def is_shared(order: StoredOrder) -> bool:
            is_also_home = any(order.entry_seq <= one.hand_over_seq < order.seq for one in wanted)
            return is_also_home or bool(order.arrived_in)

        self._expired = await retention.purge(self._store, config, now_ns, is_shared)

    async def SyncOrderShard(
        self, request: pb.SyncOrderShardRequest, call: Call
    ) -> pb.SyncOrderShardResponse:
        asked: SyncRequest = decoded(request.document, SyncRequest, "SyncOrderShard")
        if asked.retention:
            self._retentions.add(asked.retention)
            if IN_USE not in self._store.marks:
                await self._store.write(lambda db: self._store.save_mark(db, IN_USE, 1))
            self._ctx.home.pause_reports(is_paused=False)
        if asked.catch_up:
            await self._follower.catch_up()
        seq, forks = self._follower.seq, self._ctx.home.forks

        def read(db: sa.Connection) -> CopyState:
            if self._lost_rows is None:  # the list changes only before the service serves
                self._lost_rows = db.scalar(sa.select(sa.func.count()).select_from(LOST)) or 0
            return CopyState(
                Progress.read(db, self._number, seq),
                fork=forks[-1].first_seq if forks else 0,
                lost_rows=self._lost_rows,
                has_database=self._store.is_shared,
                has_cold_storage=cold_of(db) is not None,
                expired={} if asked.catch_up else self._expired,
                is_in_use=IN_USE in self._store.marks,
            )

        state = await self._store.read(read)
        return pb.SyncOrderShardResponse(document=msgspec.msgpack.encode(state))

    async def ReadOrderShard(
        self, request: pb.ReadOrderShardRequest, call: Call
    ) -> pb.ReadOrderShardResponse:
        asked, seq = decoded(request.document, AnyRead, "ReadOrderShard"), self._follower.seq

        def read(db: sa.Connection) -> pb.ReadOrderShardResponse:
            return pb.ReadOrderShardResponse(
                document=msgspec.msgpack.encode(asked.run(db)),
                progress=msgspec.msgpack.encode(Progress.read(db, self._number, seq)),
            )

        return await self._store.read(read)

    async def PurgeOrderShard(
        self, request: pb.PurgeOrderShardRequest, call: Call
    ) -> pb.PurgeOrderShardResponse:
        asked: Deletion = decoded(request.document, Deletion, "PurgeOrderShard")

        def delete(db: sa.Connection) -> None:
            if not cold_of(db):  # its indexes cannot be changed
                records.delete(db, records.load(db, asked.keys))
            for kind, ts_ns in asked.horizons.items():
                retention.raise_horizon(db, self._number, kind, ts_ns)

        await self._store.write(delete)
        gone = set(asked.keys)
        self._expired = {key: kind for key, kind in self._expired.items() if key not in gone}
        return pb.PurgeOrderShardResponse()


class HomeOnlyServicer:
    """OrderHistoryService on a shard's copy, for a client that talks to this shard alone."""

    async def _refuse(self, request: Any, call: Call) -> NoReturn:
        raise NotServing(INCOMPLETE, HOME_ONLY)

    GetOrderRecord = ListOrderHistory = ListFills = ListTradeHistory = ListLostActivity = _refuse


def _longest(days: Iterable[int]) -> int:
    return max(days, key=lambda count: (not count, count))


def _empty(db: sa.Connection) -> dict[int, Position]:
    for table in derived_tables(db):
        db.execute(table.delete())
    return {0: Position()}
