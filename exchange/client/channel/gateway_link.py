"""The gateway's end of a gateway link: a socket that takes over from an order channel's stream."""

from __future__ import annotations

import asyncio
import logging
import secrets
import ssl
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from functools import lru_cache

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.protocols.gateway_link import frames
from exchange.protocols.gateway_link.keepalive import keep_alive
from exchange.tls_trust import client_context

log = logging.getLogger("lockstep.client")

CONNECT_S = 0.5
"""For TCP alone. A firewall that drops the packets delays each failover by this."""

GREETING_S = 5.0
LOOK_S = 0.05
"""Timeouts are counted in such steps, so that a stall of this process counts as one."""

OnFrame = Callable[[int, int, int, bytes], None]
"""Takes a frame's kind, lane, number and content."""


class GatewayLinkClient(asyncio.Protocol):
    """The client's end of a gateway link, the binary order connection to a node.

    `closed` is done once nothing more arrives.
    """

    transport: asyncio.Transport

    def __init__(self, ticket: bytes, on_frame: OnFrame) -> None:
        loop = asyncio.get_running_loop()
        self._greeted: asyncio.Future[bool] = loop.create_future()
        self.closed: asyncio.Future[None] = loop.create_future()
        self._ticket, self._on_frame = ticket, on_frame
        self._parts: list[bytes] = []
        self._missing = frames.GREETING_BYTES
        self._is_trusted = False

    async def greet(self, transport: asyncio.Transport) -> bool:
        """Whether the node knows the ticket."""
        self.transport = transport
        if not transport.is_closing():
            transport.write(self._ticket[: frames.GREETING_BYTES])
        return await self._greeted

    def data_received(self, data: bytes) -> None:
        """Hand over each whole frame."""
        self._parts.append(data)
        self._missing -= len(data)
        if self._missing > 0:
            return
        data, head = b"".join(self._parts), frames.HEAD
        at = 0 if self._is_trusted else self._check_greeting(data)
        while (end := at + head.size) <= len(data):
            size, kind, lane, number = head.unpack_from(data, at)
            if (end := end + size) > len(data):
                break
            self._on_frame(kind, lane, number, data[end - size : end])
            at = end
        self._parts, self._missing = [data[at:]] if at < len(data) else [], end - len(data)

    def _check_greeting(self, data: bytes) -> int:
        size = frames.GREETING_BYTES
        if not self._greeted.done():
            self._is_trusted = secrets.compare_digest(data[:size], self._ticket[size:])
            self._greeted.set_result(self._is_trusted)
        return size if self._is_trusted else len(data)

    def connection_lost(self, _: Exception | None) -> None:
        """Nothing more arrives."""
        if not self._greeted.done():
            self._greeted.set_result(False)
        if not self.closed.done():
            self.closed.set_result(None)


class GatewayLinkDialer:
    """Connects the gateway links of one client.

    `roots` are as in `Tls`, and count only with `has_tls`.

    Attributes:
        roots: gives the current ones.
        problems: by a cluster's endpoints, why the link that it last offered did not connect.
    """

    def __init__(self, roots: bytes | None, *, has_tls: bool) -> None:
        self.roots: Callable[[], bytes | None] = lambda: roots
        self._has_tls = has_tls
        self.problems: dict[tuple[str, ...], str] = {}

    async def connect(
        self,
        cluster: tuple[str, ...],
        name: str,
        has_ended: Callable[[], bool],
        offer: pb.LinkOffer,
        on_frame: OnFrame,
    ) -> GatewayLinkClient | None:
        """None if the offer is empty, or if it fails. A new problem is logged.

        `name` is the host that the gRPC channel expects, and `has_ended` asks about its call.
        """
        if offer.version != frames.VERSION:
            self.problems.pop(cluster, None)
            return None
        link, host = GatewayLinkClient(offer.ticket, on_frame), offer.host or name
        loop = asyncio.get_running_loop()
        try:
            with ExitStack() as on_failure:
                connecting = loop.create_connection(lambda: link, host, offer.port)
                transport, _ = await _within(CONNECT_S, connecting, has_ended)
                on_failure.callback(transport.abort)
                await _within(GREETING_S, self._greet(link, transport, name), has_ended)
                on_failure.pop_all()
        except (OSError, ValueError) as error:
            problem = (
                f"no gateway link to {host} port {offer.port} ({error}), so orders take the slower "
                "gRPC channel; open that port and restart this service, or correct the node's "
                "link_listen"
            )
            if not has_ended() and problem != self.problems.get(cluster):
                self.problems[cluster] = problem
                log.warning("%s", problem)
            return None
        self.problems.pop(cluster, None)
        return link

    async def _greet(
        self, link: GatewayLinkClient, transport: asyncio.Transport, name: str
    ) -> None:
        if transport.is_closing():
            raise ConnectionError("the connection was closed at once")
        keep_alive(transport.get_extra_info("socket"))
        secured: asyncio.Transport | None = transport
        if self._has_tls:
            loop = asyncio.get_running_loop()
            context = _context(self.roots())
            secured = await loop.start_tls(transport, link, context, server_hostname=name)
        if not (secured and await link.greet(secured)):
            raise ConnectionError("the ticket is not known there")


@lru_cache(maxsize=8)
def _context(roots: bytes | None) -> ssl.SSLContext:
    context = client_context(cadata=roots and roots.decode())
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    return context


async def _within[T](seconds: float, work: Awaitable[T], has_ended: Callable[[], bool]) -> T:
    task = asyncio.ensure_future(work)
    try:
        for _ in range(round(seconds / LOOK_S)):
            await asyncio.wait([task], timeout=LOOK_S)
            if task.done():
                return task.result()
            if has_ended():
                break
        raise TimeoutError(f"no answer in {seconds} s")
    finally:
        cancel_until_done(task)
