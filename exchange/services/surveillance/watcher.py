"""Runs the detectors on the live stream, and stores and announces each alert once.

A restart replays from the last checkpoint. That raises the same ids, which are then skipped.
A detector stays within one shard, so each shard has its own monitor and they share the alerts.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from functools import partial
from typing import Any

import msgspec
import sqlalchemy as sa
from google.protobuf.json_format import MessageToDict

from exchange.client import SeqNotAvailableError
from exchange.errors import ClientFault
from exchange.model.batches.batch import EventBatch, having
from exchange.model.batches.event_columns import rows
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import InstrumentChanged, PhaseChanged
from exchange.model.money.risk_event import EmergencyClosed
from exchange.model.store.record_store import RecordChanged
from exchange.model.units import NS_PER_S
from exchange.services.runtime import Context, Position, Shard
from exchange.services.runtime.cluster.venue_directory import venue_id
from exchange.services.runtime.peers.history_reading import with_archive
from exchange.services.runtime.shard import LONG_PAGE_MS
from exchange.services.runtime.state.store import Store
from exchange.services.surveillance import watch_lists
from exchange.services.surveillance.backtest import investigate
from exchange.services.surveillance.cases import alert_message
from exchange.services.surveillance.detection.state import Alert
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.notifier import Notifier
from exchange.services.surveillance.schema import ALERTS, INQUIRIES, save_checkpoint
from exchange.services.surveillance.thresholds import HORIZON_S

LINGER_MS = LONG_PAGE_MS
CHECKPOINT_S = 30.0
RETRY_S = 5.0
IMPORT_S = 0.5
_NOTABLE = kinds_of(RecordChanged, PhaseChanged, EmergencyClosed)
_LISTS = watch_lists.NAMESPACES.values()


class LiveSurveillance:
    """Runs the surveillance detectors on the live events, and stores and announces alerts.

    `busy` is held while a thread changes a monitor.
    """

    def __init__(
        self, ctx: Context[Any], store: Store, monitors: dict[int, Monitor], notifier: Notifier
    ) -> None:
        self._ctx, self.store, self.monitors, self._notifier = ctx, store, monitors, notifier
        self.busy, self._lists_changed = asyncio.Lock(), asyncio.Event()
        self._incomplete_until: dict[int, float] = {}
        watch_lists.watch(ctx.directory)

    async def run(self) -> None:
        """Watch until cancelled."""
        for shard in self._ctx.shards:
            self._ctx.spawn(self._watch(shard))
        await self._keep_investigating()

    async def _watch(self, shard: Shard) -> None:
        shard.stored(self.store.positions[shard.number])
        state = self.monitors[shard.number].state
        if (state.markets or state.main_accounts) and not state.account_ids:  # an older checkpoint
            self.monitors[shard.number].load(shard.directory)
        while True:
            try:
                await self._follow(shard)
            except SeqNotAvailableError:
                _, position = await shard.snapshot()
                await self.store.note_gap(shard.number, position.seq)
                old = self.monitors[shard.number]
                self.monitors[shard.number] = monitor = Monitor(old.limits, model=old.model)
                monitor.load(shard.directory)
                await self._checkpoint(shard, position)

    async def _follow(self, shard: Shard) -> None:
        monitor, stored = self.monitors[shard.number], self.store.positions
        due = time.monotonic() + CHECKPOINT_S
        async for batches, position in shard.events(stored[shard.number], linger_ms=LINGER_MS):
            evicted = monitor.state.evicted
            async with self.busy:
                if self._ctx.is_sharded and batches:
                    self._share(shard, batches)
                alerts = await asyncio.to_thread(monitor.feed, batches)
            self._report_loss(shard, monitor.state.evicted - evicted)
            await self._publish(shard, alerts)
            notable = having(batches, _NOTABLE)
            if any(name in _LISTS for (name,) in rows(notable, RecordChanged, "record.namespace")):
                self._lists_changed.set()
            has_notified = await self._notifier.announce_halts(shard, notable)
            if has_notified or (
                time.monotonic() >= due and position.seq > stored[shard.number].seq
            ):
                await self._checkpoint(shard, position)
                due = time.monotonic() + CHECKPOINT_S

    def _report_loss(self, shard: Shard, lost: int) -> None:
        """Raise the alarm for as long as the detectors would have used the dropped state."""
        name = f"memory{shard.name}"
        if lost:
            self._incomplete_until[shard.number] = time.monotonic() + HORIZON_S
            self._ctx.alarm(
                name,
                "dropped active owners' state, so abuse may be missed; raise "
                f"thresholds.memory_items (now {self.monitors[shard.number].limits.memory_items})",
            )
        elif time.monotonic() >= self._incomplete_until.get(shard.number, 0):
            self._ctx.alarm(name, "")

    def _share(self, shard: Shard, batches: list[EventBatch]) -> None:
        """Give a monitor home's related accounts, and the baselines of symbols that come to it."""
        monitor = self.monitors[shard.number]
        if shard.number:
            monitor.relate(self._ctx.directory)
        for (number,) in rows(batches, InstrumentChanged, "instrument.instrument_id"):
            for other in self._ctx.shards:
                listed = other.directory.instrument_by_symbol(shard.directory.symbol(number))
                markets = self.monitors[other.number].state.markets
                if listed and other is not shard and listed.instrument_id in markets:
                    monitor.inherit(number, markets[listed.instrument_id])

    async def _checkpoint(self, shard: Shard, position: Position) -> None:
        monitor = self.monitors[shard.number]
        await self.store.write(
            lambda db: save_checkpoint(db, shard.number, monitor.save()),
            position={shard.number: position},
        )

    async def _publish(self, shard: Shard, alerts: list[Alert]) -> None:
        for alert in alerts:
            alert.instrument_id = venue_id(shard.number, alert.instrument_id)
            if not await self.store.rows(ALERTS.select().filter_by(id=alert.id)):
                message = MessageToDict(alert_message(alert, self._ctx.directory))
                await self._notifier.announce_alert(alert.id, message)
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
