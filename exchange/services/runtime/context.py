"""Everything that the runtime offers to one run of one service."""

from __future__ import annotations

import asyncio
import logging
import socket
import ssl
from collections.abc import AsyncGenerator, Coroutine, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing
from functools import lru_cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

from prometheus_client import CollectorRegistry

from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.client import AsyncClient, SeqNotAvailableError
from exchange.client.events import EventCursor, Page, Position
from exchange.config.address import join_address
from exchange.engine.port import Engine
from exchange.feeds.directory import DIRECTORY_KINDS
from exchange.gateway.access.access_log import AccessLog, Origin
from exchange.gateway.access.key_auth import Delegation
from exchange.gateway.access.principal import NOBODY, Principal
from exchange.gateway.access.tls_context import server_context
from exchange.model.event_scan import Kinds
from exchange.services.history.backfill import stored_pages
from exchange.services.runtime import listeners
from exchange.services.runtime.access_events import read_access_events
from exchange.services.runtime.authentication import Authentication, Verifier
from exchange.services.runtime.checkpoint import read_checkpoint, write_checkpoint
from exchange.services.runtime.cluster_link import STANDBY, ClusterLink
from exchange.services.runtime.consumer import Consumer
from exchange.services.runtime.lease import Lease
from exchange.services.runtime.reference_data import ReferenceData, take_snapshot
from exchange.services.runtime.settings import Plan

if TYPE_CHECKING:
    from exchange.services.runtime.store import Migration, Store

C = TypeVar("C")
T = TypeVar("T")
CLIENTS_CACHED = 4096


class Shared(NamedTuple):
    """What the services of one process have in common."""

    plan: Plan
    link: ClusterLink
    reference: ReferenceData
    verifier: Verifier


class Context(Generic[C]):
    """The argument of a service's `run`. Event loop thread only.

    Attributes:
        config: the service's table of the configuration.
        data_dir: its own directory.
        client: calls the primary with the service's own rights.
        reader: the same, spread over all data nodes.
        directory, records: live, and never older than a batch from `events`.
        metrics: the Prometheus registry for its own metrics.
        cleanup: unwound when this run ends.
    """

    def __init__(self, name: str, shared: Shared, access_log: AccessLog) -> None:
        self.name = name
        self.settings = shared.plan.settings
        self.config: C = getattr(self.settings, name)
        self.data_dir = Path(self.settings.data_dir) / name
        self.data_dir.mkdir(mode=0o700, exist_ok=True)
        self.log = logging.getLogger(f"lockstep.{name}")
        self.cluster_id = shared.link.latest.header.cluster_id
        self.client = shared.link.client.view(Delegation(name).metadata())
        self.reader = shared.link.reader.view(Delegation(name).metadata())
        self.directory = shared.reference.directory
        self.records = self.directory.records
        self.access_log = access_log
        self.auth = Authentication(shared.verifier, access_log)
        self.metrics = CollectorRegistry()
        self.cleanup = AsyncExitStack()
        self.state = "starting"
        self.endpoints: dict[str, str] = {}
        self.announcements: list[str] = []
        self.alarms: dict[str, str] = {}
        self.stores: list[Store] = []
        self.failure: asyncio.Future[BaseException] = asyncio.get_running_loop().create_future()
        self._shared, self._link = shared, shared.link
        self._tasks: set[asyncio.Task[Any]] = set()
        self._progress: dict[EventCursor, int] = {}
        self._consumer: Consumer | None = None
        self._lease: tuple[str, int] | None = None
        self._ports = listeners.RememberedPorts(self.data_dir / "ports.json")
        self._clients = lru_cache(CLIENTS_CACHED)(self._client_for)

    @property
    def connected(self) -> bool:
        """Whether any data node answers."""
        return self._link.connected

    @property
    def seq(self) -> int | None:
        """The last event that the service has processed; None if it follows no stream."""
        return max(self._progress.values(), default=None)

    def path(self, configured: str) -> Path:
        """A path from the configuration, which is relative to that file."""
        return self._shared.plan.base / configured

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
        if text and text != self.alarms.get(name):
            self.alarms[name] = text
            self.log.warning("alarm %s: %s", name, text)
        elif not text and self.alarms.pop(name, None) is not None:
            self.log.warning("alarm %s is over", name)

    def spawn(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a task that ends with the service, and whose exception restarts the service."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._task_done)
        return task

    def fail(self, error: BaseException) -> None:
        """End this run with an error."""
        if self.failure.done():
            self.log.error("error while stopping", exc_info=error)
        else:
            self.failure.set_result(error)

    async def forever(self) -> None:
        """Wait until the service is stopped."""
        await asyncio.Event().wait()

    async def sync(self) -> None:
        """Wait until directory and records have caught up with the primary."""
        await self._shared.reference.sync()

    async def snapshot(self) -> tuple[Engine, Position]:
        """An engine in the market's current state, and the position to pass to `events`."""
        engine, position = await take_snapshot(self._link)
        await self._shared.reference.reach(position.seq)
        return engine, position

    async def events(
        self,
        after: Position | int = 0,
        *,
        kinds: Kinds | None = None,
        linger_ms: int = 0,
        prefer: str = STANDBY,
    ) -> AsyncGenerator[Page, None]:
        """Every batch after a position, once and in order, through failovers and outages.

        Events that the nodes have pruned come from the history service, if it has them.

        Args:
            after: 0 starts at the first event.
            kinds: skip batches without an event of these kinds.
            linger_ms: collect for this long between pages, which saves CPU.
            prefer: read from a node in this role (primary, standby, dr) if there is one.

        Raises:
            ClientError: SEQ_NOT_AVAILABLE if pruned, HISTORY_DIVERGED if the log was replaced.
        """
        cursor, reference = EventCursor(after, kinds, linger_ms), self._shared.reference
        self._progress[cursor] = cursor.position.seq
        try:
            async with aclosing(self._pages(cursor, kinds, prefer)) as pages:
                async for page in pages:
                    for batch in page.batches:
                        is_ahead = batch.head.last_seq > reference.position.seq
                        if is_ahead and batch.kinds & DIRECTORY_KINDS.mask:
                            await reference.reach(batch.head.last_seq)
                    yield page
                    self._progress[cursor] = page.position.seq
        finally:
            del self._progress[cursor]

    async def _pages(
        self, cursor: EventCursor, kinds: Kinds | None, prefer: str
    ) -> AsyncGenerator[Page, None]:
        while True:
            try:
                async with aclosing(self._link.pages(cursor, prefer)) as pages:
                    async for page in pages:
                        yield page
            except SeqNotAvailableError:
                pruned = cursor.position
                if self.name != "history":
                    async with aclosing(stored_pages(self.reader, pruned, kinds)) as pages:
                        async for page in pages:
                            cursor.position = page.position
                            yield page
                if cursor.position == pruned:
                    raise

    def stored(self, position: Position | int) -> None:
        """Report that results up to here are durable. Retention keeps the later events."""
        if self._consumer is None:
            self._consumer = Consumer(self.name, self.client, self.records)
            self.spawn(self._consumer.keep_reporting())
        self._consumer.seq = position if isinstance(position, int) else position.seq

    def load_checkpoint(self) -> tuple[Position, bytes]:
        """What `save_checkpoint` stored last; at first the start of the stream."""
        return read_checkpoint(self.data_dir / "checkpoint")

    async def save_checkpoint(self, position: Position, state: bytes = b"") -> None:
        """Store a position with its state, atomically and durably."""
        await asyncio.to_thread(write_checkpoint, self.data_dir / "checkpoint", position, state)
        self.stored(position)

    async def open_store(self, migrations: Sequence[Migration], url: str = "") -> Store:
        """The service's migrated SQL database; SQLite in `data_dir` unless a URL is given."""
        from sqlalchemy import URL

        from exchange.services.runtime.store import Store

        default = URL.create("sqlite", database=str(self.data_dir / "store.sqlite"))
        store = Store(self.name, url or default, self.stored)
        self.cleanup.push_async_callback(store.close)
        await store.migrate(migrations)
        self.stores.append(store)
        return store

    async def put_record(
        self, namespace: str, key: str, value: bytes, expected_version: int | None = None
    ) -> int:
        """Write a replicated record, and wait until `records` shows it. Returns its version."""
        put = self.client.put_record
        version = await put(namespace, key, value, expected_version=expected_version)
        await self.sync()
        return version

    async def lease(self) -> None:
        """Wait until this is the only active copy of the service.

        If the lease is lost the service is restarted, and the nodes refuse calls through `client`
        and through clients obtained after this call.
        """
        lease, state = Lease(self._link, self.name), self.state
        await lease.acquire(partial(self.alarm, "lease"), partial(self._enter, "standby"))
        self.cleanup.push_async_callback(lease.release)
        self.spawn(lease.keep())
        self._lease = self.name, lease.version
        self.client.metadata = self._client_for(None).metadata
        self._clients.cache_clear()
        await self.sync()
        self._enter(state)

    def client_for(self, principal: Principal) -> AsyncClient:
        """A client on the shared connection with a principal's rights and rate limits."""
        return self._clients(principal)

    def connect(
        self,
        principal: Principal | None = None,
        *,
        endpoints: Sequence[str] = (),
        followers: bool = False,
    ) -> AsyncClient:
        """As `client_for`, on a connection of its own for long streams. The caller closes it.

        Without a principal it has the service's rights. It goes to the primary, unless given
        `endpoints` or `followers`.
        """
        client = self._link.connect(endpoints, followers=followers)
        client.metadata = self._clients(principal).metadata
        return client

    def audit(
        self, kind: str, principal: Principal | None, action: str = "", detail: str = ""
    ) -> None:
        """Report a login, logout, refusal or action to the audit trail."""
        Origin(self.access_log, principal or NOBODY, "", action).record(kind, detail)

    def access_events(self, after: Mapping[str, int]) -> AsyncGenerator[list[AccessEvent], None]:
        """Pages of all nodes' access logs. `after` maps `log_id` to the last `number` stored."""
        return read_access_events(self._link, after)

    def listen(self, address: str = "", usual_port: int = 0) -> socket.socket:
        """A listening socket on HOST:PORT; for "" on loopback, on the usual port or a free one."""
        if address:
            listener = listeners.bind(*self._checked(f"{self.name}.listen", address))
        else:
            listener = self._ports.bind(usual_port)
        self.cleanup.callback(listener.close)
        return listener

    def address_of(self, listener: socket.socket) -> str:
        """HOST:PORT under which clients reach a socket."""
        host, port, *_ = listener.getsockname()
        return listeners.advertised(host, port, self.settings)

    def tls(self) -> ssl.SSLContext | None:
        """The TLS 1.3 context for listeners; None if `[tls]` is not configured."""
        return server_context(self.settings.tls)

    async def serve_grpc(self, *apis: Any) -> None:
        """Serve and publish gRPC services, given as descriptor, servicer, descriptor, ..."""
        from exchange.services.runtime.grpc_host import GrpcHost

        flat = [part for api in apis for part in (api if isinstance(api, tuple) else [api])]
        if address := self.settings.grpc_listen.get(self.name):
            host, port = self._checked(f"grpc_listen.{self.name}", address)
        else:
            with self._ports.bind(0) as probe:
                host, port = probe.getsockname()
        pairs = list(zip(flat[::2], flat[1::2], strict=True))
        server = GrpcHost(self, self._shared.verifier, pairs)
        self.cleanup.push_async_callback(server.stop)
        port = await server.start(join_address(host, port))
        self.spawn(server.keep_checking())
        self.publish("grpc", listeners.advertised(host, port, self.settings))

    async def close(self) -> None:
        """Cancel the service's tasks and release what it opened. Called by the runtime."""
        self.failure.cancel()
        while self._tasks:
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks)
        await self.cleanup.aclose()

    def _enter(self, state: str) -> None:
        if state != self.state:
            self.state = state
            self._link.report_soon()

    def _checked(self, key: str, address: str) -> tuple[str, int]:
        return listeners.checked_address(key, address, self.settings, is_open=self.auth.is_open)

    def _client_for(self, principal: Principal | None) -> AsyncClient:
        return self._link.client.view(Delegation(self.name, self._lease, principal).metadata())

    def _task_done(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            self.fail(error)
