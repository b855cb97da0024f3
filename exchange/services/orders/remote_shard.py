"""The home copy's client of the copy on another shard."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial
from itertools import groupby
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2_grpc import OrderShardServiceStub
from exchange.client import ClientError
from exchange.errors import NotServing
from exchange.services.orders import imports
from exchange.services.orders import shard_reads as reads
from exchange.services.orders.catalog import InstrumentCatalog, last_version_place
from exchange.services.orders.config import Config
from exchange.services.orders.shard_reads import CopyState, Progress, ShardRead, VersionRow
from exchange.services.orders.venue_rows import CopyView
from exchange.services.runtime import Context, Position, Shard
from exchange.services.runtime.cold.objects import ColdUnavailable
from exchange.services.runtime.peers.shard_copies import ShardCopy
from exchange.services.runtime.state.store import Store

_LISTING_MAX = (1 << 31) - 1


class CopyUnavailable(NotServing):
    """A shard's copy cannot give the rows that a query needs."""

    def __init__(self, shard: Shard, why: str) -> None:
        super().__init__(
            reads.INCOMPLETE, f"the orders of shard {shard.name} cannot be read: {why}"
        )
        self.shard, self.why = shard, why


class OutdatedView(Exception):
    """A shard's store no longer matches what a query knew of it. Sync, and run the query again."""

    def __init__(self, shard: int) -> None:
        self.shard = shard


class RemoteShard:
    """Calls one shard's copy, and imports from it what joins the shards.

    Its methods raise CopyUnavailable.

    Attributes:
        state: as of the last `sync`; None before the first.
    """

    def __init__(
        self, ctx: Context[Config], shard: Shard, store: Store, catalog: InstrumentCatalog
    ) -> None:
        self._ctx, self._shard, self._store, self._catalog = ctx, shard, store, catalog
        self.copy = ShardCopy(ctx.name, shard)
        self.state: CopyState | None = None
        self._importing, self._lacks_departures = asyncio.Lock(), False
        self._version_place = self._through_seq = self._lost_rows = self._snapshot_seq = 0

    @property
    def hand_over(self) -> Position:
        """The last event whose rows the home store has."""
        return self._store.positions[self._shard.number]

    def view(self, *, is_left_out: bool = False) -> CopyView:
        """For one query, which then lists the rows up to the last `sync`."""
        seq = max(self.hand_over.seq, 0 if is_left_out else self._through_seq)
        progress = self.state.progress if self.state else None
        return CopyView(
            self._shard.number, self.hand_over, self._shard.id_base + seq, progress, is_left_out
        )

    async def ask_state(self, request: reads.SyncRequest) -> CopyState:
        """The copy's state, if it is in the same history of the shard as this process."""
        shard, document = self._shard, msgspec.msgpack.encode(request)
        answer = await self._call("SyncOrderShard", pb.SyncOrderShardRequest(document=document))
        state = msgspec.msgpack.decode(answer.document, type=CopyState)
        self._require_own(state.progress)
        if state.fork != self._newest_fork():
            await shard.if_up(shard.sync())
        if state.fork != self._newest_fork() or shard.fork_of(state.progress.seq):
            raise CopyUnavailable(shard, "its store is going back after a restore or promotion")
        return state

    async def sync(self, retention: reads.Retention, *, catch_up: bool) -> CopyState:
        """Import what is new. With `catch_up`, the copy first reads all that the primary has."""
        state = await self.ask_state(reads.SyncRequest(catch_up, retention))
        # A query that gives up must not interrupt an import, which may outlast every query.
        importing = self._ctx.spawn(self._try_import(state))
        await asyncio.wait([importing])
        if importing.cancelled():
            raise CopyUnavailable(self._shard, "the service on the home shard is restarting")
        if failure := importing.result():
            raise failure
        return state

    async def complete_losses(self) -> None:
        """Import the lost arrivals whose departure was unknown. Catch up with all shards first."""
        async with self._importing:
            if self._lacks_departures:
                await self._import_losses()
                self._lacks_departures = False  # the remaining departures are lost too

    async def read(self, view: CopyView, read: ShardRead) -> Any:
        """The result of a lookup for a query. Raises OutdatedView."""
        result, progress = await self._read(read)
        known = view.progress
        if (
            known is None
            or self._shard.id_base + progress.seq < view.through
            or progress.version_place != known.version_place
            or progress.snapshot_seq != known.snapshot_seq
        ):
            raise OutdatedView(self._shard.number)
        view.progress = progress
        return result

    async def delete(self, deletion: reads.Deletion) -> None:
        """Delete expired orders."""
        document = msgspec.msgpack.encode(deletion)
        await self._call("PurgeOrderShard", pb.PurgeOrderShardRequest(document=document))

    async def _try_import(self, state: CopyState) -> NotServing | None:
        """A copy's outage is returned, because an error of this task restarts the service."""
        async with self._importing:
            try:
                await self._import(state)
            except (CopyUnavailable, ColdUnavailable) as error:
                return error
        return None

    async def _import(self, state: CopyState) -> None:
        shard, progress = self._shard, state.progress
        view = CopyView(shard.number, self.hand_over, 0, progress)
        if state.lost_rows != self._lost_rows:
            await self._import_losses()
            self._lost_rows = state.lost_rows
        if not self._version_place:
            self._version_place = await self._store.read(partial(self._last_place, view=view))
        if shard.fork_of(self._version_place - shard.id_base):
            self._version_place = await self._store.write(partial(self._forget_lost, view=view))
        if shard.fork_of(self._through_seq):
            self._through_seq = 0
        if progress.seq < self._through_seq and self.state:  # overtaken, or rebuilding
            return
        if shard.id_base + progress.seq < view.after:
            raise CopyUnavailable(shard, "its store is still reading earlier events")
        if view.hand_over.seq < progress.snapshot_seq != self._snapshot_seq:
            await self._import_snapshot(progress)
        while self._version_place < progress.version_place:
            await self._import_versions(view, progress.version_place)
        self._through_seq = max(progress.seq, self._version_place - shard.id_base)
        self.state = state

    def _last_place(self, db: sa.Connection, view: CopyView) -> int:
        return max(last_version_place(db, view.shard), view.after)

    def _forget_lost(self, db: sa.Connection, view: CopyView) -> int:
        imports.forget_lost_versions(db, self._catalog, view, self._is_lost)
        return self._last_place(db, view)

    def _is_lost(self, key: int, seq: int) -> bool:
        return self._ctx.shard_at(key).fork_of(seq) is not None

    async def _import_losses(self) -> None:
        write = partial(imports.import_losses, catalog=self._catalog, is_lost=self._is_lost)
        after, is_whole = (-1, 0), True
        while rows := (await self._read(reads.Losses(after)))[0]:
            is_whole &= await self._store.write(partial(write, rows=rows))
            after = rows[-1][:2]
        self._lacks_departures = not is_whole

    async def _import_snapshot(self, progress: Progress) -> None:
        base, rows = self._shard.id_base, list[VersionRow]()
        after = base, 0
        while page := (await self._read(reads.Versions(after, base)))[0]:
            rows += page
            after = page[-1][:2]
        skipped = base + progress.skipped_seq
        changed_at = skipped if skipped > self._version_place else 0
        await self._store.write(
            lambda db: imports.import_snapshot(db, self._catalog, rows, changed_at)
        )
        self._version_place = max(self._version_place, skipped)
        self._snapshot_seq = progress.snapshot_seq

    async def _import_versions(self, view: CopyView, through: int) -> None:
        """Import the next page. A move commits together with its version."""
        rows, _ = await self._read(reads.Versions((self._version_place, _LISTING_MAX), through))
        if not rows:
            raise CopyUnavailable(self._shard, "its store is being rebuilt")
        for move, group in groupby(rows, lambda row: imports.version_of(row[2]).parcel and row):
            own = list(group)
            docs = await self._moved_orders(own[0]) if move else None
            await self._store.write(partial(self._write_versions, view=view, rows=own, docs=docs))
            self._version_place = own[-1][0]

    def _write_versions(
        self,
        db: sa.Connection,
        view: CopyView,
        rows: Sequence[VersionRow],
        docs: dict[int, bytes] | None,
    ) -> None:
        if docs is not None:
            imports.import_move(db, view, imports.version_of(rows[0][2]), docs)
        imports.import_versions(db, self._catalog, rows)

    async def _moved_orders(self, row: VersionRow) -> dict[int, bytes]:
        version, docs, after = imports.version_of(row[2]), dict[int, bytes](), 0
        while True:
            page, progress = await self._read(
                reads.MovedOrders(version.parcel, version.is_moved, after)
            )
            if progress.version_place < row[0] or self._shard.fork_of(row[0] - self._shard.id_base):
                raise CopyUnavailable(self._shard, "its store is being rebuilt")
            if not page:
                return docs
            docs.update(page)
            after = page[-1][0]

    async def _read(self, read: ShardRead) -> tuple[Any, Progress]:
        document = msgspec.msgpack.encode(read)
        answer = await self._call("ReadOrderShard", pb.ReadOrderShardRequest(document=document))
        progress = msgspec.msgpack.decode(answer.progress, type=Progress)
        self._require_own(progress)
        return msgspec.msgpack.decode(answer.document, type=read.RESULT), progress

    async def _call(self, rpc: str, request: Any) -> Any:
        wait_ms = self._ctx.config.wait_ms
        try:
            async with asyncio.timeout(wait_ms / 1000):
                return await getattr(await self.copy.api(OrderShardServiceStub), rpc)(request)
        except TimeoutError:
            why = f"its store has not caught up or answered within {wait_ms} ms"
            raise CopyUnavailable(self._shard, why) from None
        except ClientError as error:
            if error.reason == "COLD_STORAGE_UNAVAILABLE":
                raise ColdUnavailable(error.message) from error
            raise CopyUnavailable(self._shard, error.message) from error

    def _require_own(self, progress: Progress) -> None:
        if progress.shard != self._shard.number:
            why = f"the copy of shard number {progress.shard} answers at its address"
            raise CopyUnavailable(self._shard, why)

    def _newest_fork(self) -> int:
        return self._shard.forks[-1].first_seq if self._shard.forks else 0
