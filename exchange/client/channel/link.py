"""The gateway's end of a gateway link: a socket that takes over from an order channel's stream."""

from __future__ import annotations

import asyncio
import logging
import secrets
import ssl
import time
from collections.abc import Callable
from functools import cached_property
from typing import cast

from exchange.api.v1 import order_service_pb2 as pb
from exchange.link import frames

log = logging.getLogger("lockstep.client")

CONNECT_S = 1.5
BLOCKED_S = 600.0
"""No link is tried for so long after a timeout, since a firewall would delay every failover."""

OnFrame = Callable[[int, int, int, bytes], None]
"""Takes a frame's kind, lane, number and content."""


class Link(asyncio.Protocol):
    """One connection. `closed` is done once nothing more arrives."""

    transport: asyncio.Transport

    def __init__(self, ticket: bytes, on_frame: OnFrame) -> None:
        loop = asyncio.get_running_loop()
        self.greeted: asyncio.Future[bool] = loop.create_future()
        self.closed: asyncio.Future[None] = loop.create_future()
        self._ticket, self._on_frame = ticket, on_frame
        self._parts: list[bytes] = []
        self._missing = frames.GREETING_BYTES
        self._is_trusted = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Greet the node."""
        self.transport = cast("asyncio.Transport", transport)
        self.transport.write(self._ticket[: frames.GREETING_BYTES])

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
        if not self.greeted.done():
            self._is_trusted = secrets.compare_digest(data[:size], self._ticket[size:])
            self.greeted.set_result(self._is_trusted)
        return size if self._is_trusted else len(data)

    def connection_lost(self, _: Exception | None) -> None:
        """Nothing more arrives."""
        if not self.greeted.done():
            self.greeted.set_result(False)
        self.closed.set_result(None)


class Dialer:
    """Connects the links of one client. `roots` are as in `Tls`, and count only with `has_tls`."""

    def __init__(self, roots: bytes | None, *, has_tls: bool) -> None:
        self._roots, self._has_tls = roots, has_tls
        self._blocked_until = 0.0

    @cached_property
    def _context(self) -> ssl.SSLContext:
        return ssl.create_default_context(cadata=self._roots and self._roots.decode())

    async def connect(self, name: str, offer: pb.LinkOffer, on_frame: OnFrame) -> Link | None:
        """None, and a warning, if it fails. `name` is the host that the gRPC channel expects."""
        if offer.version != frames.VERSION or time.monotonic() < self._blocked_until:
            return None
        link, host = Link(offer.ticket, on_frame), offer.host or name
        try:
            async with asyncio.timeout(CONNECT_S):
                await self._greet(link, host, offer.port, name)
        except (OSError, ValueError) as error:
            if isinstance(error, TimeoutError):
                self._blocked_until = time.monotonic() + BLOCKED_S
            log.warning(
                "no gateway link to %s port %s (%s), so orders take the slower gRPC channel; "
                "open that port, or correct the node's link_listen",
                *(host, offer.port, str(error) or f"no answer in {CONNECT_S} s"),
            )
            return None
        return link

    async def _greet(self, link: Link, host: str, port: int, name: str) -> None:
        context = self._context if self._has_tls else None
        await asyncio.get_running_loop().create_connection(
            lambda: link, host, port, ssl=context, server_hostname=name if context else None
        )
        is_accepted = False
        try:
            is_accepted = await link.greeted
        finally:
            if not is_accepted:
                link.transport.abort()
        if not is_accepted:
            raise ConnectionError("the ticket is not known there")
