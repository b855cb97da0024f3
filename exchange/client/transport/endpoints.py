"""Endpoints, TLS and channel options.

Calls go round robin to the endpoints whose gRPC health says that they serve orders.
"""

from __future__ import annotations

import ipaddress
import json
import os
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

import grpc

from exchange.client.errors import Fault, UnavailableError
from exchange.model.notation.ip_addresses import is_ip_address

ORDER_SERVICE = "exchange.api.v1.OrderService"
"""Served by the primary only."""

MARKET_DATA_SERVICE = "exchange.api.v1.MarketDataService"
"""Served by every node with a book that is up to date."""

RECEIVE_BYTES_MAX = 16 << 20
"""Maximum message size. It fits full books and long lists; the exchange sends nothing larger."""

RECONNECT_MS_FIRST = 20
RECONNECT_MS_MAX = 500
CONNECT_MS = 5_000
"""Timeout of one connection attempt, including TLS (gRPC's minimum reconnect backoff)."""

KEEPALIVE_MS = 15_000
KEEPALIVE_TIMEOUT_MS = 5_000
PORT_MAX = 65_535

AFTER_FORK = (
    "gRPC cannot be used in a process forked after a client was created; start workers with "
    'multiprocessing.get_context("spawn"), or fork before the first client'
)


@dataclass(frozen=True, slots=True)
class Tls:
    """PEM-encoded TLS credentials.

    root_certificates: trusted CA certificates; None = the system's.
    private_key, certificate_chain: of this client, for mutual TLS. Give both
        or none, else ValueError.
    """

    root_certificates: bytes | None = None
    private_key: bytes | None = None
    certificate_chain: bytes | None = None

    def __post_init__(self) -> None:
        # gRPC aborts the process if it gets only one of the two.
        if bool(self.private_key) != bool(self.certificate_chain):
            raise ValueError("private_key and certificate_chain go together: give both or none")

    def current(self) -> Tls:
        """The credentials for a new connection."""
        return self


def parse_endpoints(endpoints: str | Sequence[str]) -> tuple[str, ...]:
    """Parse HOST:PORT, a comma-separated list or a sequence into a tuple without duplicates.

    Raises ValueError naming the one that is not HOST:PORT.
    """
    parts = endpoints.split(",") if isinstance(endpoints, str) else list(endpoints)
    found: list[str] = []
    for part in (part.strip() for part in parts):
        host, colon, port = part.rpartition(":")
        is_host = host and "/" not in host and (":" not in host or is_ip_address(host.strip("[]")))
        if not (colon and is_host and port.isdecimal() and 0 < int(port) <= PORT_MAX):
            raise ValueError(f"endpoint {part!r} is not HOST:PORT, for example 127.0.0.1:7001")
        if part not in found:
            found.append(part)
    return tuple(found)


def first_outside(endpoints: Sequence[str]) -> str:
    """Return the first endpoint that is not a loopback address, or ""."""
    for endpoint in endpoints:
        host = _split(endpoint)[0]
        if not (is_ip_address(host) and ipaddress.ip_address(host).is_loopback):
            return endpoint
    return ""


def target_of(endpoints: Sequence[str]) -> str:
    """The gRPC target of a cluster.

    Host names among several endpoints are resolved here, and left out if that fails; a single name
    is left to gRPC. Raises UnavailableError if none resolves, ValueError for IPv4 beside IPv6.
    """
    pairs = [_split(endpoint) for endpoint in endpoints]
    if len(pairs) == 1 and not is_ip_address(pairs[0][0]):
        return f"dns:///{pairs[0][0]}:{pairs[0][1]}"
    addresses = [(address, port) for host, port in pairs if (address := _resolved(host))]
    if not addresses:
        message = f"no host name of {', '.join(endpoints)} resolves"
        raise UnavailableError(Fault("UNAVAILABLE", "NOT_REACHED", message))
    versions = {ipaddress.ip_address(host).version for host, _ in addresses}
    if len(versions) > 1:
        raise ValueError(f"endpoints {', '.join(endpoints)} mix IPv4 and IPv6; use one of them")
    if versions == {6}:
        return "ipv6:" + ",".join(f"[{host}]:{port}" for host, port in addresses)
    return "ipv4:" + ",".join(f"{host}:{port}" for host, port in addresses)


def needs_resolving(endpoints: Sequence[str]) -> bool:
    """Whether `target_of` looks up host names."""
    return len(endpoints) > 1 and not all(
        is_ip_address(host) for host, _ in addresses_of(endpoints)
    )


def addresses_of(endpoints: Sequence[str]) -> list[tuple[str, int]]:
    """Host and port of each endpoint."""
    return [_split(endpoint) for endpoint in endpoints]


def open_channel(
    endpoints: Sequence[str],
    tls: Tls | None,
    *,
    health_service: str,
    target: str = "",
    authority_of: Sequence[str] = (),
    api: Any = grpc.aio,
) -> Any:
    """A channel to a cluster; it connects when it is used.

    Args:
        endpoints: as `parse_endpoints` gives them.
        tls: None = without TLS.
        health_service: calls go only to nodes that say they serve it; "" reaches any that runs.
        target: `target_of(endpoints)`, if it is known already.
        authority_of: expect the certificate that a channel to these endpoints would.
        api: `grpc` for a synchronous channel.
    """
    if _first_pid() != os.getpid():
        raise RuntimeError(AFTER_FORK)
    options: list[tuple[str, int | str]] = [
        ("grpc.max_receive_message_length", RECEIVE_BYTES_MAX),
        ("grpc.max_send_message_length", RECEIVE_BYTES_MAX),
        ("grpc.initial_reconnect_backoff_ms", RECONNECT_MS_FIRST),
        ("grpc.min_reconnect_backoff_ms", CONNECT_MS),
        ("grpc.max_reconnect_backoff_ms", RECONNECT_MS_MAX),
        ("grpc.dns_min_time_between_resolutions_ms", 1000),  # a node may return at a new address
        ("grpc.keepalive_time_ms", KEEPALIVE_MS),
        ("grpc.keepalive_timeout_ms", KEEPALIVE_TIMEOUT_MS),
        ("grpc.http2.ping_timeout_ms", KEEPALIVE_TIMEOUT_MS),  # for a ping already in flight
        ("grpc.use_local_subchannel_pool", 1),  # clients share no connection and no backoff
        ("grpc.enable_retries", 0),  # retries are `retry.py`'s, which knows the keys
        ("grpc.service_config", json.dumps(_service_config(health_service))),
    ]
    target = target or target_of(endpoints)
    if len(endpoints) > 1 or not first_outside(endpoints):
        options.append(("grpc.enable_http_proxy", 0))  # a proxy reaches neither a list nor loopback
    if tls is None:
        return api.insecure_channel(target, options=options)
    name = (authority_of or endpoints)[0].rpartition(":")[0]
    is_named = len(endpoints) > 1 or not is_ip_address(name.strip("[]"))
    if authority_of or (target.startswith("ip") and is_named):
        # A channel checks one name, although its target may be a list: see server_names.py.
        options.append(("grpc.default_authority", name))
    tls = tls.current()
    credentials = grpc.ssl_channel_credentials(
        tls.root_certificates, tls.private_key, tls.certificate_chain
    )
    return api.secure_channel(target, credentials, options=options)


def _service_config(health_service: str) -> dict[str, object]:
    config: dict[str, object] = {"loadBalancingConfig": [{"round_robin": {}}]}
    if health_service:
        config["healthCheckConfig"] = {"serviceName": health_service}
    return config


def _split(endpoint: str) -> tuple[str, int]:
    host, _, port = endpoint.rpartition(":")
    host = host.strip("[]")
    return "127.0.0.1" if host == "localhost" else host, int(port)


def _resolved(host: str) -> str:
    if is_ip_address(host):
        return host
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError:
        return ""
    return str(min(found, key=lambda row: row[0] != socket.AF_INET)[4][0])


@cache
def _first_pid() -> int:
    """The process that opened the first channel; a forked child inherits the answer."""
    return os.getpid()
