"""Connect a service to a node's event link."""

from __future__ import annotations

import asyncio
import secrets
import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from typing import Any, NamedTuple

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.api.v1.order_service_pb2 import LinkOffer
from exchange.cancellation import cancel_until_done
from exchange.client import ClientError
from exchange.native.loop import LOOP, WireFactory
from exchange.protocols.gateway_link import frames
from exchange.protocols.gateway_link.keepalive import keep_alive
from exchange.services.runtime.cluster.connections import ClusterConnection, NodeMonitor, log

CONNECT_S = 5.0
QUEUE_BYTES = 64 << 10
"""A service sends only its greeting and its part of the TLS handshake."""


class EventLink(NamedTuple):
    """A connected event link, whose batches wait in the socket until they are read.

    Attributes:
        unread: what has arrived behind the greeting.
        after_seq: it carries the batches after this event.
        call: done once the gRPC call has ended, and with it the link.
    """

    node: NodeMonitor
    cluster_id: str
    wire: LOOP.Wire
    unread: bytes
    after_seq: int
    call: asyncio.Future[Any]


@asynccontextmanager
async def event_link(
    cluster: ClusterConnection, node: NodeMonitor
) -> AsyncIterator[EventLink | None]:
    """An event link to a node; None if it offers none, or that cannot be connected."""
    async with AsyncExitStack() as stack:
        try:
            link = await _connect(cluster, node, stack) if bool(LOOP) else None
        except ClientError as error:  # a node of an earlier release has no such call
            log.debug("no event link to %s: %s", node.name, error.message)
            link = None
        yield link


async def _connect(
    cluster: ClusterConnection, node: NodeMonitor, stack: AsyncExitStack
) -> EventLink | None:
    stream = node.stream("OpenEventLink", pb.OpenEventLinkRequest())
    messages = await stack.enter_async_context(aclosing(stream))
    first = await anext(messages, None)
    key = ("events", *cluster.client.endpoints)
    if first is None or first.link.version != frames.VERSION:
        cluster.link_problems.pop(key, None)
        return None
    host = first.link.host or node.client.line.host
    try:
        async with asyncio.timeout(CONNECT_S):
            wire = await _open_wire(cluster, node, host, first.link.port)
            stack.callback(wire.release)
            unread = await _greet(wire, first.link)
    except OSError as error:
        why = str(error) or f"no answer in {CONNECT_S} s"
        problem = (
            f"no event link to {host} port {first.link.port} ({why}), so market "
            "data takes the slower gRPC stream; open that port, or correct the node's link_listen"
        )
        if node.role and problem != cluster.link_problems.get(key):
            cluster.link_problems[key] = problem
            log.warning("%s", problem)
        return None
    cluster.link_problems.pop(key, None)
    second = await anext(messages, None)
    if second is None:
        return None
    call = asyncio.create_task(_until_end(messages), name="event link call")
    stack.push_async_callback(_cancel, call)
    return EventLink(node, second.header.cluster_id, wire, unread, second.seq, call)


async def _open_wire(
    cluster: ClusterConnection, node: NodeMonitor, host: str, port: int
) -> LOOP.Wire:
    wires = WireFactory()
    if cluster.tls is not None:
        roots = cluster.tls.current().root_certificates or b""
        wires = await asyncio.to_thread(WireFactory.of_client, roots, node.client.line.host)
    loop = asyncio.get_running_loop()
    error = OSError(f"{host} has no address")
    for family, kind, _, _, address in await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        with socket.socket(family, kind | socket.SOCK_NONBLOCK) as sock:
            try:
                await loop.sock_connect(sock, address)
            except OSError as refusal:
                error = refusal
                continue
            keep_alive(sock)
            return wires(sock, server_side=False, queue_bytes=QUEUE_BYTES)
    raise error


async def _greet(wire: LOOP.Wire, offer: LinkOffer) -> bytes:
    """Exchange the halves of the ticket. Returns the input behind the node's half."""
    while not wire.handshake():
        await _until_readable(wire)
    size = frames.GREETING_BYTES
    wire.send(offer.ticket[:size])
    received, is_open = wire.read()
    while is_open and len(received) < size:
        await _until_readable(wire)
        more, is_open = wire.read()
        received += more
    if not secrets.compare_digest(received[:size], offer.ticket[size:]):
        raise ConnectionError("the ticket is not known there")
    return received[size:]


async def _until_readable(wire: LOOP.Wire) -> None:
    if wire.closed():
        raise ConnectionError(wire.closed())
    loop, readable = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(wire.fileno(), readable.set)
    try:
        await readable.wait()
    finally:
        loop.remove_reader(wire.fileno())


async def _until_end(messages: AsyncIterator[pb.OpenEventLinkResponse]) -> None:
    try:
        await anext(messages, None)
    except ClientError as error:
        log.info("the event link's call has ended: %s", error.message)


async def _cancel(task: asyncio.Task[None]) -> None:
    cancel_until_done(task)
    await asyncio.wait([task])
