"""The port of a node's gateway links. Only a ticket from an open gRPC call gets in."""

from __future__ import annotations

import asyncio
import secrets
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count

from exchange.api.v1 import order_service_pb2 as pb
from exchange.config.address import is_loopback, parse_address
from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from exchange.node_api.gateway_link.connection import GatewayLinkConnection
from exchange.node_api.gateway_link.event_links import EventLink
from exchange.node_api.gateway_link.hub import GatewayLinkHub
from exchange.node_api.ouch.wire_transport import WireAcceptor
from exchange.node_api.session.lane import Link
from exchange.protocols.gateway_link.frames import GREETING_BYTES, TICKET_BYTES, VERSION
from exchange.protocols.gateway_link.keepalive import keep_alive
from exchange.rpc.access.tls.listener_tls import RenewingWires
from exchange.rpc.ports import Borrower, Core
from exchange.rpc.shutdown import Shutdown

UNGREETED_MAX = 256
"""Connections without a ticket, and as many in a handshake. A further one replaces the oldest."""

_Admit = Callable[[GatewayLinkConnection, bytes], bool]
"""Takes a connection that has shown its ticket, and the answer to it. False if it has closed."""

_ANY_HOST = frozenset({"0.0.0.0", "::"})  # noqa: S104


class LinkListener:
    """The port on which a data node accepts gateway links, if it has the native path.

    Event loop thread only.
    """

    _hub: GatewayLinkHub

    def __init__(
        self, core: Core, native: Borrower, config: NodeConfig, shutdown: Shutdown
    ) -> None:
        self._core, self._native, self._config, self._shutdown = core, native, config, shutdown
        listen = "127.0.0.1:0" if config.link_listen == "auto" else config.link_listen
        self._host, self._port = parse_address("link_listen", listen)
        self._server: asyncio.Server | None = None
        self._tickets: dict[bytes, tuple[bytes, _Admit]] = {}
        self._ungreeted: deque[GatewayLinkConnection] = deque()
        self._numbers = count(1)

    async def start(self, wires: RenewingWires) -> None:
        """Listen. Raises OperatorFault."""
        config, loop = self._config, asyncio.get_running_loop()
        accept = WireAcceptor(wires, self._connect, UNGREETED_MAX)
        try:
            server = await loop.create_server(accept, self._host, self._port, start_serving=False)
        except OSError as error:
            message = f"cannot listen on link_listen = {config.link_listen!r}: {error}"
            raise OperatorFault(f"{message}; choose another address") from error
        for sock in server.sockets:
            keep_alive(sock)
        self._hub = GatewayLinkHub(self._core, self._shutdown, config.limits.message_bytes)
        self._native.serve(self._hub)
        self._server, self._port = server, server.sockets[0].getsockname()[1]
        await server.start_serving()

    def stop(self) -> None:
        """After the channels have ended."""
        if self._server is not None:
            self._server.close()
            self._native.serve(None)
            self._hub.close()
        while self._ungreeted:
            self._ungreeted.pop().close()

    @contextmanager
    def offer(self, address: str, attach: Callable[[Link], None]) -> Iterator[pb.LinkOffer | None]:
        """A ticket for the caller at `address`, if that can reach this port. It works once."""

        def admit(connection: GatewayLinkConnection, answer: bytes) -> bool:
            is_open = connection.accept(answer)
            if is_open:
                attach(connection)
            return is_open

        with self._ticket(address, admit) as offer:
            yield offer

    @contextmanager
    def offer_events(self, address: str) -> Iterator[tuple[pb.LinkOffer, EventLink] | None]:
        """As `offer`, for an event link. None also at the limit of those."""
        events = self._hub.events
        if events.is_full:
            yield None
            return
        with events.new_link(next(self._numbers)) as link:

            def admit(connection: GatewayLinkConnection, answer: bytes) -> bool:
                return link.accept(connection.detach(), answer)

            with self._ticket(address, admit) as offer:
                yield (offer, link) if offer else None

    @contextmanager
    def _ticket(self, address: str, admit: _Admit) -> Iterator[pb.LinkOffer | None]:
        if self._server is None or (is_loopback(self._host) and not is_loopback(address)):
            yield None
            return
        ticket = secrets.token_bytes(TICKET_BYTES)
        self._tickets[ticket[:GREETING_BYTES]] = ticket[GREETING_BYTES:], admit
        try:
            yield pb.LinkOffer(version=VERSION, host=self._name(), port=self._port, ticket=ticket)
        finally:
            self._tickets.pop(ticket[:GREETING_BYTES], None)

    def _name(self) -> str:
        if self._host not in _ANY_HOST:
            return self._host
        config = self._config
        nodes = config.cluster.nodes if config.cluster else ()
        own = next((node.api for node in nodes if node.name == config.node_name), "")
        return own and parse_address("cluster.nodes.api", own)[0]

    def _connect(self) -> GatewayLinkConnection:
        if len(self._ungreeted) >= UNGREETED_MAX:
            self._ungreeted.popleft().close()
        bytes_max = self._config.limits.message_bytes
        self._ungreeted.append(
            GatewayLinkConnection(self._hub, next(self._numbers), bytes_max, self._greet)
        )
        return self._ungreeted[-1]

    def _greet(self, connection: GatewayLinkConnection, greeting: bytes) -> None:
        self._ungreeted.remove(connection)
        answer, admit = self._tickets.pop(greeting, (b"", None))
        if not (admit and admit(connection, answer)):
            connection.close()
