"""Build a node's links and register from its configuration."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from exchange.config.address import parse_address
from exchange.config.cluster_config import REGISTER_FILE, ClusterConfig
from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from exchange.node.data.voter_instances import record_instances
from replication.identity import ClusterPlan, PeerPlan
from replication.links.identity import LinkIdentity
from replication.links.port import Links
from replication.links.tls import LinkSettings, TlsEndpoint
from replication.raft.file import MirroredDiskFile
from replication.raft.register import RaftRegister, RaftSettings
from replication.register import RegisterValue

REGISTER_PURPOSE = "register"


def cluster_of(config: NodeConfig) -> ClusterConfig:
    """The `[cluster]` section. Raises OperatorFault if there is none."""
    if config.cluster is None:
        raise OperatorFault("the configuration has no [cluster] section")
    return config.cluster


def plan_of(cluster: ClusterConfig) -> ClusterPlan:
    """The nodes as the replication protocol sees them."""
    nodes = tuple(PeerPlan(node.name, node.kind, node.instance) for node in cluster.nodes)
    return ClusterPlan(nodes, cluster.on_single_copy, cluster.given_up)


def peer_addresses(cluster: ClusterConfig, name: str) -> dict[str, tuple[str, int]]:
    """Where the named node reaches each other one."""
    return {
        node.name: parse_address(f"cluster.nodes {node.name}.peer", node.peer)
        for node in cluster.peers_of(name)
    }


def instances_of(cluster: ClusterConfig) -> dict[str, int]:
    return {node.name: node.instance for node in cluster.nodes}


def link_settings(config: NodeConfig, identity: LinkIdentity) -> LinkSettings:
    """Who this node is to its peers and where they are. Raises OperatorFault."""
    cluster, name = cluster_of(config), config.node_name
    return LinkSettings(
        node=name,
        cluster_id=config.cluster_id,
        listen=cluster.listen_for_peers(name),
        peers=peer_addresses(cluster, name),
        instances=instances_of(cluster),
        identity=identity,
    )


def raft_register(
    config: NodeConfig, endpoint: TlsEndpoint, directory: Path, on_halt: Callable[[str], None]
) -> tuple[RaftRegister, Links]:
    """This node's vote in the register, not started, and its links to the other voters.

    Raises RegisterError, OSError.
    """
    cluster, name = cluster_of(config), config.node_name
    record_instances(directory, cluster, name)
    arbiters = [node.name for node in cluster.nodes if node.kind == "arbiter"]
    others = [voter for voter in cluster.voters if voter != name]
    links = endpoint.links(REGISTER_PURPOSE, others)
    register = RaftRegister(
        RaftSettings(
            node=name,
            voters=cluster.voters,
            initial=RegisterValue(config.cluster_id, cluster.generation),
            preferred=arbiters[0] if arbiters else "",
        ),
        links,
        MirroredDiskFile(directory / REGISTER_FILE),
        on_halt=on_halt,
    )
    return register, links
