"""The OUCH port of a node: its connections, their limits and their share of the events."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial

from exchange.cancellation import cancel_until_done
from exchange.config.address import is_loopback, join_address, parse_address
from exchange.config.node_config import OUCH_OFFSET, NodeConfig
from exchange.errors import OperatorFault, Overloaded
from exchange.model.batches.batch import EventBatch
from exchange.node_api.ouch.checkpoints import CheckpointKeeper
from exchange.node_api.ouch.connection import OuchConnection, commands_per_turn
from exchange.node_api.ouch.fanout import ReportFanout
from exchange.node_api.ouch.intake import OrderIntake
from exchange.node_api.ouch.loop_names import LoopNames
from exchange.node_api.ouch.reports import NAMES
from exchange.node_api.ouch.wire_transport import HANDSHAKE_S, WireAcceptor
from exchange.protocols.ouch import OuchPort
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.ports import Core
from exchange.rpc.shutdown import Shutdown

PORT_MAX = 65_535
MEMBER_SESSIONS_MAX = 32


class OuchListener:
    """The OUCH order entry port of a data node. Only the primary accepts logins.

    Event loop thread only.
    """

    def __init__(
        self,
        core: Core,
        config: NodeConfig,
        credentials: NodeCredentials,
        shutdown: Shutdown,
        *,
        native: bool,
    ) -> None:
        self.core, self.config, self.credentials = core, config, credentials
        self.shutdown, self.is_native = shutdown, native
        self.intake = OrderIntake(core, commands_per_turn(config))
        self.fanout = ReportFanout(core.directory, native=native)
        self.keeper = CheckpointKeeper(core, self._is_connected, native=native)
        self._keeping: asyncio.Task[None] | None = None
        self.names: LoopNames | None = None
        self.endpoint = ""
        self.is_open = False
        self._server: asyncio.Server | None = None
        self._connections: set[OuchConnection] = set()
        self._anonymous: dict[OuchConnection, None] = {}
        self._sessions: dict[int, dict[OuchPort, OuchConnection]] = {}

    async def start(self, api_port: int) -> None:
        """Listen. Raises OperatorFault."""
        listen, tls = self.config.ouch.listen, self.credentials.listeners.context
        if listen == "auto":
            host, ports = "127.0.0.1", [min(api_port + OUCH_OFFSET, PORT_MAX), 0]
        else:
            host, port = parse_address("ouch.listen", listen)
            ports = [port]
        self.is_open = is_loopback(host) and self.credentials.authenticator.mode == "open"
        accept: Callable[[], asyncio.Protocol] = partial(OuchConnection, self)
        if self.core.native is not None:
            accept, tls = WireAcceptor(self.credentials.listeners.ouch, accept), None
        while self._server is None:
            try:
                self._server = await asyncio.get_running_loop().create_server(
                    accept,
                    host,
                    ports.pop(0),
                    ssl=tls,
                    ssl_handshake_timeout=HANDSHAKE_S if tls else None,
                )
            except OSError as error:
                if not ports:
                    message = f"cannot listen on ouch.listen = {listen!r}: {error.strerror}"
                    raise OperatorFault(f"{message}; choose another address") from error
        self.endpoint = join_address(host, self._server.sockets[0].getsockname()[1])
        if self.core.native is not None:
            self.names = LoopNames(self.core.directory)
        self.core.on_batch = self._on_batch
        self.core.is_batch_awaited = lambda: len(self.fanout) > 0
        self._keeping = self.shutdown.finish(self.keeper.run())

    @property
    def session_count(self) -> int:
        """Connections with a login."""
        return len(self._connections) - len(self._anonymous)

    def stop(self) -> None:
        """End all connections; `shutdown` waits until their sessions are closed."""
        if self._server:
            self._server.close()
        if self._keeping:
            cancel_until_done(self._keeping)
        for connection in self._connections:
            connection.end("the node is stopping")

    def add(self, connection: OuchConnection) -> None:
        """Take a new connection, in place of the oldest one without a login if need be."""
        self._connections.add(connection)
        self._anonymous[connection] = None
        if self.shutdown.begun:
            connection.end("the node is stopping")
        if len(self._anonymous) > self.config.ouch.connections:
            oldest = next(iter(self._anonymous))
            del self._anonymous[oldest]
            oldest.end("too many connections are waiting to log in (ouch.connections)")

    async def take_port(self, connection: OuchConnection, port: OuchPort) -> None:
        """Make a connection the only one of its login. Raises Overloaded."""
        sessions = self._sessions.setdefault(port.member_id, {})
        while former := sessions.get(port):
            former.end("another connection has logged in with this username")
            await asyncio.wait([former.task])
        limit = self.config.ouch.connections
        if len(sessions) >= MEMBER_SESSIONS_MAX or sum(map(len, self._sessions.values())) >= limit:
            message = f"the limit is {MEMBER_SESSIONS_MAX} sessions a member and {limit} in all"
            raise Overloaded("TOO_MANY_CALLS", message)
        self._anonymous.pop(connection, None)
        sessions[port], connection.port = connection, port

    def remove(self, connection: OuchConnection) -> None:
        """Forget a connection that has ended."""
        self._connections.remove(connection)
        self._anonymous.pop(connection, None)
        if port := connection.port:
            del self._sessions[port.member_id][port]

    def _is_connected(self, port: OuchPort) -> bool:
        return port in self._sessions.get(port.member_id, ())

    def _on_batch(self, batch: EventBatch) -> None:
        if self.names is not None:
            self.names.on_batch(batch)
        if batch.kinds & NAMES.mask:
            for connection in self._connections:
                connection.forget_names()
        self.fanout.on_batch(batch)
