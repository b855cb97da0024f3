"""How the home copy covers one shard: by its own follower, or through that shard's copy.

The hand-over is one transaction in the home store, which stops at its position and records that.
It moves no rows, and only a rebuild of the home store takes it back.

A record in the shard's log comes first, for a later home store that knows nothing of the hand-over.
A fork can take that record back, so both stores write it again.
"""

from __future__ import annotations

import asyncio
import itertools
import time
from contextlib import suppress

import sqlalchemy as sa

from exchange.cancellation import cancel_until_done
from exchange.client import ClientError
from exchange.client.errors import Fault
from exchange.model.versions.rules_version import RULES_12
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.config import Config
from exchange.services.orders.follower import ShardFollower
from exchange.services.orders.moves import HANDED_OVER, handed_over
from exchange.services.orders.ownership import is_recorded, record_in_use
from exchange.services.orders.remote_shard import CopyUnavailable, RemoteShard
from exchange.services.orders.retention import raise_horizon
from exchange.services.orders.schema import MIGRATIONS
from exchange.services.orders.shard_reads import CopyState, Retention, SyncRequest
from exchange.services.runtime import Context, Shard
from exchange.services.runtime.cold.objects import ColdUnavailable
from exchange.services.runtime.shard import Diverged
from exchange.services.runtime.state.store import Store

POLL_S = 1.0
POLLS_PER_SYNC = 5
"""While a copy answers. Each query syncs for itself."""

ALARM_S = 10.0
"""A copy that restarts within this time raises no alarm."""

HAS_EARLIER_ROWS = "it has earlier rows than the home store, which a hand-over would hide"


class ShardCoverage:
    """Keeps the home copy able to answer for one shard.

    Attributes:
        is_handed_over: the later rows are read through `remote`; until then `follower` stores them.
        obstacle: what the operator must change before a running copy takes over; "" if nothing.
        is_reachable: False while the copy that has taken over fails.
    """

    def __init__(
        self, ctx: Context[Config], shard: Shard, store: Store, catalog: InstrumentCatalog
    ) -> None:
        self._ctx, self.shard, self._store = ctx, shard, store
        self.follower = ShardFollower(shard, store, catalog)
        self.remote = RemoteShard(ctx, shard, store, catalog)
        self.is_handed_over, self.is_reachable, self.obstacle = False, True, ""
        self._must_hand_over = False
        self._has_cold_storage = "cold" in store.engine.get_execution_options()

    async def start(self) -> None:
        """Follow the shard or watch its copy, until the service stops."""
        self.is_handed_over = self.shard.number in await self._store.read(handed_over)
        self.shard.stored(self.follower.position)
        self.shard.pause_reports(is_paused=self.is_handed_over)
        self._ctx.spawn(self._run() if self.shard.number else self.follower.run())

    async def catch_up(self) -> None:
        """Wait until queries see everything that the primary has now. Raises CopyUnavailable."""
        if not self.is_handed_over:
            await self.follower.catch_up()
        if self.is_handed_over:
            await self.sync(catch_up=True)

    async def sync(self, *, catch_up: bool) -> CopyState:
        """As `RemoteShard.sync`, after the hand-over."""
        config, seq = self._ctx.config, self.remote.hand_over.seq
        if self.shard.fork_of(seq):
            message = f"event {seq} of shard {self.shard.name} is not in its log any more"
            self._ctx.fail(Diverged(Fault("FAILED_PRECONDITION", "HISTORY_DIVERGED", message)))
            raise CopyUnavailable(self.shard, message)
        days = (0, 0) if self._has_cold_storage else (config.unfilled_days, config.executed_days)
        state = await self.remote.sync(Retention(*days, seq), catch_up=catch_up)
        self.is_reachable = True
        return state

    async def _run(self) -> None:
        if not self.is_handed_over:
            await self._follow_until_ready()
            await self._hand_over()
        await self._watch()

    async def _follow_until_ready(self) -> None:
        # An empty store asks first, so that it reads no events which the copy has stored.
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_S):
                if await self._is_copy_ready():
                    return
        following = self._ctx.spawn(self._follow())
        while True:
            await asyncio.sleep(POLL_S)
            if self._must_hand_over or await self._is_copy_ready():
                break
        cancel_until_done(following)
        await asyncio.wait([following])

    async def _follow(self) -> None:
        """A store that began with a snapshot would hide the earlier rows of a copy in use."""
        await self.follower.run(self._is_copy_in_use)
        self._must_hand_over = True

    async def _is_copy_in_use(self) -> bool:
        await self.shard.sync()
        return is_recorded(self.shard, self._ctx.name)

    async def _is_copy_ready(self) -> bool:
        """Whether the copy is current, and has exact rows for all events after this store's.

        If so, the shard's log has its record.
        """
        # Until the new rules are active, the venue may return to release 0.4.0 with this store.
        if min(x.directory.rules_version for x in (self.shard, self._ctx.home)) < RULES_12:
            return False
        try:
            if not await self.remote.copy.is_registered():
                self.obstacle = ""
                return False
            self.obstacle = self._mismatch(await self.remote.ask_state(SyncRequest()))
            if self.obstacle:
                return False
            state = await self.remote.ask_state(SyncRequest(catch_up=True))
        except (CopyUnavailable, ClientError) as error:
            self.obstacle = error.why if isinstance(error, CopyUnavailable) else error.message
            return False
        if state.progress.snapshot_seq > self.follower.seq:
            return False
        self.obstacle = await record_in_use(self.shard, self._ctx.name)
        return not self.obstacle

    def _mismatch(self, state: CopyState) -> str:
        """Rows must not move to a store that is less safe, or keeps them differently."""
        if self._store.is_shared and not state.has_database:
            return "it has no PostgreSQL database, as the home copy has"
        if self._has_cold_storage != state.has_cold_storage:
            return "only one of it and the home copy has cold storage"
        if state.is_in_use and state.progress.skipped_seq < self._store.gap(self.shard.number):
            return HAS_EARLIER_ROWS
        return ""

    async def _hand_over(self) -> None:
        number, store = self.shard.number, self._store

        def record(db: sa.Connection) -> None:
            store.upgrade(db, MIGRATIONS)
            raise_horizon(db, number, HANDED_OVER, 1)

        self.shard.pause_reports()
        await store.write(lambda _: None, only_reads=True)  # the follower's last write has ended
        last = max(store.positions[number], self.follower.position)
        await store.write(record, position={number: last})
        self.is_handed_over, self.obstacle = True, ""
        self.follower.retire()
        self._ctx.log.info("shard %s stores its orders after event %d", self.shard.name, last.seq)

    async def _watch(self) -> None:
        """Keep the record, the alarms and the imports current, so queries seldom wait for those."""
        ctx, shard, answered_at = self._ctx, self.shard, time.monotonic()
        for poll in itertools.count():
            problem = ""
            if not is_recorded(shard, ctx.name):
                problem = await shard.if_up(record_in_use(shard, ctx.name)) or ""
            try:
                if not self.is_reachable or poll % POLLS_PER_SYNC == 0:
                    await self.sync(catch_up=False)
                answered_at = time.monotonic()
            except (CopyUnavailable, ColdUnavailable) as error:
                self.is_reachable = False
                if time.monotonic() > answered_at + ALARM_S and not shard.is_down:
                    problem = error.message
            ctx.alarm(f"copy {shard.name}", problem)
            view, gap = self.remote.view(), self._store.gap(shard.number)
            if view.progress and view.has_gap:
                gap = view.progress.skipped_seq
            ctx.alarm(f"gap{shard.name}", ctx.rewinds.gap_alarm(shard, gap))
            await asyncio.sleep(POLL_S)
