"""The `[cluster]` section: nodes, TLS and timeouts.

The register, not the configuration, decides who is primary. All nodes list the same nodes, though
`peer` addresses may differ behind a relay.

    cluster_id = "lockstep-demo"
    node_name = "n1"
    [cluster]
    kind = "data"
    on_single_copy = "continue"
    [cluster.tls]
    cert = "tls/n1.pem"
    key = "tls/n1.key"
    ca = "tls/ca.pem"
    [[cluster.nodes]]
    name = "n1"
    kind = "data"
    api = "127.0.0.1:7001"
    peer = "127.0.0.1:7101"
"""

from __future__ import annotations

import re
from typing import Annotated, Literal

import msgspec

from exchange.config.address import is_loopback, parse_address
from exchange.errors import OperatorFault

NodeKind = Literal["data", "dr", "arbiter", "replica"]
SingleCopy = Literal["spare", "continue", "pause"]

NODE_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,31}")
NODES_MAX = 32
VOTER_KINDS = ("data", "arbiter")
DATA_NODES_MIN = 2
VOTERS = 3
"""Of the register. What is known to be safe of pysyncobj was shown for three, not for five."""

REGISTER_FILE = "register.log"
"""In a node's data directory: its vote, and what the cluster decided."""

HEARTBEATS_IN_SUSPICION = 3
"""A node that misses fewer is only late."""


class ClusterNode(msgspec.Struct, omit_defaults=True, frozen=True, forbid_unknown_fields=True):
    """One node of the cluster.

    Attributes:
        name: must match the node's certificate.
        kind: a "data" node stores the order log and can become primary. A "dr" node replicates
            it and becomes primary only when an operator promotes it. A "replica" replicates it
            and serves reads. An "arbiter" votes on leadership and stores no order log.
        api: HOST:PORT of its public API, as clients reach it.
        peer: HOST:PORT where the other nodes reach it.
        instance: raised when a new machine takes this name (`exctl cluster replace`).
    """

    name: str
    kind: NodeKind
    api: str
    peer: str
    instance: Annotated[int, msgspec.Meta(ge=1)] = 1


class ClusterTls(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """PEM files of the links between nodes; the certificate names the node (`exctl pki init`).

    A running node reloads the files when they change. `crl` holds certificate revocation lists
    signed by the authorities in `ca`; "" = none.
    """

    cert: str
    key: str
    ca: str
    crl: str = ""


class ClusterTimings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Replication and failover timeouts in milliseconds. Safety does not depend on them.

    Attributes:
        heartbeat_ms: interval between the primary's heartbeats.
        suspect_ms: a standby suspects the primary after this much silence. The primary also waits
            this long before it removes a node with a broken link from the in-sync set.
        link_down_ms: a standby suspects the primary this long after their link broke.
        lease_ms: the primary serves reads and feeds only while its newest acknowledgements from
            other nodes are at most this old.
        grace_ms: a standby waits this long after granting a lease before it takes over, unless
            the link broke.
        shrink_ms: the primary removes a node from the in-sync set after this much silence.
        dr_lag_alarm_ms: an alarm is raised when the DR node lags by this much for a second.
    """

    heartbeat_ms: Annotated[int, msgspec.Meta(ge=10, le=1_000)] = 50
    suspect_ms: Annotated[int, msgspec.Meta(ge=100, le=10_000)] = 400
    link_down_ms: Annotated[int, msgspec.Meta(ge=20, le=10_000)] = 100
    lease_ms: Annotated[int, msgspec.Meta(ge=100, le=10_000)] = 600
    grace_ms: Annotated[int, msgspec.Meta(ge=200, le=20_000)] = 900
    shrink_ms: Annotated[int, msgspec.Meta(ge=200, le=60_000)] = 1_000
    dr_lag_alarm_ms: Annotated[int, msgspec.Meta(ge=10, le=3_600_000)] = 100


class ClusterConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The cluster that this node belongs to.

    Attributes:
        kind: this node's kind, as in its entry of `nodes`.
        nodes: all nodes, including this one.
        tls: certificates for the links between nodes; required.
        generation: raised by `exctl dr promote`; older generations refuse to serve.
        given_up: the newest generation whose promoted node was permanently abandoned. That node
            is locked out of the cluster; 0 = none.
        on_single_copy: a new cluster's policy when only one copy of the log is left: "spare",
            "continue" or "pause". Change it later with `exctl cluster mode`.
        peer_listen: HOST:PORT this node listens on for its peers; "" = its own `peer`.
    """

    kind: NodeKind
    nodes: tuple[ClusterNode, ...]
    tls: ClusterTls
    generation: Annotated[int, msgspec.Meta(ge=1)] = 1
    given_up: Annotated[int, msgspec.Meta(ge=0)] = 0
    on_single_copy: SingleCopy = "continue"
    peer_listen: str = ""
    timings: ClusterTimings = ClusterTimings()

    def node(self, name: str) -> ClusterNode:
        """The entry of a node. Raises KeyError if it does not belong to the cluster."""
        for node in self.nodes:
            if node.name == name:
                return node
        raise KeyError(name)

    def peers_of(self, name: str) -> tuple[ClusterNode, ...]:
        """All nodes but the named one, in the order of the configuration."""
        return tuple(node for node in self.nodes if node.name != name)

    @property
    def voters(self) -> tuple[str, ...]:
        """Names of those who vote in the register."""
        return tuple(node.name for node in self.nodes if node.kind in VOTER_KINDS)

    @property
    def data_names(self) -> tuple[str, ...]:
        """Names of those who may lead."""
        return tuple(node.name for node in self.nodes if node.kind == "data")

    def api_of(self, name: str) -> str:
        """HOST:PORT of a node's public API; "" for one that does not belong to the cluster."""
        return next((node.api for node in self.nodes if node.name == name), "")

    def listen_for_peers(self, name: str) -> tuple[str, int]:
        """Host and port that the named node listens on for its peers."""
        key, value = "cluster.peer_listen", self.peer_listen
        if not value:
            key, value = f"cluster.nodes {name}.peer", self.node(name).peer
        return parse_address(key, value)

    @property
    def is_loopback(self) -> bool:
        """Whether all nodes are on this machine."""
        addresses = [node.api for node in self.nodes] + [node.peer for node in self.nodes]
        return all(is_loopback(parse_address("cluster.nodes", one)[0]) for one in addresses)


def check_cluster(cluster: ClusterConfig, node_name: str, cluster_id: str) -> None:
    """Refuse a `[cluster]` section that contradicts itself, by name. Raises OperatorFault."""
    if not cluster_id:
        raise OperatorFault(
            'cluster_id = "" with a [cluster] section: name the cluster, the same on every node'
        )
    _check_names(cluster, node_name)
    _check_addresses(cluster)
    if not all((cluster.tls.cert, cluster.tls.key, cluster.tls.ca)):
        raise OperatorFault(
            "cluster.tls needs cert, key and ca: nodes know each other by certificate "
            "(`exctl pki init` makes them)"
        )
    _check_timings(cluster.timings)


def _check_names(cluster: ClusterConfig, node_name: str) -> None:
    names = [node.name for node in cluster.nodes]
    if len(names) > NODES_MAX:
        raise OperatorFault(f"cluster.nodes has {len(names)} nodes; the limit is {NODES_MAX}")
    for name in names:
        if not NODE_NAME.fullmatch(name):
            raise OperatorFault(f"cluster.nodes: name {name!r} must be 1 to 32 of a-z 0-9 -")
        if names.count(name) > 1:
            raise OperatorFault(f"cluster.nodes: {name!r} is there twice")
    if node_name not in names:
        raise OperatorFault(
            f"node_name = {node_name!r} is not in cluster.nodes ({', '.join(names) or 'empty'})"
        )
    told = cluster.node(node_name).kind
    if told != cluster.kind:
        raise OperatorFault(
            f"cluster.kind = {cluster.kind!r}, but cluster.nodes says {node_name!r} is {told!r}"
        )
    kinds = [node.kind for node in cluster.nodes]
    if kinds.count("data") < DATA_NODES_MIN or len(cluster.voters) != VOTERS:
        raise OperatorFault(
            f"cluster.nodes has {kinds.count('data')} data nodes and {kinds.count('arbiter')} "
            f"arbiters: the register has {VOTERS} voters, two data nodes and an arbiter or three "
            'data nodes. Further nodes have kind = "replica" or "dr"'
        )


def _check_addresses(cluster: ClusterConfig) -> None:
    seen: dict[tuple[str, int], str] = {}
    for node in cluster.nodes:
        for key, value in (("api", node.api), ("peer", node.peer)):
            name = f"cluster.nodes {node.name}.{key}"
            address = parse_address(name, value)
            if not address[1]:
                raise OperatorFault(f"{name} = {value!r}: others must know the port, so not 0")
            if address in seen:
                raise OperatorFault(f"{name} = {value!r} is {seen[address]} already")
            seen[address] = name
    if cluster.peer_listen:
        parse_address("cluster.peer_listen", cluster.peer_listen)


# Each row: the first must be less than, or at most, the second; else the protocol stumbles over
# its own timers.
def _check_timings(timings: ClusterTimings) -> None:
    if timings.suspect_ms < HEARTBEATS_IN_SUSPICION * timings.heartbeat_ms:
        raise OperatorFault(
            f"cluster.timings: suspect_ms = {timings.suspect_ms} is less than "
            f"{HEARTBEATS_IN_SUSPICION} heartbeats of {timings.heartbeat_ms} ms"
        )
    ladder = (
        ("heartbeat_ms", "lease_ms", "the lease would end between two heartbeats"),
        ("lease_ms", "grace_ms", "a standby would take over while the old primary still serves"),
        ("link_down_ms", "suspect_ms", "a broken link is surer than silence"),
        ("suspect_ms", "shrink_ms", "the primary would drop a member that is only late"),
    )
    for low, high, why in ladder:
        if getattr(timings, low) >= getattr(timings, high):
            raise OperatorFault(
                f"cluster.timings: {low} = {getattr(timings, low)} must be less than "
                f"{high} = {getattr(timings, high)}: {why}"
            )
