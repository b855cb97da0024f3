"""Runs one service, restarts it after a failure, and describes its health."""

from __future__ import annotations

import asyncio
import os
import time
from contextlib import suppress
from typing import Any

from exchange import __version__
from exchange.alarms.raised import raised_by_service
from exchange.api.v1.runtime_service_pb2 import Finding, ServiceStatus
from exchange.cancellation import TaskGroup, cancel_until_done
from exchange.client import ClientError
from exchange.client.transport.backoff import Backoff
from exchange.errors import NotServing, OperatorFault
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.files.hosts import this_host
from exchange.model.store.namespaces import REBUILDS
from exchange.redaction import describe
from exchange.services.runtime.access.access_events import AccessReporter
from exchange.services.runtime.context import Context, ProcessResources
from exchange.services.runtime.drill import NOTICE as DRILL_NOTICE
from exchange.services.runtime.edition_defaults import config_under, overrides_of
from exchange.services.runtime.hosting.checkpoint_rewind import rewind_checkpoint
from exchange.services.runtime.hosting.data_places import data_places
from exchange.services.runtime.hosting.progress import ProgressWatch
from exchange.services.runtime.hosting.record_alarms import record_alarms
from exchange.services.runtime.shard import Diverged
from exchange.services.runtime.state.rewinding import request_key
from exchange.services.runtime.state.store_errors import CannotOpenStore, StoreUnavailable
from storage.durable import make_directory

BACKOFF_S_FIRST = 0.5
BACKOFF_S_MAX = 30.0
ALARM_CHARS_MAX = 1000
REQUESTS_S = 0.25
STOP_S = 10.0
"""How long a fork waits for a service to stop."""

STANDBY_S = 2.5
"""The least pause after a database failure, in which a standby can take the lease."""

STORE_RETRY_S_MAX = 4.0
"""The longest, so that a service is back soon after its database has failed over."""

SLOW_WRITE_TIMEOUTS, STALLED_TIMEOUTS = 1 / 3, 4
"""In multiples of `database_timeout_s`."""


class ServiceRunner:
    """Runs one service, restarts it after a failure, and reports its health.

    Attributes:
        context: of the current or last run.
        error: why the last failed run ended.
    """

    def __init__(self, name: str, shared: ProcessResources) -> None:
        self.name = name
        self.reporter = AccessReporter(shared.link, name)
        self.context: Context[Any] = Context(name, shared, self.reporter.log)
        self.error: BaseException | None = None
        self._shared, self._service = shared, shared.plan.services[name]
        shared.reference.on_edition.add(self._follow_edition)
        self._restarts = 0
        self._record_alarms: dict[str, str] = {}
        self._progress = ProgressWatch()
        self._stopping, self._restarting = asyncio.Event(), asyncio.Event()
        self._closed, self._diverged_at = asyncio.Event(), ""
        self._task = asyncio.create_task(self._run(), name=name)

    async def stop(self) -> None:
        """Stop the service and wait for its cleanup."""
        self._shared.reference.on_edition.discard(self._follow_edition)
        self._stopping.set()
        self._restarting.set()
        self.context.failure.cancel()
        await self._task

    def restart(self) -> None:
        """End the current run, without an alarm, and begin another."""
        self.context.state = "starting"
        self._restarting.set()
        self.context.failure.cancel()

    def status(self) -> ServiceStatus:
        """The service's row in `exctl status`."""
        ctx = self.context
        seq = self._watch_progress()
        ctx.alarm("revocations", self._shared.verifier.crl_alarm)
        ctx.alarm("certificate", self._shared.certificates.alarm())
        ctx.alarm(
            "unreachable", self._shared.certificates.grpc_alarm(ctx.endpoints.get("grpc", ""))
        )
        for shard in ctx.shards:
            ctx.alarm(f"shard {shard.name}", shard.outage().message if shard.is_down else "")
        ended = dict.fromkeys(self._record_alarms, "")
        self._record_alarms = record_alarms(ctx, self._shared.plan.services)
        for name, text in (ended | self._record_alarms | self._shared.dependencies.alarms).items():
            ctx.alarm(name, text)
        findings = list(self._shared.dependencies.findings())
        if ctx.durability and ctx.durability.finding:
            findings.append(ctx.durability.finding)
        findings += self._service.review(ctx) if self._service.review else ()
        alarms = {name: text[:ALARM_CHARS_MAX] for name, text in ctx.alarms.items()}
        return ServiceStatus(
            name=self.name,
            state=ctx.state,
            healthy=ctx.state in {"running", "standby"} and not ctx.alarms,
            endpoints=ctx.endpoints,
            seq=seq,
            alarms=alarms.values(),
            raised_alarms=raised_by_service(self.name, alarms),
            notices=[
                text[:ALARM_CHARS_MAX] for text in (*self._link_notices(), *ctx.notices.current())
            ],
            pid=os.getpid(),
            version=__version__,
            restarts=self._restarts,
            overrides=overrides_of(self._shared.plan, self.name),
            findings=[Finding(**one._asdict()) for one in findings],
            host=this_host(),
            serves_metrics=bool(ctx.settings.metrics_listen),
            data_places=data_places(ctx, self._service),
        )

    def _link_notices(self) -> list[str]:
        """Unlike stored notices, these end with their cause. A process's services share links."""
        logs = self._shared.logs.all()
        problems = sorted({text for log in logs for text in log.link.link_problems.values()})
        return [DRILL_NOTICE, *problems] if self._shared.plan.is_drill else problems

    @property
    def is_ready(self) -> bool:
        """Whether it makes progress, or waits as a standby."""
        return (
            self.status().state in {"running", "standby"} and "stalled" not in self.context.alarms
        )

    def _watch_progress(self) -> int | None:
        """Raise or clear the alarm `stalled`. Returns the position to report."""
        ctx, seq, text = self.context, self.context.seq, ""
        timeout_s, link = ctx.settings.database_timeout_s, self._shared.link
        is_following = ctx.state == "running" and link.connected
        newest_seq = link.latest.last_seq if is_following else 0
        if (
            self._progress.stalled_s(seq, newest_seq, time.monotonic())
            > STALLED_TIMEOUTS * timeout_s
        ):
            text = f"it has been stuck at event {seq} for over {STALLED_TIMEOUTS * timeout_s:g} s"
        stored = sum(one.seq for store in ctx.stores for one in store.positions.copy().values())
        if self._progress.is_in_doubt(seq, newest_seq, stored):
            text = "it has stored nothing since its database failed"
        for store in ctx.stores:
            if store.writing_s > SLOW_WRITE_TIMEOUTS * timeout_s:
                text = (
                    f"a database write has waited for over {SLOW_WRITE_TIMEOUTS * timeout_s:.2g} s"
                )
                seq = None if seq is None else min(seq, store.position.seq)
        ctx.alarm("stalled", text)
        return seq

    async def _serve(self, ctx: Context[Any]) -> None:
        make_directory(ctx.data_dir, 0o700)
        service = self._service
        for shard in ctx.shards:
            await shard.if_up(shard.settled())
        if not service.survives_forks:
            for shard in ctx.shards:
                shard.on_fork.add(self._stop_for_fork)
                ctx.cleanup.callback(shard.on_fork.discard, self._stop_for_fork)
        await rewind_checkpoint(ctx, service)
        await service.run(ctx)

    def _follow_edition(self) -> None:
        ctx = self.context
        config = config_under(ctx.home.directory.edition, self._shared.plan, self.name)
        if config == ctx.config:
            return
        if self._service.rereads_config:
            ctx.config = config
            ctx.reconfigured.set()
        else:
            self.restart()

    async def _stop_for_fork(self) -> None:
        self.restart()
        with suppress(TimeoutError):
            async with asyncio.timeout(STOP_S):
                await self._closed.wait()

    async def _watch_requests(self) -> None:
        """Restart for each new request to rebuild, which the service then finds."""
        key = request_key(self.name, self._shared.link.instance)
        records = self._shared.reference.directory.records
        seen = records.version(REBUILDS, key)
        while True:
            await asyncio.sleep(REQUESTS_S)
            if (request := records.get(REBUILDS, key)) and request.version != seen:
                seen = request.version
                if not request.value:
                    self.restart()

    async def _run(self) -> None:
        async with TaskGroup() as tasks:
            watch = tasks.create_task(self._watch_requests())
            await self._keep_running()
            cancel_until_done(watch)

    async def _keep_running(self) -> None:
        backoff = Backoff(BACKOFF_S_FIRST, BACKOFF_S_MAX)
        while not self._stopping.is_set():
            ctx, began = self.context, time.monotonic()
            self._closed = asyncio.Event()
            ctx.spawn(self._serve(ctx))
            await asyncio.wait([ctx.failure])
            if not ctx.failure.cancelled():
                self._failed(ctx.failure.result())
            try:
                await ctx.close()
            except Exception as error:  # outermost: the other services keep running
                self._failed(error)
            self._closed.set()
            if time.monotonic() - began > BACKOFF_S_MAX:
                backoff.reset()
            pause_s = backoff.next_s()
            store_failed = ctx.state == "failed" and isinstance(
                self.error, CannotOpenStore | StoreUnavailable
            )
            if store_failed:
                pause_s = min(max(pause_s, STANDBY_S), STORE_RETRY_S_MAX)
            with suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._restarting.wait()
            if not self._stopping.is_set():
                self._restarting.clear()
                self.context = Context(self.name, self._shared, self.reporter.log)
                self._progress = ProgressWatch(after_store_failure=store_failed)

    def _failed(self, error: BaseException) -> None:
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        if isinstance(error, Diverged) and error.message != self._diverged_at:
            self._diverged_at = error.message  # the next run rewinds, or says why it cannot
            self.restart()
            return
        ctx, self.error = self.context, error
        self._restarts += 1
        is_expected = isinstance(error, OperatorFault | NotServing | ClientError | UnreadableRecord)
        if not is_expected:
            ctx.log.error("the service failed", exc_info=error)
        ctx.state = "failed"
        ctx.alarm("failed", str(error) if is_expected else describe(error))
        self._shared.link.report_soon()
