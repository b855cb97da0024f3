"""Which host has each node, service, store and backup, from what the processes report."""

from __future__ import annotations

import socket
import time
from collections import defaultdict
from contextlib import suppress
from typing import NamedTuple

from cli.doctor.process_checks import BACKUP_S, ProcessReports, database_outage, host_of
from exchange.api.v1.cluster_service_pb2 import ON_SINGLE_COPY_PAUSE
from exchange.api.v1.runtime_service_pb2 import DataPlace
from exchange.client.cluster_view import DOWN, ClusterView
from exchange.client.messages import NodeStatus
from exchange.config.address import is_loopback
from exchange.config.cluster_config import VOTER_KINDS
from exchange.model.notation.ip_addresses import is_ip_address

BACKUP_AGENT = "backup"
"""Nothing that customers use depends on this service."""

_LISTENERS = ("grpc", "http", "fix")


class Node(NamedTuple):
    """A node's part in keeping its cluster running."""

    host: str
    votes: bool
    in_sync: bool
    is_up: bool = True
    lacks_old_entries: bool = False
    keeps_archive: bool = False


class Cluster(NamedTuple):
    """The nodes of one shard; its name is "" without shards."""

    shard: str
    nodes: list[Node]
    pauses_on_single_copy: bool = False


class Store(NamedTuple):
    """A service's database. `host` has the SQLite file or the primary server; "" = not known."""

    address: str
    host: str
    is_sqlite: bool
    is_original: bool
    synchronous_standbys: frozenset[str] = frozenset()
    other_standbys: frozenset[str] = frozenset()


class Copy(NamedTuple):
    """One process that runs a service. One that only waits for its database is up."""

    host: str
    is_up: bool
    is_standby: bool
    store: Store | None


class Layout(NamedTuple):
    """A venue by host. Services are named NAME, or SHARD/NAME beyond the home shard."""

    clusters: list[Cluster]
    services: dict[str, list[Copy]]
    backup_places: set[str]
    lost_service_hosts: frozenset[str] = frozenset()

    @property
    def down_hosts(self) -> set[str]:
        """Those with a voter that is down, or with lost services."""
        voters = (node for cluster in self.clusters for node in cluster.nodes if node.votes)
        return {node.host for node in voters if not node.is_up} | self.lost_service_hosts

    @property
    def process_hosts(self) -> set[str]:
        """Those that run a node or a service."""
        hosts = {node.host for cluster in self.clusters for node in cluster.nodes}
        return hosts | {copy.host for copies in self.services.values() for copy in copies}

    @property
    def hosts(self) -> set[str]:
        """Those that run a process or keep data. A bucket is none."""
        hosts = self.process_hosts | {place for place in self.backup_places if "://" not in place}
        for copies in self.services.values():
            for store in (copy.store for copy in copies if copy.store and copy.store.host):
                hosts |= {store.host, *store.synchronous_standbys}
        return hosts


class HostNames:
    """Gives a host one name, although endpoints and database URLs have others for it."""

    def __init__(self, venue: ProcessReports) -> None:
        nodes = (node for view in venue.shards.values() for node in view.nodes if node.host)
        reported = [(node.endpoint, node.host) for node in nodes]
        for service in venue.services:
            reported += [(service.endpoints.get(key, ""), host_of(service)) for key in _LISTENERS]
        self._by_address = {_address_in(endpoint): host for endpoint, host in reversed(reported)}
        self._by_address.pop("", None)

    def of_node(self, node: NodeStatus) -> str:
        """One that is down, or of release 0.4.0, is known only by its endpoint."""
        address = _address_in(node.endpoint)
        return node.host or self._by_address.get(address, address)

    def of_server(self, name: str) -> str:
        """For a database or file server, as a service has named it."""
        if name in self._by_address.values():
            return name
        if name not in self._by_address and is_ip_address(name):
            for address, host in self._by_address.items():
                with suppress(OSError):  # then the address stands for the host
                    if name in {row[4][0] for row in socket.getaddrinfo(address, None)}:
                        return host
        return self._by_address.get(name, name)


def layout_of(venue: ProcessReports) -> Layout:
    """Of the shards that answer."""
    names = HostNames(venue)
    answering = {shard: view for shard, view in venue.shards.items() if view.answers}
    clusters = [_cluster(shard, view, names) for shard, view in answering.items()]
    servers = {
        place.address: place
        for service in venue.services
        for place in service.data_places
        if place.host and service.state == "running"
    }
    services = defaultdict[str, list[Copy]](list)
    for number, (shard, listed) in enumerate(venue.registries.items()):
        for service in listed.services:
            if service.state == "lost" or service.name == BACKUP_AGENT:
                continue
            stores = [
                _store(place, servers.get(place.address, place), names)
                for place in service.data_places
            ]
            copy = Copy(
                host_of(service),
                is_up=service.state != "failed" or bool(database_outage(service)),
                is_standby=service.state == "standby",
                store=stores[0] if stores else None,
            )
            services[f"{shard}/{service.name}" if number else service.name].append(copy)
    home = next(iter(venue.shards.values())).foremost
    backups = home.backup_places.items() if home else ()
    recent = {place for place, began in backups if time.time() - began.seconds <= BACKUP_S}
    lost_hosts = frozenset(host_of(row) for row in venue.services if row.state == "lost")
    return Layout(clusters, dict(services), set(map(names.of_server, recent)), lost_hosts)


def _cluster(shard: str, view: ClusterView, names: HostNames) -> Cluster:
    register = view.register
    if register is None:
        return Cluster(shard, [Node(names.of_node(view.nodes[0]), votes=True, in_sync=True)])
    is_promoted = any(node.kind == "dr" and node.name == register.primary for node in view.nodes)
    nodes = [
        Node(
            names.of_node(node),
            votes=node.name == register.primary if is_promoted else node.kind in VOTER_KINDS,
            in_sync=node.name in register.in_sync,
            is_up=node.connected and node.role != DOWN,
            lacks_old_entries=any(alarm.name == "archive" for alarm in node.raised_alarms),
            keeps_archive=node.kind in {"data", "dr"},
        )
        for node in view.nodes
    ]
    return Cluster(shard, nodes, register.on_single_copy == ON_SINGLE_COPY_PAUSE)


def _store(place: DataPlace, server: DataPlace, names: HostNames) -> Store:
    """Only an active service with original data has asked the server about its standbys."""
    return Store(
        place.address,
        server.host and names.of_server(server.host),
        is_sqlite=place.kind == "sqlite",
        is_original=place.original,
        synchronous_standbys=frozenset(map(names.of_server, server.synchronous_standbys)),
        other_standbys=frozenset(map(names.of_server, server.other_standbys)),
    )


def _address_in(endpoint: str) -> str:
    """The host in HOST:PORT or a URL, with one name for all loopback addresses."""
    address = endpoint.rpartition("//")[2].rpartition(":")[0].strip("[]").lower()
    return "localhost" if is_loopback(address) else address
