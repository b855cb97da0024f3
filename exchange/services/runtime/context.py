"""Everything that the runtime offers to one run of one service."""

from __future__ import annotations

import asyncio
import logging
import socket
import ssl
from collections.abc import AsyncGenerator, Coroutine, Mapping, Sequence
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from prometheus_client import CollectorRegistry

from exchange.api.v1.runtime_service_pb2 import (
    AccessEvent,
    PackedAccessEvents,
    SubscribeAccessEventsResponse,
)
from exchange.cancellation import cancel_until_done
from exchange.client.feeds.events import Position
from exchange.config.address import join_address
from exchange.engine.port import Engine
from exchange.model.market.instrument import Instrument
from exchange.model.store.shards import shard_number
from exchange.model.versions.stored_format import Unreadable
from exchange.redaction import redact
from exchange.rpc.access.access_log import AccessLog, RequestOrigin
from exchange.rpc.access.principal import NOBODY, Principal
from exchange.rpc.call import Policy
from exchange.services.runtime.access import listeners
from exchange.services.runtime.access.access_events import (
    read_access_events,
    read_access_messages,
    read_packed_access_events,
    unread_access_logs,
)
from exchange.services.runtime.access.authentication import Authentication, CredentialVerifier
from exchange.services.runtime.access.certificates import Certificates
from exchange.services.runtime.cluster.connections import ClusterConnection
from exchange.services.runtime.cluster.dependency_watch import DependencyWatch
from exchange.services.runtime.cluster.lease import Lease
from exchange.services.runtime.cluster.reference_data import ReferenceData
from exchange.services.runtime.cluster.shard_logs import ShardConnections
from exchange.services.runtime.cluster.venue_directory import VenueDirectory
from exchange.services.runtime.edition_defaults import config_under
from exchange.services.runtime.ipc.directory_lock import place_id
from exchange.services.runtime.settings import ProcessPlan
from exchange.services.runtime.shard import Clients, Diverged, Shard
from exchange.services.runtime.state.bulk import PAGE_BYTES
from exchange.services.runtime.state.checkpoint import read_checkpoint, write_checkpoint
from exchange.services.runtime.state.rebuilding import SUFFIX, set_aside
from exchange.services.runtime.state.rewinding import NOTICES_FILE, OperatorNotices, Rewinds
from exchange.services.runtime.state.store_errors import LOST_AT
from storage.presence import exists

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.rpc.order_traces import OrderTraces
    from exchange.services.runtime.state.durability import DurabilityCheck
    from exchange.services.runtime.state.store import Migration, Store
    from exchange.services.runtime.state.store_rewind import Rewinder


class ProcessResources(NamedTuple):
    """The connections, reference data and credentials that a process's services share."""

    plan: ProcessPlan
    link: ClusterConnection
    reference: ReferenceData
    verifier: CredentialVerifier
    logs: ShardConnections
    certificates: Certificates
    dependencies: DependencyWatch
    traces: OrderTraces | None = None


class Context[C](Clients):
    """What the runtime gives a running service: configuration, clients, events and stores.

    It is the argument of a service's `run`. Event loop thread only.

    Attributes:
        config: the service's table of the configuration, with the defaults of the venue's edition.
        reconfigured: set when a change of edition has replaced `config`.
        data_dir: its own directory.
        instance: the name of this process in the cluster's list of services.
        neighbors: the services that start with it in other processes.
        copies: what it shares with other processes of the same service; None if there are none.
        shards: the logs that it covers, `home` first. Only a spanning service has several, and
            then its clients route to all of them.
        is_shard_copy: it is the copy of a service that `splits` on a shard other than home. As for
            any per-shard service, `home` is then that shard, with number 0 and no name.
        shard_name, shard_number: of that shard in the venue; "" and 0 unless `is_shard_copy`.
        events, stored: those of `home`, the process's own cluster.
        directory, records: live, and never older than a batch from `events`.
        metrics: the Prometheus registry for its own metrics.
        traces: None unless tracing is on.
        durability: None unless PostgreSQL holds data that the events do not give back.
        rewinds: says when state outside a store or checkpoint must go back.
        cleanup: unwound when this run ends.
    """

    def __init__(self, name: str, shared: ProcessResources, access_log: AccessLog) -> None:
        service = shared.plan.services[name]
        self.shard_number = shared.logs.own_number if service.splits else 0
        self.is_shard_copy = bool(self.shard_number)
        self.shard_name = shared.logs.own.name if self.is_shard_copy else ""
        logs = shared.logs.all() if service.spans and not self.is_shard_copy else [shared.logs.own]
        super().__init__(name, shared.link, routed=len(logs) > 1)
        self.name = name
        self.shards = [Shard(name, log, self.spawn, is_one_of_many=len(logs) > 1) for log in logs]
        self.home, self.is_sharded = self.shards[0], len(self.shards) > 1
        self.events, self.stored = self.home.events, self.home.stored
        self.settings, self.is_drill = shared.plan.settings, shared.plan.is_drill
        self.config: C = config_under(self.home.directory.edition, shared.plan, name)
        self.reconfigured = asyncio.Event()
        self.data_dir = Path(self.settings.data_dir) / name
        self.log = logging.getLogger(f"lockstep.{name}")
        self.cluster_id = shared.link.latest.header.cluster_id
        self.directory = VenueDirectory(logs) if self.is_sharded else self.home.directory
        self.records = self.directory.records
        self.access_log = access_log
        self.auth = Authentication(shared.verifier, access_log)
        self.traces = shared.traces
        self.metrics = CollectorRegistry()
        self.cleanup = AsyncExitStack()
        self.state = "starting"
        self.endpoints: dict[str, str] = {}
        self.announcements: list[str] = []
        self.alarms: dict[str, str] = {}
        self.durability: DurabilityCheck | None = None
        self.notices = OperatorNotices(self.data_dir / NOTICES_FILE)
        self._noticed = asyncio.Event()
        self.instance = shared.link.instance
        self.rewinds = Rewinds(name, service, self.instance, self.shards, self.notice)
        placement = shared.plan.placement
        self.neighbors = placement.services if placement else frozenset()
        self.copies = placement.copies if placement else None
        self.stores: list[Store] = []
        self.failure: asyncio.Future[BaseException] = asyncio.get_running_loop().create_future()
        self._shared = shared
        self._tasks: set[asyncio.Task[Any]] = set()
        self._ports = listeners.RememberedPorts(
            self.data_dir / listeners.PORTS_FILE, free_ports=self.settings.free_ports
        )

    @property
    def connected(self) -> bool:
        """Whether any data node answers."""
        return self._link.connected

    @property
    def answering_nodes(self) -> set[str]:
        """The names of the data nodes that answer."""
        return {node.name for node in self._link.nodes if node.role}

    @property
    def node_clients(self) -> list[AsyncClient]:
        """A client for each data node that answers."""
        return [node.client for node in self._link.nodes if node.role]

    @property
    def seq(self) -> int | None:
        """The last event that the service has processed; None if it follows no stream."""
        return self.home.seq

    def instrument_at(self, symbol: str, venue_seq: int) -> Instrument | None:
        """The terms of a symbol at an event, whose number includes its shard's `id_base`."""
        shard = self.shard_at(venue_seq) if self.is_sharded else self.home
        return shard.directory.named_at(symbol, venue_seq - shard.id_base)

    def shard_at(self, venue_seq: int) -> Shard:
        """The shard of an event, whose number includes that shard's `id_base`."""
        number = shard_number(venue_seq) if self.is_sharded else 0
        return next((one for one in self.shards if one.number == number), self.home)

    def shard_of(self, symbol: str) -> Shard:
        """The shard that trades a symbol; home for an unknown one."""
        if self.is_sharded:
            owner = self.home.directory.shards.owner(symbol)
            return next((shard for shard in self.shards if shard.name == owner), self.home)
        return self.home

    def path(self, configured: str) -> Path:
        """A path from the configuration, which is relative to that file."""
        return self._shared.plan.base / configured

    def is_explicit(self, key: str) -> bool:
        """Whether the configuration sets this key of the service's table."""
        return f"{self.name}.{key}" in self._shared.plan.explicit

    def ready(self) -> None:
        """Report that the service works. Publish its endpoints first."""
        self._enter("running")

    def publish(self, protocol: str, endpoint: str) -> None:
        """Register an endpoint with the cluster and in services.json."""
        self.endpoints[protocol] = endpoint
        self._link.report_soon()

    def announce(self, line: str) -> None:
        """Show a line to whoever starts the process. It may hold a secret."""
        self.announcements.append(line)

    def alarm(self, name: str, text: str) -> None:
        """Raise an alarm in `exctl status`, or clear it with ""."""
        text = text and redact(text)
        if text and text != self.alarms.get(name):
            self.alarms[name] = text
            self.log.warning("alarm %s: %s", name, text)
        elif not text and self.alarms.pop(name, None) is not None:
            self.log.warning("alarm %s is over", name)

    async def notice(self, text: str) -> None:
        """Show a text in `exctl status` for a week. The service stays healthy."""
        self.log.warning("notice: %s", text)
        await asyncio.to_thread(self.notices.add, redact(text))
        self._noticed.set()

    async def withdraw_notice(self, text: str) -> None:
        """Stop showing a notice, on every host."""
        await asyncio.to_thread(self.notices.remove, redact(text))
        self._noticed.set()

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a task that ends with the service, and whose exception restarts the service."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._task_done)
        return task

    def fail(self, error: BaseException) -> None:
        """End this run with an error."""
        if not self.failure.done():
            self.failure.set_result(error)
        elif isinstance(error, Diverged):
            self.log.info("%s", error)  # the fork that stops this run has ended its stream too
        elif self.failure.cancelled() or error is not self.failure.result():
            self.log.error("error while stopping", exc_info=error)

    async def forever(self) -> None:
        """Wait until the service is stopped."""
        await asyncio.Event().wait()

    async def sync(self) -> None:
        """Wait until directory and records have caught up with every shard that is up."""

        async def sync_if_up(shard: Shard) -> None:  # a cancelled task never starts `shard.sync`
            await shard.if_up(shard.sync())

        if self.is_sharded:
            await asyncio.gather(*map(sync_if_up, self.shards))
        else:
            await self.home.sync()

    async def snapshot(self) -> tuple[Engine, Position]:
        """`Shard.snapshot` of the process's own cluster."""
        return await self.home.snapshot()

    @property
    def has_checkpoint(self) -> bool:
        """Whether a checkpoint was ever saved, even one that could not be read."""
        return any(exists(self.data_dir / f"checkpoint{end}") for end in ("", SUFFIX))

    def load_checkpoint(self) -> tuple[Position, bytes]:
        """What `save_checkpoint` stored last; the start of the stream if that cannot be read."""
        path = self.data_dir / "checkpoint"
        try:
            return read_checkpoint(path)
        except Unreadable as error:
            set_aside(self.alarm, path, error)
            return Position(), b""

    async def save_checkpoint(self, position: Position, state: bytes = b"") -> None:
        """Store a position with its state, atomically and durably."""
        await asyncio.to_thread(write_checkpoint, self.data_dir / "checkpoint", position, state)
        self.stored(position)

    async def open_store(
        self,
        migrations: Sequence[Migration],
        url: str = "",
        *,
        timeout_s: float | None = None,
        rewind: Rewinder | Literal["start over"] | None = "start over",
        deferred: int = 0,
        page_bytes: int = PAGE_BYTES,
    ) -> Store:
        """The service's migrated SQL database; SQLite in `data_dir` unless a URL is given.

        `rewind` takes it back after a fork or for a rebuild. With None, call `rewind_store`.
        `deferred` is as for `Store.migrate`, and `page_bytes` as for `Store`.
        """
        from exchange.services.runtime.state.shared_notices import keep_sharing
        from exchange.services.runtime.state.store import Store, sqlite_url
        from exchange.services.runtime.state.store_rewind import start_over

        default = sqlite_url(self.data_dir / "store.sqlite")
        store = Store(
            self.name,
            url or default,
            {s.number: s.stored for s in self.shards},
            timeout_s=timeout_s or self.settings.database_timeout_s,
            page_bytes=page_bytes,
        )
        store.on_failure = self.fail
        self.cleanup.push_async_callback(store.close)
        await store.migrate(migrations, deferred=deferred)
        await self._count_commits(store)
        if store.is_shared:
            self.spawn(keep_sharing(store, self.notices, self._noticed))
        if rewind == "start over":
            rewind = partial(start_over, self.name, is_own=not url)
        if callable(rewind):
            await self.rewind_store(store, rewind)
        self.stores.append(store)
        return store

    async def rewind_store(
        self, store: Store, work: Rewinder, *, without_fork: bool = False
    ) -> None:
        """Take a store back if that is due, as `Rewinds.due` decides, and watch it for gaps."""
        from exchange.services.runtime.state.store_rewind import rewind_store

        def on_gap(number: int, seq: int) -> None:
            (shard,) = (shard for shard in self.shards if shard.number == number)
            self.alarm(f"gap{shard.name}", self.rewinds.gap_alarm(shard, seq))

        await rewind_store(store, self.shards, self.rewinds, work, without_fork=without_fork)
        store.on_gap = on_gap
        for number in store.positions:
            on_gap(number, store.gap(number))

    async def put_record(
        self, namespace: str, key: str, value: bytes, expected_version: int | None = None
    ) -> int:
        """Write a replicated record, and wait until `records` shows it. Returns its version."""
        put = self.client.put_record
        version = await put(namespace, key, value, expected_version=expected_version)
        await self.sync()
        return version

    async def lease(self, *, outlasts_home: bool = False) -> Lease:
        """Wait until this is the only active copy of the service.

        If the lease is lost the service is restarted, and the nodes refuse calls through `client`
        and through clients obtained after this call.

        With `outlasts_home`, a service on several shards goes on while home does not answer. It
        must then act on the others under `shard_lease`, and check `is_valid` for shared storage.
        """
        lease, state = Lease(self._link, self.name), self.state
        alarm = partial(self.alarm, "lease")
        await lease.acquire(alarm, partial(self._enter, "standby"))
        self.cleanup.push_async_callback(lease.release)
        goes_on = outlasts_home and self.is_sharded
        self.spawn(lease.keep_through_outages(alarm) if goes_on else lease.keep())
        for clients in (self, self.home):
            clients.fence((self.name, lease.version))
        await self.sync()
        self._enter(state)
        return lease

    async def shard_lease(self, shard: Shard) -> None:
        """Wait for a lease in one shard's own log, which then fences that shard's clients."""
        name = f"{self.name}.{shard.name}"  # routed calls carry home's version under the plain name
        lease, alarm = shard.new_lease(name), partial(self.alarm, f"lease {shard.name}")
        await lease.acquire(alarm, lambda: None, taken=f"another copy still serves {shard.name}")
        self.cleanup.push_async_callback(lease.release)
        self.spawn(lease.keep_through_outages(alarm))
        shard.fence((name, lease.version))

    def audit(
        self, kind: str, principal: Principal | None, action: str = "", detail: str = ""
    ) -> None:
        """Report a login, logout, refusal or action to the audit trail."""
        RequestOrigin(self.access_log, principal or NOBODY, "", action).record(kind, detail)
        if kind == "login":
            self._link.access_due.set()

    def access_events(self, after: Mapping[str, int]) -> AsyncGenerator[list[AccessEvent]]:
        """Pages of all nodes' access logs. `after` maps `log_id` to the last `number` stored."""
        return read_access_events(self._link, after)

    def packed_access_events(self, after: Mapping[str, int]) -> AsyncGenerator[PackedAccessEvents]:
        """As `access_events`, without an object per event."""
        return read_packed_access_events(self._link, after)

    def access_messages(
        self, after: Mapping[str, int]
    ) -> AsyncGenerator[SubscribeAccessEventsResponse]:
        """As `packed_access_events`, with each node's name and run, also while it has no events."""
        return read_access_messages(self._link, after)

    async def unread_access_logs(self, after: Mapping[str, int]) -> dict[str, int]:
        """The numbers that `access_events` must reach to have read everything logged so far."""
        return await unread_access_logs(self._link, after)

    def listen(self, address: str = "", usual_port: int = 0) -> socket.socket:
        """A listening socket on HOST:PORT; for "" on loopback, on the usual port or a free one."""
        key = f"{self.name}.listen"
        host, port = self._checked(key, address) if address else (listeners.LOOPBACK, usual_port)

        def alone() -> socket.socket:
            return listeners.bind(host, port) if address else self._ports.bind(port)

        if self.copies:
            listener = self.copies.listen(alone, partial(listeners.bind, host, reuse_port=True))
            self.cleanup.callback(self.copies.stop_listening)
        else:
            listener = alone()
        self.cleanup.callback(listener.close)
        return listener

    def address_of(self, listener: socket.socket) -> str:
        """HOST:PORT under which clients reach a socket."""
        host, port, *_ = listener.getsockname()
        return listeners.advertised(host, port, self.settings)

    def tls(self) -> ssl.SSLContext | None:
        """The TLS 1.3 context for listeners, which follows renewals; None without a certificate."""
        return self._shared.certificates.public

    async def serve_grpc(self, *apis: Any, policies: Sequence[Policy] = ()) -> None:
        """Serve and publish gRPC services, given as descriptor, servicer, descriptor, ..."""
        from exchange.services.runtime.access.grpc_host import GrpcHost

        flat = [part for api in apis for part in (api if isinstance(api, tuple) else [api])]
        pairs = list(zip(flat[::2], flat[1::2], strict=True))
        server = GrpcHost(self, self._shared.verifier, pairs, policies)
        self.cleanup.push_async_callback(server.stop)
        if address := self.settings.grpc_listen.get(self.name):
            host, port = self._checked(f"grpc_listen.{self.name}", address)
            port = await server.start(join_address(host, port))
        else:
            host = listeners.LOOPBACK
            port = await self._ports.start_server(server.start)
        self.spawn(server.keep_checking())
        self.spawn(server.carry_out_approved())
        self._link.forwarding_offers[self.name] = server.forwarding_offer
        self.cleanup.callback(self._link.forwarding_offers.pop, self.name, None)
        self.publish("grpc", listeners.advertised(host, port, self.settings))

    async def close(self) -> None:
        """Cancel the service's tasks and release what it opened. Called by the runtime."""
        self.failure.cancel()
        while self._tasks:
            for task in self._tasks:
                cancel_until_done(task)
            await asyncio.wait(self._tasks)
        await self.cleanup.aclose()

    async def _count_commits(self, store: Store) -> None:
        from exchange.services.runtime.state import commit_reports
        from exchange.services.runtime.state.commit_count import CommitCount, StoreWriter
        from exchange.services.runtime.state.durability import DurabilityCheck

        path, client = self.data_dir.with_suffix(".commits"), self._link.client
        service = self._shared.plan.services[self.name]
        writer = StoreWriter(
            self._link.lock_id,
            place_id(path.parent),
            self.cluster_id,
            is_leased=self.home.is_fenced,
            is_derived=service.rebuilds and not service.keeps_originals,
            store_moves=service.store_moves,
        )
        count = CommitCount(self.name, writer, path)
        self.cleanup.callback(count.close)
        self.cleanup.push_async_callback(store.close)  # its last write is counted first
        reported = commit_reports.reported_counts(self.records, self.name)
        if loss := await store.count_commits(count, reported):
            text = commit_reports.NOTICES[loss]
            await self.notice(text.format(url=store.engine.url, service=self.name))
        if count.moves or (writer.is_leased and reported.keys() - {writer.place}):
            await commit_reports.report(client, count)  # the other stores are now stale
        elif count.is_open and not count.is_new:
            await commit_reports.report(client, count)  # copies from before this run are behind
        if count.is_open:  # fenced, or a deposed copy would make its successor's store look stale
            self.cleanup.push_async_callback(commit_reports.report, self.home.client, count)
        if writer.store_moves:
            self.spawn(commit_reports.watch_moves(self.records, self.name, store, count))
        if store.engine.dialect.name != "sqlite":  # before a standby gets the lease
            self.cleanup.push_async_callback(commit_reports.report, client, count)
        if store.is_shared and not writer.is_derived:
            self.durability = DurabilityCheck(store)
            await self.durability.examine()
            self.spawn(self.durability.keep_examining())
        self.spawn(commit_reports.keep_reporting(client, count, reported.get(writer.place)))
        alarm = partial(self.alarm, "went back")
        self.spawn(commit_reports.hold_alarm(alarm, store.marks.get(LOST_AT, 0)))

    def _enter(self, state: str) -> None:
        if state != self.state:
            self.state = state
            self._link.report_soon()

    def _checked(self, key: str, address: str) -> tuple[str, int]:
        return listeners.checked_address(key, address, self.settings, is_open=self.auth.is_open)

    def _task_done(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            self.fail(error)
