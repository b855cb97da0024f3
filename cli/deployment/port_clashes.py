"""The listeners that `exchange init` would give the same port of one host."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from cli.deployment import database_cluster, service_files
from cli.deployment.deployment_file import DEPLOYMENT_FILE, Deployment, read_deployment
from cli.deployment.venue_parts import host_of
from exchange.config.address import join_address, parse_address
from exchange.config.node_config import NodeConfig, load_config
from storage.presence import exists

_OTHER_PORT = "choose another --port, or HOST:PORT in --hosts"
_OTHER_METRICS_PORT = "choose another --metrics-port"
_SERVICE_PORTS = {
    "the services' metrics": service_files.METRICS_PORT,
    "the web service": service_files.WEB_PORT,
    "the FIX gateway": service_files.FIX_PORT,
    **{
        f"the API of the {name} service": port
        for port, name in enumerate(service_files.WITH_API, service_files.FIRST_API_PORT)
    },
}
_DATABASE_PORTS = {
    "PostgreSQL": database_cluster.POSTGRESQL_PORT,
    "Patroni": database_cluster.PATRONI_PORT,
    "etcd": database_cluster.ETCD_PORT,
    "etcd's replication": database_cluster.ETCD_PEER_PORT,
}
_PROXY_PORTS = {"Caddy's HTTP": 80, "Caddy's HTTPS": 443}


class _Listener(NamedTuple):
    """A TCP listener at HOST:PORT. `fix` says how to move it; "" = no option does."""

    name: str
    address: str
    fix: str = ""


def port_clashes(directory: Path, venue: Path | None) -> list[str]:
    """Each clash of a new directory's nodes, with its remedy. A shard also avoids its `venue`."""
    taken = {listener.address: listener for listener in _listeners(venue)} if venue else {}
    clashes = []
    for listener in _listeners(directory):
        if holder := taken.get(listener.address):
            clashes.append(
                f"{listener.name} and {holder.name} would both use {listener.address}: "
                f"{listener.fix}"
            )
        else:
            taken[listener.address] = listener
    return clashes


def _listeners(directory: Path) -> Iterator[_Listener]:
    """Those with fixed ports come first, so that a clash is blamed on one that can move."""
    if exists(directory / DEPLOYMENT_FILE):
        yield from _fixed_listeners(read_deployment(directory))
    for path in sorted(directory.glob("*/node.toml")):
        yield from _node_listeners(load_config(path))


def _fixed_listeners(deployment: Deployment) -> Iterator[_Listener]:
    for hosts, ports in (
        (deployment.services, _SERVICE_PORTS),
        (deployment.database, _DATABASE_PORTS),
        (deployment.services if deployment.acme_server else (), _PROXY_PORTS),
    ):
        for host in hosts:
            yield from (_Listener(name, _address(host, port)) for name, port in ports.items())


def _node_listeners(config: NodeConfig) -> Iterator[_Listener]:
    if not config.cluster:
        return
    node = next(member for member in config.cluster.nodes if member.name == config.node_name)
    for purpose, listen, fix in (
        ("API", node.api, _OTHER_PORT),
        ("replication", node.peer, _OTHER_PORT),
        ("gateway link", config.link_listen, _OTHER_PORT),
        ("metrics", config.metrics_listen, _OTHER_METRICS_PORT),
    ):
        if ":" in listen:  # not "auto" or off
            _, port = parse_address(purpose, listen)
            yield _Listener(f"the {purpose} of {node.name}", _address(host_of(node), port), fix)


def _address(host: str, port: int) -> str:
    return join_address("127.0.0.1" if host == "localhost" else host, port)
