"""Where a service keeps its data, as it reports to `exctl doctor`."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from exchange.api.v1.runtime_service_pb2 import DataPlace
from exchange.config.address import is_loopback
from exchange.files import postgres
from exchange.files.hosts import disk_host, this_host
from exchange.services.runtime.context import Context
from exchange.services.runtime.definition import Service

_disk_host = lru_cache(maxsize=256)(disk_host)
"""The status is built for every heartbeat, and a mount does not move under an open store."""


def data_places(ctx: Context[Any], service: Service) -> list[DataPlace]:
    """From the configuration, so a standby reports the store that it would open."""
    if not service.has_database or (ctx.is_shard_copy and service.stateless_copies):
        return []
    url: str = ctx.config.database
    is_original = service.keeps_originals or not service.rebuilds
    if not postgres.is_postgres(url):
        path = ctx.data_dir / "store.sqlite"
        if url:
            path = Path(url.partition("://")[2][1:].partition("?")[0])
        host = _disk_host(path)
        return [DataPlace(kind="sqlite", address=f"{host}:{path}", host=host, original=is_original)]
    direct_urls: Mapping[str, str] = getattr(
        getattr(ctx.settings, "backup", None), "direct_urls", {}
    )
    url = direct_urls.get(postgres.address(url), url)
    place = DataPlace(kind="postgresql", address=database_address(url), original=is_original)
    if ctx.durability and (servers := ctx.durability.servers):
        place.host = host_name(servers.primary)
        place.synchronous_standbys.extend(map(host_name, servers.synchronous))
        place.other_standbys.extend(map(host_name, servers.others))
    return [place]


def database_address(url: str) -> str:
    """HOST:PORT,.../NAME, equal on all hosts that use this database and free of passwords."""
    parts = urlsplit(postgres.libpq_url(url))
    query = dict(parse_qsl(parts.query))
    servers = (query.get("host") or parts.netloc.rpartition("@")[2]).split(",")
    ports = query.get("port", "").split(",")
    addresses = set()
    for number, server in enumerate(servers):
        host, colon, port = server.rpartition(":")
        if not (colon and port.isdecimal()) or (":" in host and not host.endswith("]")):
            host, port = server, ports[number % len(ports)] or "5432"
        addresses.add(f"{host_name(host)}:{port}")
    return f"{','.join(sorted(addresses))}/{postgres.address(url).rpartition('/')[2]}"


def host_name(server: str) -> str:
    """A server's name as other hosts would understand it: loopback and sockets are this host."""
    server = server.strip("[]").lower()
    is_local = not server or server.startswith(("/", "%2f")) or is_loopback(server)
    return this_host() if is_local else server
