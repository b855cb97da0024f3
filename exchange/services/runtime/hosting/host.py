"""A set of services on one event loop, with the connections and tasks that they share."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Coroutine
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any

from exchange.api.v1.runtime_service_pb2 import ServiceStatus
from exchange.cancellation import cancel_until_done
from exchange.config.start_faults import PassingFault
from exchange.errors import OperatorFault
from exchange.rpc.access.access_gaps import GapMarker
from exchange.services.runtime.access.authentication import CredentialVerifier
from exchange.services.runtime.access.certificates import Certificates
from exchange.services.runtime.cluster.connections import ClusterConnection, log
from exchange.services.runtime.cluster.dependency_watch import DependencyWatch
from exchange.services.runtime.cluster.reference_data import ReferenceData
from exchange.services.runtime.cluster.shard_logs import LOOK_S, ShardConnections
from exchange.services.runtime.context import ProcessResources
from exchange.services.runtime.drill import require_own_cluster
from exchange.services.runtime.hosting.runner import ServiceRunner
from exchange.services.runtime.ipc.directory_lock import DirectoryLock, lock_id, process_instance
from exchange.services.runtime.settings import ProcessPlan

POLL_S = 0.01
PATIENCE_S = 5.0
REPORT_S = 0.5
LAST_REPORT_S = 5.0
"""How long a stop waits to send the last access events; the primary may be stopping too."""


class ServiceHost:
    """Runs a set of services on one event loop, with their shared connections.

    `await start()`, then `await stop()`, also after a failed start.
    """

    shared: ProcessResources

    def __init__(self, plan: ProcessPlan) -> None:
        self.runners: dict[str, ServiceRunner] = {}
        self._plan = plan
        self._tasks: list[asyncio.Task[None]] = []
        self._cleanup = AsyncExitStack()
        self._is_stopping = False

    async def start(self) -> None:
        """Wait for the cluster, then launch the services. Raises OperatorFault."""
        settings, placement = self._plan.settings, self._plan.placement
        if placement:
            role = "" if placement.is_first else placement.role
            instance = process_instance(placement.instance, role)
        else:
            lock = await asyncio.to_thread(DirectoryLock, Path(settings.data_dir))
            self._cleanup.callback(lock.close)
            instance = lock.instance
        link = ClusterConnection(settings, instance, lock_id(Path(settings.data_dir), instance))
        self._cleanup.push_async_callback(link.close)
        reference = ReferenceData(link)
        verifier = CredentialVerifier(link, reference, settings.tls)
        logs = ShardConnections(settings, link, reference)
        self._cleanup.push_async_callback(logs.close)
        traces = None
        if settings.tracing.endpoint:
            from exchange.rpc.order_traces import OrderTraces

            traces = OrderTraces(settings.tracing, "lockstep-services", link.instance)
            self._cleanup.push_async_callback(asyncio.to_thread, traces.close)
        certificates = Certificates(settings, link.tls)
        watch = DependencyWatch(settings.data_dir, logs)
        self.shared = ProcessResources(
            self._plan, link, reference, verifier, logs, certificates, watch, traces
        )
        link.statuses = self.statuses
        for node in link.nodes:
            self._spawn(link.keep_reporting(node))
        await _until_connected(link)
        if self._plan.is_drill:
            require_own_cluster(Path(settings.data_dir), link.latest.header.cluster_id)
        await reference.load()
        self._spawn(reference.follow())
        self._spawn(verifier.keep_checking())
        self._spawn(watch.watch())
        self._spawn(self._keep_flushing())
        await self._open_shards()
        if settings.metrics_listen:
            from exchange.services.runtime.hosting.monitoring import keep_posting, serve_monitoring

            if placement and not placement.is_first:
                self._spawn(keep_posting(self.shared, self.runners, placement))
            else:
                self._cleanup.callback((await serve_monitoring(self.shared, self.runners)).close)
        for name, service in self._plan.services.items():
            if service.spans or not service.splits or logs.own_number:
                self._launch(name)
        if not logs.own_number and any(one.splits for one in self._plan.services.values()):
            self._spawn(self._split_on_joining())

    async def settle(self, timeout_s: float) -> None:
        """Wait until no service is still starting, and the cluster knows their state."""
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            if all(runner.context.state != "starting" for runner in self.runners.values()):
                break
            await asyncio.sleep(POLL_S)
        await self.shared.link.report()

    async def watch(self, timeout_s: float) -> None:
        """Wait for a while. Raises what ended a shared task; the process cannot go on then."""
        first = asyncio.FIRST_COMPLETED
        for task in (await asyncio.wait(self._tasks, timeout=timeout_s, return_when=first))[0]:
            task.result()

    def statuses(self) -> list[ServiceStatus]:
        """The health of each service."""
        return [runner.status() for runner in self.runners.values()]

    @property
    def endpoints(self) -> dict[str, str]:
        """Endpoints by protocol; a service's gRPC port is under `NAME-grpc`."""
        ouch = self.shared.link.ouch_endpoint
        return {
            f"{name}-grpc" if protocol == "grpc" else protocol: endpoint
            for name, runner in self.runners.items()
            for protocol, endpoint in runner.context.endpoints.items()
        } | ({"ouch": ouch} if ouch else {})

    async def stop(self) -> None:
        """Stop the services, deregister and disconnect."""
        self._is_stopping = True
        await asyncio.gather(*(runner.stop() for runner in self.runners.values()))
        for task in self._tasks:
            cancel_until_done(task)
        await asyncio.gather(*self._tasks, return_exceptions=True)
        with suppress(TimeoutError):  # the cluster may have stopped first
            async with asyncio.timeout(LAST_REPORT_S):
                await self._flush()
        await self._cleanup.aclose()

    def _launch(self, name: str) -> None:
        self.runners[name] = ServiceRunner(name, self.shared)
        self._mark_gaps(name)

    async def _split_on_joining(self) -> None:
        """Start the shard copies once `exctl shard add` has made this cluster a further shard."""
        logs = self.shared.logs
        while not (logs.own_number or logs.is_home):  # noqa: ASYNC110 - as `logs.follow`
            await asyncio.sleep(LOOK_S)
        for name, service in self._plan.services.items() if logs.own_number else ():
            if service.splits and name in self.runners:
                self.runners[name].restart()
            elif service.splits and not self._is_stopping:
                self._launch(name)
        await asyncio.Event().wait()  # `watch` expects that a shared task never ends

    def _mark_gaps(self, name: str) -> None:
        placement = self._plan.placement
        own = placement.role if placement and placement.copies else name
        path = Path(self._plan.settings.data_dir, f"{own}.unread")
        marker = GapMarker(path, self.runners[name].reporter.log, f"service {name}")
        marker.open()
        self._cleanup.callback(marker.close)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        self._tasks.append(asyncio.create_task(work))

    async def _open_shards(self) -> None:
        """Connect to all shards for the spanning services, which restart when the list changes."""
        names = [name for name, service in self._plan.services.items() if service.spans]
        self.shared.logs.check([name for name in names if not self._plan.services[name].splits])
        opened = asyncio.Event()

        def on_opened() -> None:
            opened.set()
            for name in self.runners.keys() & names:
                self.runners[name].restart()

        if names:
            self.shared.logs.covering = names
            self._spawn(self.shared.logs.follow(on_opened))
            while not opened.is_set():
                await self.watch(POLL_S)

    async def _keep_flushing(self) -> None:
        due = self.shared.link.access_due
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(REPORT_S):
                    await due.wait()
            due.clear()
            await self._flush()

    async def _flush(self) -> None:
        for runner in list(self.runners.values()):
            await runner.reporter.flush()


async def _until_connected(link: ClusterConnection) -> None:
    warn_at = time.monotonic() + PATIENCE_S
    while not link.latest.auth_mode:
        is_late = time.monotonic() > warn_at
        refused = [node.problem for node in link.nodes if node.is_refused]
        all_refuse = len(refused) == len(link.nodes)
        if refused and (is_late or all_refuse):
            fault = OperatorFault if all_refuse else PassingFault  # one node may just be behind
            raise fault(
                "the cluster refuses the services; set cluster.token_file to the token of an "
                f"operator or of a user with role service ({refused[0]})"
            )
        if is_late:
            warn_at += 6 * PATIENCE_S
            for node in link.nodes:
                log.warning("waiting for %s: %s", node.client.endpoints[0], node.problem)
        await asyncio.sleep(POLL_S)
