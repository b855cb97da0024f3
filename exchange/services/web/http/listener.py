"""Accept connections within the configured limits."""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, cast

from aiohttp import web
from aiohttp.http import HttpProcessingError
from aiohttp.http_exceptions import LineTooLong

from exchange.config.address import is_loopback
from exchange.services.runtime.ipc.shared_memory import UsageCounts
from exchange.services.web.config import Config
from exchange.services.web.http.responses import DEFAULT_HEADERS
from exchange.services.web.problems import Problem
from exchange.services.web.proxies import TrustedProxies

FIRST_REQUEST_S = 10.0
KEEPALIVE_S = 75.0
REFUSAL_LINGER_S = 0.5
SHUTDOWN_S = 2.0
LINE_BYTES_MAX = 8190
HEADERS_MAX = 128


def too_many_connections(scope: str, limit: int) -> Problem:
    """The refusal of one more connection."""
    detail = f"{scope} is at its limit of {limit} connections; reuse one or retry later"
    return Problem(429, "TOO_MANY_CONNECTIONS", detail)


def _unparsable(error: HttpProcessingError) -> Problem:
    """The refusal of a request that the HTTP parser rejected."""
    if isinstance(error, LineTooLong):
        detail = (
            f"the URL or a header is longer than {LINE_BYTES_MAX} bytes; "
            "shorten it, or split the request into several"
        )
    else:
        detail = f"send HTTP/1.1 with at most {HEADERS_MAX} headers: {error.message}"
    return Problem(400, "MALFORMED_MESSAGE", detail)


class Connection(web.RequestHandler):
    """An HTTP connection that is counted, and closed unless it sends a request in time.

    Attributes:
        checked_host: the last Host header that was found to be served.
        is_proxy: the peer is a trusted proxy.
    """

    def __init__(
        self, server: web.Server, counts: UsageCounts, config: Config, proxies: TrustedProxies
    ) -> None:
        loop = asyncio.get_running_loop()
        super().__init__(
            server,
            loop=loop,
            access_log=None,  # type: ignore[arg-type]
            keepalive_timeout=KEEPALIVE_S,
            auto_decompress=False,
            max_line_size=LINE_BYTES_MAX,
            max_field_size=LINE_BYTES_MAX,
            max_headers=HEADERS_MAX,
        )
        self._counts = counts
        self._config, self._proxies = config, proxies
        self._scopes: list[str] = []
        self._is_refused = self.is_proxy = self.is_secure = False
        self.checked_host: str | None = None
        self.first_request_deadline = loop.call_later(FIRST_REQUEST_S, self.force_close)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Count the connection, or answer 429 at once."""
        super().connection_made(transport)
        limits = {"this server": self._config.connections}
        peer = transport.get_extra_info("peername")
        self.is_proxy = bool(peer) and self._proxies.trusts(peer[0])
        self.is_secure = transport.get_extra_info("sslcontext") is not None
        if peer and not is_loopback(peer[0]) and not self.is_proxy:
            limits[peer[0]] = self._config.address_connections
        for scope, limit in limits.items():
            if not self._counts.acquire(scope, limit):
                self._release()
                self._refuse(cast("asyncio.Transport", transport), scope, limit)
                return
            self._scopes.append(scope)

    def data_received(self, data: bytes) -> None:
        """Parse requests, unless the connection was refused."""
        if not self._is_refused:
            super().data_received(data)

    def connection_lost(self, exc: BaseException | None) -> None:
        """Free the connection's place."""
        super().connection_lost(exc)
        self.first_request_deadline.cancel()
        self._release()

    def handle_error(
        self,
        request: web.BaseRequest,
        status: int = 500,
        exc: BaseException | None = None,
        message: str | None = None,
    ) -> web.StreamResponse:
        """Answer malformed HTTP, which reaches no middleware, with a problem document."""
        # The base class raises if a part of a response has been sent.
        plain = super().handle_error(request, status, exc, message)
        if not isinstance(exc, HttpProcessingError):
            return plain
        response = _unparsable(exc).response()
        response.headers.update(DEFAULT_HEADERS)
        response.force_close()
        return response

    def log_exception(self, *args: Any, **details: Any) -> None:
        """Keep malformed HTTP, which is answered with 400, out of the error log."""
        if not isinstance(details.get("exc_info"), HttpProcessingError):
            super().log_exception(*args, **details)

    def _release(self) -> None:
        while self._scopes:
            self._counts.release(self._scopes.pop())

    def _refuse(self, transport: asyncio.Transport, scope: str, limit: int) -> None:
        self._is_refused = True
        body = too_many_connections(scope, limit).document()
        transport.write(
            b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 1\r\nConnection: close\r\n"
            b"Content-Type: application/problem+json\r\nContent-Length: %d\r\n\r\n%s"
            % (len(body), body)
        )
        # Closing with the request unread would reset the connection and lose the answer.
        asyncio.get_running_loop().call_later(REFUSAL_LINGER_S, self.force_close)


@asynccontextmanager
async def listening(
    app: web.Application,
    sock: socket.socket,
    tls: ssl.SSLContext | None,
    config: Config,
    counts: UsageCounts,
    *,
    proxies: TrustedProxies | None = None,
) -> AsyncIterator[None]:
    """Serve `app` on a bound socket."""
    runner = web.AppRunner(app, shutdown_timeout=SHUTDOWN_S)
    await runner.setup()
    trusted = proxies or TrustedProxies(config.trusted_proxies)
    server = await asyncio.get_running_loop().create_server(
        lambda: Connection(cast("web.Server", runner.server), counts, config, trusted),
        sock=sock,
        ssl=tls,
        ssl_handshake_timeout=FIRST_REQUEST_S / 2 if tls else None,
        backlog=socket.SOMAXCONN,
    )
    try:
        yield
    finally:
        server.close()
        await runner.cleanup()
