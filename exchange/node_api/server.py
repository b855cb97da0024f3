"""The gRPC server of a node: services, health, reflection, TLS, keepalive, bounds.

start: bind -> health SERVING
stop:  health NOT_SERVING -> new calls refused, streams end (UNAVAILABLE, STOPPING) -> sessions
       are logged as closed -> running calls are answered within STOP_GRACE_S -> closed
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from enum import Enum
from functools import partial
from typing import cast

from grpc_health.v1 import health, health_pb2_grpc
from grpc_reflection.v1alpha import reflection_pb2_grpc
from prometheus_client import REGISTRY, CollectorRegistry

from exchange.cancellation import cancel_until_done
from exchange.config.address import join_address
from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from exchange.model.venue.editions import LIBRARY_EDITION
from exchange.node_api.admission import build_door
from exchange.node_api.cluster_ports import ClusterControl
from exchange.node_api.forwarding.forwarder import Forwarder
from exchange.node_api.forwarding.ports import Peers, ServiceCopy
from exchange.node_api.forwarding.router import Market
from exchange.node_api.gateway_link.listener import LinkListener
from exchange.node_api.older_rules.sub_account_limits import SubAccountLimits
from exchange.node_api.older_rules.sub_account_stops import SubAccountStops
from exchange.node_api.ouch.listener import OuchListener
from exchange.node_api.policies.approvals import Approvals
from exchange.node_api.policies.kyc_gate import KycGate
from exchange.node_api.policies.scale_guard import scale_guard
from exchange.node_api.policies.shard_guard import ShardGuard
from exchange.node_api.servicers.access.access_servicer import AccessServicer
from exchange.node_api.servicers.cluster.backup_servicer import BackupServicer
from exchange.node_api.servicers.cluster.cluster_servicer import ClusterServicer
from exchange.node_api.servicers.cluster.edition_servicer import EditionServicer
from exchange.node_api.servicers.cluster.latency_servicer import LatencyServicer
from exchange.node_api.servicers.market.admin_servicer import AdminServicer
from exchange.node_api.servicers.market.announcement_servicer import AnnouncementServicer
from exchange.node_api.servicers.market.dark_servicer import DarkServicer
from exchange.node_api.servicers.market.matching_servicer import MatchingServicer
from exchange.node_api.servicers.money.asset_servicer import AssetServicer
from exchange.node_api.servicers.money.ledger_servicer import LedgerServicer
from exchange.node_api.servicers.money.margin_servicer import MarginServicer
from exchange.node_api.servicers.money.perpetual_servicer import PerpetualServicer
from exchange.node_api.servicers.money.risk_servicer import RiskServicer
from exchange.node_api.servicers.money.runaway_servicer import RunawayServicer
from exchange.node_api.servicers.orders.order_servicer import OrderServicer, SessionBounds
from exchange.node_api.servicers.runtime.event_servicer import EventServicer, Replay
from exchange.node_api.servicers.runtime.record_servicer import RecordServicer
from exchange.node_api.servicers.runtime.runtime_servicer import RuntimeServicer
from exchange.node_api.servicers.shards.shard_servicer import ShardServicer
from exchange.node_api.servicers.shards.shard_transfer_servicer import ShardTransferServicer
from exchange.node_api.session.codec_choice import build_codec
from exchange.rpc.access.auth import Metadata
from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.account_scope import AccountScope
from exchange.rpc.call import Policy
from exchange.rpc.catalogue import hosted_services, node_services
from exchange.rpc.dispatch import Dispatcher
from exchange.rpc.health_service import HealthService
from exchange.rpc.heartbeats import HEARTBEAT_S
from exchange.rpc.market_data.market_data_servicer import MarketDataServicer
from exchange.rpc.market_data.reference_data_servicer import ReferenceDataServicer
from exchange.rpc.metrics import call_metrics
from exchange.rpc.ports import Core, StatusCore
from exchange.rpc.reflection_service import ReflectionService
from exchange.rpc.server_options import LAST_WORDS_S, has_strangers, server_options
from exchange.rpc.shutdown import Shutdown
from exchange.rpc.steady_server import build_server
from exchange.rpc.translate.order_codec import NATIVE, OrderCodec

log = logging.getLogger("lockstep.gateway")

GRPC_LOGGER = "grpc._cython.cygrpc"
OF_CLIENTS = ("ExecuteBatchError raised in core", "Invalid encoding on")
"""Its words for a client that left while it was written to, and for metadata that is no text."""

STOP_GRACE_S = 5.0


class HealthScope(Enum):
    """On which nodes a gRPC service reports healthy: the primary, readable nodes, or all."""

    TRADING = "trading"
    READING = "reading"
    ANYONE = "anyone"


Servicers = dict[HealthScope, dict[str, object]]
"""What answers each service, by its name."""


class NodeApiServer:
    """The server of one node's public API. Event loop thread only.

    Args:
        core: the node; a `StatusCore` will do with `only_status`.
        config: address, TLS, authentication and bounds.
        codec: of the order session; by default the one that the configuration chooses.
        cluster: what operators steer; None for a node that runs alone.
        credentials: of the node, if it had a server before; read from its files by default.
        replay: gives the events of the node's archive.
        registry: where the call counters go.
        only_status: for a node without a market: ClusterService answers, and the core's
            `refuse_reads` is the answer of all others.
        heartbeat_s: idle seconds after which a stream sends a heartbeat, at most.
        peers: the other nodes; None for a node that runs alone.

    Raises:
        OperatorFault: a certificate or token file cannot be used.
    """

    def __init__(
        self,
        core: Core | StatusCore,
        config: NodeConfig,
        *,
        codec: OrderCodec | None = None,
        cluster: ClusterControl | None = None,
        credentials: NodeCredentials | None = None,
        replay: Replay | None = None,
        registry: CollectorRegistry = REGISTRY,
        only_status: bool = False,
        heartbeat_s: float = HEARTBEAT_S,
        peers: Peers | None = None,
    ) -> None:
        self._config, self._replay = config, replay
        self._codec = codec or build_codec(config.codec)
        self._shutdown = Shutdown()
        self._port = 0
        self._is_trading = self._is_reading = not only_status
        self._credentials = credentials or NodeCredentials(config)
        authenticator = self._credentials.authenticator
        limits = config.limits
        callers = CallLimiter(calls_max=limits.calls, caller_calls_max=limits.caller_calls)
        self._health = HealthService(callers)
        self._market = None if only_status else cast("Core", core)
        market = Market(self._market, self._copies) if self._market is not None else None
        self._forwarder = Forwarder(config, self._credentials, self._shutdown, market, peers)
        doors = [build_door(self._is_known, limits)] if has_strangers(config) else []
        self._server = build_server(server_options(config), doors)
        self._fail = core.fail
        self._watch: asyncio.Task[None] | None = None
        self._forwarding: asyncio.Task[None] | None = None
        dispatcher = Dispatcher(
            authenticator,
            call_metrics(registry),
            self._shutdown,
            callers,
            access_log=self._credentials.access_log,
            fail=core.fail,
            deadline_s_max=limits.deadline_s_max,
            message_bytes_max=limits.message_bytes,
            sources=self._credentials.sources,
            edition=lambda: market.core.directory.edition if market else LIBRARY_EDITION,
        )
        self._streams = dispatcher.streams
        self._credentials.on_change = dispatcher.streams.ask_again
        self._ouch: OuchListener | None = None
        self._links: LinkListener | None = None
        self._audiences: dict[str, HealthScope] = {}
        status = ClusterServicer(core, authenticator.mode, cluster)
        self._add_node_services(dispatcher, core, status, heartbeat_s)
        self._forwarder.add_hosted_services(self._server)
        health_pb2_grpc.add_HealthServicer_to_server(self._health, self._server)
        if config.reflection:
            hosted = [service.full_name for service in hosted_services()]
            names = [*self._audiences, *hosted, health.SERVICE_NAME]
            reflection = ReflectionService(names, callers)
            reflection_pb2_grpc.add_ServerReflectionServicer_to_server(reflection, self._server)

    def _add_node_services(
        self, dispatcher: Dispatcher, core: StatusCore, status: ClusterServicer, heartbeat_s: float
    ) -> None:
        policies: tuple[Policy, ...] = ()
        servicers: Servicers = {HealthScope.ANYONE: {}}
        if self._market is not None:
            servicers, policies = self._market_servicers(self._market, heartbeat_s)
        servicers[HealthScope.ANYONE]["ClusterService"] = status
        audiences = {name: audience for audience, named in servicers.items() for name in named}
        for service in node_services():
            audience = audiences.get(service.name, HealthScope.TRADING)
            self._audiences[service.full_name] = audience
            is_refused = self._market is None and audience is HealthScope.TRADING
            dispatcher.add_to(
                self._server,
                service,
                _AbsentServicer() if is_refused else servicers[audience][service.name],
                guard=partial(self._before_call, core, is_open=audience is HealthScope.ANYONE),
                policies=policies,
                route=partial(
                    self._forwarder.route, is_for_readers=audience is not HealthScope.TRADING
                ),
            )

    def _is_known(self, metadata: Metadata) -> bool:
        return self._credentials.keys.is_known(metadata) or self._forwarder.is_known(metadata)

    def _copies(self, service: str) -> list[ServiceCopy]:
        return self._runtime.copies(service)

    def _before_call(self, core: StatusCore, *, is_open: bool) -> None:
        if not is_open:
            core.refuse_reads()
        if self._market is not None:
            self._market.catch_up()
            self._codec.learn(self._market.directory)

    def _market_servicers(
        self, core: Core, heartbeat_s: float
    ) -> tuple[Servicers, tuple[Policy, ...]]:
        credentials, codec, limits = self._credentials, self._codec, self._config.limits
        credentials.keys.use(core.directory.records)
        codec.learn(core.directory)
        self._runtime = RuntimeServicer(
            core,
            credentials,
            lambda: self._ouch.endpoint if self._ouch else "",
            self._config.expected_services,
        )
        bounds = SessionBounds(limits.session_commands, limits.message_bytes)
        if core.native is not None and self._config.link_listen:
            self._links = LinkListener(core, core.native, self._config, self._shutdown)
        offer = self._links.offer if self._links else None
        self._events = EventServicer(
            core, credentials.access_log, self._replay, heartbeat_s=heartbeat_s, links=self._links
        )
        orders = OrderServicer(core, codec, bounds, heartbeat_s=heartbeat_s, offer=offer)
        gate, approvals, shards = KycGate(core), Approvals(core), ShardGuard(core)
        servicers: Servicers = {
            HealthScope.TRADING: {
                "AccessService": AccessServicer(core, credentials.secret_box),
                "AccountGateService": gate,
                "AdminService": AdminServicer(core),
                "AnnouncementService": AnnouncementServicer(core),
                "ApprovalService": approvals,
                "AssetService": AssetServicer(core),
                "EditionService": EditionServicer(core),
                "LatencyService": LatencyServicer(core),
                "MarginService": MarginServicer(core),
                "PerpetualService": PerpetualServicer(core),
                "MatchingService": MatchingServicer(core),
                "OrderService": orders,
                "RecordService": RecordServicer(core),
                "RiskService": RiskServicer(core),
                "RunawayService": RunawayServicer(core),
                "ShardTransferService": ShardTransferServicer(core, shards),
            },
            HealthScope.READING: {
                "BackupService": BackupServicer(
                    self._config, credentials.secret_box.path, core.on_failed_child
                ),
                "DarkService": DarkServicer(core, heartbeat_s=heartbeat_s),
                "EventService": self._events,
                "LedgerService": LedgerServicer(core),
                "MarketDataService": MarketDataServicer(core, codec, heartbeat_s=heartbeat_s),
                "ReferenceDataService": ReferenceDataServicer(core),
                "RuntimeService": self._runtime,
            },
            HealthScope.ANYONE: {"ShardService": ShardServicer(core, shards)},
        }
        scales, stops = partial(scale_guard, core.directory), SubAccountStops(core)
        inherited, scope = SubAccountLimits(core), AccountScope(core.directory)
        return servicers, (gate, stops, inherited, approvals, scope, scales, shards)

    def absent_services(self) -> list[str]:
        """The expected services that no process runs. Not on an arbiter."""
        return [one.name for one in self._runtime.absent()]

    @property
    def gateway_heartbeats(self) -> int:
        """How many heartbeats came from service processes that have clients. Not on an arbiter."""
        return self._runtime.gateway_heartbeats

    @property
    def port(self) -> int:
        """The port in use; 0 before `start`."""
        return self._port

    @property
    def codec_name(self) -> str:
        """The codec of the order session."""
        return self._codec.name

    def look_at_files(self, set_alarm: Callable[[str, str], None]) -> None:
        """Take over changed credentials; tell by name what is wrong. Every few seconds."""
        self._credentials.look(set_alarm)
        self._streams.ask_again(self._credentials.keys.identities.is_stale)

    async def start(self) -> None:
        """Listen, serve and say so. Raises OperatorFault naming the address if it is taken."""
        host, port = self._config.listen_address()
        address = join_address(host, port)
        try:
            of_port = self._credentials.of_port()
            if of_port is None:
                self._port = self._server.add_insecure_port(address)
            else:
                self._port = self._server.add_secure_port(address, of_port)
        except RuntimeError as error:
            await self._server.stop(None)
            raise OperatorFault(
                f"cannot listen on {address}: the port is taken or the address is not ours; stop "
                "what uses it, or choose another (`listen`; port 0 = any free one)"
            ) from error
        logging.getLogger(GRPC_LOGGER).addFilter(_is_of_concern)
        if self._links is not None:
            await self._links.start(self._credentials.listeners.link)
        await self._server.start()
        if self._market is not None and self._config.ouch.listen:
            self._ouch = OuchListener(
                self._market,
                self._config,
                self._credentials,
                self._shutdown,
                native=self._codec.name == NATIVE,
            )
            await self._ouch.start(self._port)
            log.info("OUCH on %s", self._ouch.endpoint)
        self._watch = asyncio.create_task(self._until_it_ends(), name="server-watch")
        self._forwarding = asyncio.create_task(self._follow_primary(), name="forwarding")
        await self.show(trading=self._is_trading, reading=self._is_reading)

    async def show(self, *, trading: bool, reading: bool) -> None:
        """Say in the health service who is served now.

        The server itself (`""`) and ClusterService are healthy as long as it runs.
        """
        self._is_trading, self._is_reading = trading, reading
        if not self._port or self._shutdown.begun:
            return
        healthy = {
            HealthScope.TRADING: trading,
            HealthScope.READING: reading,
            HealthScope.ANYONE: True,
        }
        for name, audience in self._audiences.items():
            self._health.set(name, healthy=healthy[audience])

    async def announce_stop(self) -> None:
        """Let the audit service, if one runs, read the access log and learn of a clean stop."""
        if self._market is not None and not self._shutdown.begun:
            self._runtime.record_lost()
            await self._events.announce_stop(partial(self._runtime.is_alive, "audit"))

    async def stop(self) -> None:
        """Stop serving; returns when no call runs any more. Safe to call twice."""
        if self._shutdown.begun:
            return
        self._health.end()
        self._shutdown.begin()
        if self._ouch is not None:
            self._ouch.stop()
        self.end_streams()
        self._forwarder.end_streams()
        if not await self._shutdown.settled(STOP_GRACE_S):
            log.warning("calls still run after %s s and are cut off", STOP_GRACE_S)
        await self._server.stop(LAST_WORDS_S)
        if self._forwarding is not None:
            cancel_until_done(self._forwarding)
        await self._forwarder.close()
        if self._links is not None:
            self._links.stop()

    def end_streams(self) -> None:
        """Cut the streams of the market: what they tell may be overtaken without a sign."""
        if self._market is not None:
            self._market.feeds.close()

    async def _follow_primary(self) -> None:
        try:
            await self._forwarder.run(self._streams.end_movable)
        except Exception as error:  # outermost: forwarded calls would stay on a deposed primary
            self._fail(error)

    # A node that leads and hears nobody would keep the others from taking over.
    async def _until_it_ends(self) -> None:
        try:
            await self._server.wait_for_termination()
        except Exception as error:  # outermost: of the server; grpc raises it again here
            self._fail(error)


def _is_of_concern(record: logging.LogRecord) -> bool:
    """False for what any client can bring about as often as he likes; gRPC calls that an error."""
    return not record.getMessage().startswith(OF_CLIENTS)


class _AbsentServicer:
    """A placeholder servicer on a node without a market. The guard of each call refuses it."""

    def __getattr__(self, name: str) -> Callable[..., None]:
        return lambda *_: None
