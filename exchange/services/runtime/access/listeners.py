"""Sockets and TLS of the services. Nothing listens beyond loopback without TLS and credentials."""

from __future__ import annotations

import ipaddress
import json
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

from exchange.config.address import is_loopback, join_address, parse_address
from exchange.errors import OperatorFault
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.settings import Settings

LOOPBACK = "127.0.0.1"
BACKLOG = 1024
PORTS_FILE = "ports.json"


def checked_address(key: str, text: str, settings: Settings, *, is_open: bool) -> tuple[str, int]:
    """Host and port of a configured listener. Raises OperatorFault if it would be unprotected."""
    host, port = parse_address(key, text)
    is_public = settings.public_tls.certificate_file and not key.startswith("grpc_listen.")
    if not is_loopback(host) and (is_open or not (is_public or settings.tls.certificate_file)):
        raise OperatorFault(
            f"{key} = {text!r} is reachable from other hosts, which needs tls.certificate_file "
            "and tls.key_file here, and authentication on the cluster"
        )
    return host, port


def bind(host: str, port: int, *, or_any: bool = False, reuse_port: bool = False) -> socket.socket:
    """A non-blocking listening socket; with `or_any`, on a free port if `port` is taken."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        listener = socket.create_server(
            (host, port), family=family, backlog=BACKLOG, reuse_port=reuse_port
        )
    except OSError as error:
        if or_any:
            return bind(host, 0)
        raise OperatorFault(
            f"cannot listen on {join_address(host, port)}: {error.strerror}; choose another port"
        ) from error
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    listener.setblocking(False)  # noqa: FBT003
    return listener


def advertised(host: str, port: int, settings: Settings) -> str:
    """HOST:PORT under which clients reach a listener."""
    if settings.advertise_host and not is_loopback(host):
        return join_address(settings.advertise_host, port)
    with suppress(ValueError):  # a host name
        if ipaddress.ip_address(host).is_unspecified:
            host = socket.gethostname()
    return join_address(host, port)


class RememberedPorts:
    """Binds a service's default listeners to their earlier ports, so clients can reconnect."""

    def __init__(self, path: Path, *, free_ports: bool = False) -> None:
        self._path, self._free_ports = path, free_ports
        self._count = 0
        self._ports: dict[str, int] = {}
        with suppress(OSError, ValueError):  # only a preference
            self._ports = json.loads(path.read_text())

    def bind(self, usual_port: int) -> socket.socket:
        """Listen on loopback: on the port of last time, else the usual one, else any."""
        key, preferred_port = self._next_listener(usual_port)
        listener = bind(LOOPBACK, preferred_port, or_any=True)
        self._remember(key, listener.getsockname()[1])
        return listener

    async def start_server(self, start: Callable[[str], Awaitable[int]]) -> int:
        """As `bind`, for a server that opens its own socket. Returns the port.

        `start` takes HOST:PORT and returns the bound port, or raises OperatorFault.
        """
        key, preferred_port = self._next_listener(0)
        try:
            port = await start(join_address(LOOPBACK, preferred_port))
        except OperatorFault:
            if not preferred_port:
                raise
            log.info("port %d is taken; listening on a free one", preferred_port)
            port = await start(join_address(LOOPBACK, 0))
        self._remember(key, port)
        return port

    def _next_listener(self, usual_port: int) -> tuple[str, int]:
        """Its key in the file, and the port to try first."""
        self._count += not usual_port
        key = str(usual_port or f"free-{self._count}")
        if usual_port and self._free_ports:
            key, usual_port = f"instead-of-{usual_port}", 0
        return key, self._ports.get(key, usual_port)

    def _remember(self, key: str, port: int) -> None:
        if self._ports.get(key) != port:
            self._ports[key] = port
            try:
                self._path.write_text(json.dumps(self._ports))
            except OSError as error:
                log.warning("port %d may change at the next start: %s", port, error)
