"""Runs the detectors on the live stream, and stores and announces each alert once.

A restart replays from the last checkpoint. That raises the same ids, which are then skipped.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from functools import partial
from hashlib import sha256
from typing import Any

import msgspec
from google.protobuf.json_format import MessageToDict

from exchange.client import SeqNotAvailableError
from exchange.errors import ClientFault, Overloaded
from exchange.model.event_columns import rows
from exchange.model.record_store import RecordChanged
from exchange.model.risk_event import EmergencyClosed
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import show_moment
from exchange.services.history.reading import with_archive
from exchange.services.runtime import Context, Position
from exchange.services.runtime.store import Store
from exchange.services.runtime.webhooks import Webhooks
from exchange.services.surveillance import watch_lists
from exchange.services.surveillance.backtest import investigate
from exchange.services.surveillance.cases import alert_message
from exchange.services.surveillance.detection.monitor import Monitor
from exchange.services.surveillance.detection.state import Alert
from exchange.services.surveillance.schema import ALERTS, CHECKPOINT, INQUIRIES

LINGER_MS = 100
CHECKPOINT_S = 30.0
RETRY_S = 5.0
IMPORT_S = 0.5
_LISTS = {watch_lists.PREFIX + name for name in watch_lists.COLUMNS}


class Watcher:
    """The writing half of the service. `busy` is held while a thread changes the monitor."""

    def __init__(
        self, ctx: Context[Any], store: Store, monitor: Monitor, hooks: Webhooks | None
    ) -> None:
        self._ctx, self.store, self.monitor, self._hooks = ctx, store, monitor, hooks
        self.busy, self._lists_changed = asyncio.Lock(), asyncio.Event()

    async def run(self) -> None:
        """Watch until cancelled."""
        self._ctx.stored(self.store.position)
        self._ctx.spawn(self._keep_investigating())
        while True:
            try:
                await self._follow()
            except SeqNotAvailableError:
                _, position = await self._ctx.snapshot()
                self._ctx.alarm("gap", f"events up to {position.seq} were pruned unexamined")
                self.monitor = Monitor(self.monitor.limits)
                self.monitor.load(self._ctx.directory)
                await self._checkpoint(position)

    async def _follow(self) -> None:
        due, evicted = time.monotonic() + CHECKPOINT_S, self.monitor.state.evicted
        async for batches, position in self._ctx.events(self.store.position, linger_ms=LINGER_MS):
            async with self.busy:
                alerts = await asyncio.to_thread(self.monitor.feed, batches)
            await self._publish(alerts)
            if any(name in _LISTS for (name,) in rows(batches, RecordChanged, "record.namespace")):
                self._lists_changed.set()
            closes = list(rows(batches, EmergencyClosed, "seq", "ts_ns", "operator", "reason"))
            for seq, ts_ns, operator, reason in closes:
                data = {"time": show_moment(ts_ns), "operator": operator, "reason": reason}
                await self._notify("market.emergency_close", f"close-{seq}-{ts_ns}", data)
            if closes or (time.monotonic() >= due and position.seq > self.store.position.seq):
                await self._checkpoint(position)
                lost = self.monitor.state.evicted - evicted
                self._ctx.alarm("memory", f"dropped {lost} active owners' state" if lost else "")
                due, evicted = time.monotonic() + CHECKPOINT_S, evicted + lost

    async def _checkpoint(self, position: Position) -> None:
        await self.store.write(
            lambda db: db.execute(CHECKPOINT.update(), {"state": self.monitor.save()}).rowcount,
            position=position,
        )

    async def _publish(self, alerts: list[Alert]) -> None:
        for alert in alerts:
            if not await self.store.rows(ALERTS.select().filter_by(id=alert.id)):
                message = MessageToDict(alert_message(alert, self._ctx.directory))
                await self._notify("surveillance.alert", f"alert-{alert.id}", message)
                row = {"id": alert.id, "ts_ns": alert.ts_ns, "alert": msgspec.json.encode(alert)}
                await self.store.execute(ALERTS.insert().values(row))

    async def _notify(self, kind: str, event_id: str, data: object) -> None:
        if self._hooks:
            try:
                for url in self._ctx.config.webhook_urls:
                    await self._hooks.send(url, event_id, {"type": kind, "data": data})
            except Overloaded as error:
                self._ctx.alarm("webhook-queue", f"notifications were dropped: {error}")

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
            watch_lists.inquiries(ctx.directory, self.monitor.limits, range(now_ns))
        ):
            if (digest := sha256(msgspec.json.encode(inquiry)).hexdigest()) in done:
                continue
            try:
                alerts = await with_archive(ctx, inquiry.ts_ns, partial(investigate, inquiry))
            except ClientFault as fault:
                problem = f"an announcement is not examined yet: {fault}"
            else:
                await self._publish(alerts)
                await self.store.execute(INQUIRIES.insert().values(digest=digest))
        return problem
