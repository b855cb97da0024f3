"""`/metrics` and `/healthz` of a node or service process.

Requests are answered on the event loop, so a blocked loop fails its health check. Beyond loopback a
client needs a certificate that is neither revoked nor a member's, because
the metrics count hidden orders.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from contextlib import closing, suppress

from prometheus_client import CollectorRegistry, make_wsgi_app

from exchange.config.address import is_loopback, parse_address
from exchange.config.node_config import TlsConfig, check_metrics_listen
from exchange.errors import OperatorFault
from exchange.rpc.access.tls.listener_tls import ListenerTls
from exchange.rpc.access.tls.tls_context import certificate_owner

REQUEST_S = 5.0
HEAD_BYTES_MAX = 16 << 10


def _response(status: str, body: bytes, headers: Iterable[tuple[str, str]] = ()) -> bytes:
    lines = [f"HTTP/1.1 {status}", "Connection: close", f"Content-Length: {len(body)}"]
    lines += [f"{name}: {value}" for name, value in headers]
    return "\r\n".join([*lines, "", ""]).encode() + body


def _respond(
    head: str,
    registry: CollectorRegistry,
    is_ready: Callable[[], bool],
    ready_parts: Callable[[], list[str]],
) -> bytes:
    request, *lines = head.split("\r\n")
    method, _, target = request.partition(" ")
    path, _, query = target.partition(" ")[0].partition("?")
    if f"{path}/".startswith("/healthz/"):
        part = path.removeprefix("/healthz").strip("/")
        if part in ready_parts() if part else is_ready():
            return _response("200 OK", b"ok\n")
        return _response("503 Service Unavailable", b"not ready\n")
    environ = {"REQUEST_METHOD": method, "PATH_INFO": path, "QUERY_STRING": query}
    for name, _, value in (line.partition(":") for line in lines):
        environ["HTTP_" + name.upper().replace("-", "_")] = value.strip()
    started = []
    body = b"".join(make_wsgi_app(registry)(environ, lambda *start: started.append(start)))
    return _response(started[0][0], body, started[0][1])


async def serve_metrics(
    listen: str,
    tls: TlsConfig,
    registry: CollectorRegistry,
    is_ready: Callable[[], bool],
    why_refused: Callable[[bytes], str],
    *,
    listeners: ListenerTls | None = None,
    ready_parts: Callable[[], list[str]] = list,
) -> asyncio.Server:
    """Start listening. Raises OperatorFault if the address is unprotected or taken."""
    check_metrics_listen(listen, tls)
    host, port = parse_address("metrics_listen", listen)
    context = None if is_loopback(host) else (listeners or ListenerTls(tls)).context

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError, asyncio.LimitOverrunError):
            async with asyncio.timeout(REQUEST_S):
                head = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1")
                peer = writer.get_extra_info("ssl_object")
                if peer and (why := why_refused(peer.getpeercert(binary_form=True))):
                    writer.write(_response("403 Forbidden", f"{why}\n".encode()))
                elif context and certificate_owner(writer.get_extra_info("peercert")).member:
                    writer.write(_response("403 Forbidden", b"members may not read metrics\n"))
                else:
                    writer.write(_respond(head, registry, is_ready, ready_parts))
                await writer.drain()

    try:
        return await asyncio.start_server(
            answer,
            host,
            port,
            limit=HEAD_BYTES_MAX,
            ssl=context,
            ssl_handshake_timeout=REQUEST_S if context else None,
        )
    except OSError as error:
        raise OperatorFault(
            f"cannot serve metrics on {listen}: {error.strerror}; change metrics_listen"
        ) from error
