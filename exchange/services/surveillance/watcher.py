"""Stores and announces each alert of the shards' detectors once, wherever those run.

A restart or handover replays from the last checkpoint. That raises the same ids, which are then
skipped. A detector stays within one shard, so each shard has its own `Watch`.
"""

from __future__ import annotations

import asyncio
import heapq
import time
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial
from operator import methodcaller
from typing import Any

import msgspec
import sqlalchemy as sa
from google.protobuf.json_format import MessageToDict

from exchange.errors import ClientFault
from exchange.model.batches.batch import EventBatch
from exchange.model.store.namespaces import OWNERS
from exchange.model.units import NS_PER_S
from exchange.services.runtime import Context, Position, Shard
from exchange.services.runtime.cluster.venue_directory import venue_id
from exchange.services.runtime.hosting.progress import ProgressWatch
from exchange.services.runtime.peers.history_reading import with_archive
from exchange.services.runtime.state.store import Store
from exchange.services.surveillance import watch_lists
from exchange.services.surveillance.backtest import investigate
from exchange.services.surveillance.cases import alert_message
from exchange.services.surveillance.coverage import ShardCoverage, live_now, store_checkpoint
from exchange.services.surveillance.detection.state import Alert, Market
from exchange.services.surveillance.live_patterns import IDLE_NOTICE, idle_settings
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.notifier import Notifier
from exchange.services.surveillance.remote_watch import CopyFailed, RemoteWatch
from exchange.services.surveillance.schema import ALERTS, INQUIRIES
from exchange.services.surveillance.shard_watch import LINGER_MS as LINGER_MS  # noqa: PLC0414
from exchange.services.surveillance.shard_watch import SCORES_MAX, Report, Score, Watch
from exchange.services.surveillance.thresholds import HORIZON_S

CHECKPOINT_S = 30.0
RETRY_S = 5.0
IMPORT_S = 0.5
POLL_S = 0.05
UNWATCHED_S = 60.0


class LiveSurveillance:
    """Keeps the surveillance detectors running on each shard, and stores and announces alerts.

    `monitors` has that of the home shard, whose model applies to all. Others are loaded as needed.
    """

    def __init__(
        self, ctx: Context[Any], store: Store, monitors: dict[int, Monitor], notifier: Notifier
    ) -> None:
        self._ctx, self.store, self._loaded, self.notifier = ctx, store, monitors, notifier
        model = monitors[0].model
        self._coverage = {one.number: ShardCoverage(ctx, store, one, model) for one in ctx.shards}
        self._lists_changed = asyncio.Event()
        self._incomplete_until: dict[int, float] = {}
        self._reported = {number: at.seq for number, at in store.positions.items()}
        self._announced = dict.fromkeys(self._coverage, 0)
        self._owners: tuple[int, dict[str, bytes]] = -1, {}
        watch_lists.watch(ctx.directory)

    async def run(self) -> None:
        """Watch until cancelled."""
        await self._notice_idle_settings()
        for coverage in self._coverage.values():
            self._ctx.spawn(coverage.run(partial(self._follow, coverage.shard), self._loaded))
        if self._ctx.is_sharded:
            self._ctx.spawn(self._keep_checking())
        await self._keep_investigating()

    async def scores(self, accounts: set[int]) -> list[Score]:
        """The highest anomaly scores of all shards, with the venue's instrument ids."""
        ask = methodcaller("scores", accounts)
        found = await asyncio.gather(*(self._ask(number, ask) for number in self._coverage))
        scores = (
            one._replace(instrument_id=venue_id(number, one.instrument_id))
            for number, own in zip(self._coverage, found, strict=True)
            for one in own
        )
        return heapq.nlargest(SCORES_MAX, scores)

    async def share_owners(self) -> None:
        """Wait until the list of related accounts applies to all later events of all shards."""

        async def share(watch: Watch) -> None:
            with suppress(CopyFailed):  # its coverage reports that, and its successor gets the list
                await watch.relate(self._present_owners())

        others = (one.watch for number, one in self._coverage.items() if number)
        await asyncio.gather(*map(share, filter(None, others)))

    async def _notice_idle_settings(self) -> None:
        ctx = self._ctx
        has_model = bool(ctx.config.model_file)
        idle = list(idle_settings(ctx.config.thresholds, live_now(ctx), has_model=has_model))
        for text in ctx.notices.current():
            if text.startswith(IDLE_NOTICE) and text not in idle:
                await ctx.withdraw_notice(text)
        for text in idle:
            await ctx.notice(text)

    def _present_owners(self) -> dict[str, bytes]:
        records = self._ctx.records
        if self._owners[0] != records.changes:
            self._owners = records.changes, {key: one.value for key, one in records.items(OWNERS)}
        return self._owners[1]

    async def _follow(self, shard: Shard, watch: Watch, is_over: Callable[[], bool]) -> None:
        number, stored = shard.number, self.store.positions
        due = time.monotonic() + CHECKPOINT_S
        owners = self._present_owners()
        if number:
            await watch.relate(owners)
        async with aclosing(watch.reports()) as reports:
            async for report in reports:
                has_notified = await self._take(shard, report)
                position, is_last = report.position, is_over()
                is_due = is_last or time.monotonic() >= due
                if has_notified or (is_due and position.seq > stored[number].seq):
                    await shard.reach(position.seq)  # a fork before it restarts the service
                    await store_checkpoint(self.store, number, position, await watch.save())
                    due = time.monotonic() + CHECKPOINT_S
                if is_last:
                    return
                if number and owners != self._present_owners():
                    await watch.relate(owners := self._present_owners())
                for instrument_id in report.arrivals:
                    if found := await self._baselines(shard, instrument_id, report.arrival_ns):
                        await watch.inherit(instrument_id, found)

    async def _take(self, shard: Shard, report: Report) -> bool:
        """Store and announce what a report has. Returns whether it had an emergency close."""
        self._report_loss(shard, report.evicted)
        await self._publish(shard, report.alerts)
        if report.has_list_changes:
            self._lists_changed.set()
        announced = self._announced[shard.number]  # a handover repeats some events
        halts = [one for one in map(EventBatch, report.halts) if one.head.last_seq > announced]
        has_notified = bool(halts) and await self.notifier.announce_halts(shard, halts)
        self._announced[shard.number] = max(announced, report.position.seq)
        self._reported[shard.number] = report.position.seq
        return has_notified

    def _report_loss(self, shard: Shard, lost: int) -> None:
        """Raise the alarm for as long as the detectors would have used the dropped state."""
        name = f"memory{shard.name}"
        if lost:
            self._incomplete_until[shard.number] = time.monotonic() + HORIZON_S
            self._ctx.alarm(
                name,
                "dropped active owners' state, so abuse may be missed; raise "
                f"thresholds.memory_items (now {self._ctx.config.thresholds.memory_items})",
            )
        elif time.monotonic() >= self._incomplete_until.get(shard.number, 0):
            self._ctx.alarm(name, "")

    async def _baselines(self, shard: Shard, instrument_id: int, arrival_ns: int) -> Market | None:
        """What a symbol that arrives on a shard brings from another, once that has seen it go."""
        symbol = shard.directory.symbol(instrument_id)
        for other in (one for one in self._ctx.shards if one is not shard):
            await other.if_up(other.sync())
            if listed := other.directory.instrument_by_symbol(symbol):
                await self._catch_up(
                    other, Position(other.directory_position.seq, arrival_ns), shard
                )
                ask = methodcaller("baselines", listed.instrument_id)
                found: Market | None = await self._ask(other.number, ask, shard)
                if found:
                    return found
        return None

    async def _catch_up(self, other: Shard, goal: Position, asking: Shard) -> None:
        """Wait until a shard's detectors have passed the event or the time of `goal`."""
        while not other.is_down:
            seq, ts_ns = await self._ask(other.number, methodcaller("progress"), asking)
            if seq >= goal.seq or ts_ns > goal.ts_ns:
                return
            await asyncio.sleep(POLL_S)

    async def _ask[T](
        self, number: int, question: Callable[[Watch], Awaitable[T]], asking: Shard | None = None
    ) -> T:
        """Put a question to a shard's detectors, through handovers.

        Raises CopyFailed if the copy of `asking` fails, since the other may be waiting for it.
        """
        while True:
            own = self._coverage[asking.number].watch if asking else None
            if isinstance(own, RemoteWatch) and own.failure:
                raise CopyFailed(own.failure)
            if watch := self._coverage[number].watch:
                with suppress(CopyFailed):  # its coverage reports that, and takes over
                    return await question(watch)
            await asyncio.sleep(POLL_S)

    async def _keep_checking(self) -> None:
        """The runtime's alarm `stalled` covers the home shard, and this one the others."""
        watches = {shard: ProgressWatch() for shard in self._ctx.shards[1:]}
        while True:
            await asyncio.sleep(RETRY_S)
            for shard, progress in watches.items():
                seq, newest_seq = (
                    self._reported[shard.number],
                    shard.heard_seq * (not shard.is_down),
                )
                is_stuck = progress.stalled_s(seq, newest_seq, time.monotonic()) > UNWATCHED_S
                problem = (
                    f"nobody watches shard {shard.name}: its detectors are stuck at event {seq}"
                )
                self._ctx.alarm(f"unwatched {shard.name}", problem if is_stuck else "")

    async def _publish(self, shard: Shard, alerts: list[Alert]) -> None:
        for alert in alerts:
            alert.instrument_id = venue_id(shard.number, alert.instrument_id)
            if not await self.store.rows(ALERTS.select().filter_by(id=alert.id)):
                message = MessageToDict(alert_message(alert, self._ctx.directory))
                await self.notifier.announce_alert(alert.id, message)
                await self.store.write(partial(self._insert, shard, alert))

    def _insert(self, shard: Shard, alert: Alert, db: sa.Connection) -> None:
        row = {"id": alert.id, "ts_ns": alert.ts_ns, "alert": msgspec.json.encode(alert)}
        db.execute(ALERTS.insert().values(row))
        self.store.note_reach(db, shard.number, alert.seq)

    async def _keep_investigating(self) -> None:
        while True:
            self._lists_changed.clear()
            now_ns = time.time_ns()
            news = watch_lists.entries(self._ctx.directory, "announcements")
            waits = [(one.start_ns - now_ns) / NS_PER_S for one in news if one.start_ns >= now_ns]
            problem = await self._investigate(now_ns)
            self._ctx.alarm("insider", problem)
            with suppress(TimeoutError):
                async with asyncio.timeout(RETRY_S if problem else min(waits, default=None)):
                    await self._lists_changed.wait()
            await asyncio.sleep(IMPORT_S)

    async def _investigate(self, now_ns: int) -> str:
        ctx, problem = self._ctx, ""
        if "insider_trading" not in live_now(ctx):
            return ""
        done = {row.digest for row in await self.store.rows(INQUIRIES.select())}
        for inquiry in list(
            watch_lists.inquiries(ctx.directory, ctx.config.thresholds, range(now_ns))
        ):
            if (digest := inquiry.digest()) in done:
                continue
            try:
                for shard in ctx.shards:
                    if instruments := inquiry.instruments(shard.directory):
                        work = partial(investigate, inquiry, instruments)
                        await self._publish(shard, await with_archive(shard, inquiry.ts_ns, work))
            except ClientFault as fault:
                problem = f"an announcement is not examined yet: {fault}"
            else:
                await self.store.execute(INQUIRIES.insert().values(digest=digest))
        return problem
