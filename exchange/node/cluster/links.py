"""Build a node's links and register from its configuration."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from exchange.config.address import parse_address
from exchange.config.cluster_config import REGISTER_FILE, ClusterConfig
from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from replication.links.identity import LinkIdentity
from replication.links.port import Links
from replication.links.tls import LinkSettings, TlsEndpoint
from replication.raft.file import DiskFile
from replication.raft.register import RaftRegister, RaftSettings
from replication.register import RegisterValue

REGISTER_PURPOSE = "register"


def cluster_of(config: NodeConfig) -> ClusterConfig:
    """The `[cluster]` section. Raises OperatorFault if there is none."""
    if config.cluster is None:
        raise OperatorFault("the configuration has no [cluster] section")
    return config.cluster


def link_settings(config: NodeConfig, identity: LinkIdentity) -> LinkSettings:
    """Who this node is to its peers and where they are. Raises OperatorFault."""
    cluster, name = cluster_of(config), config.node_name
    return LinkSettings(
        node=name,
        cluster_id=config.cluster_id,
        listen=cluster.listen_for_peers(name),
        peers={
            node.name: parse_address(f"cluster.nodes {node.name}.peer", node.peer)
            for node in cluster.peers_of(name)
        },
        identity=identity,
    )


def raft_register(
    config: NodeConfig, endpoint: TlsEndpoint, directory: Path, on_halt: Callable[[str], None]
) -> tuple[RaftRegister, Links]:
    """This node's vote in the register, not started, and its links to the other voters.

    Raises RegisterError, OSError.
    """
    cluster, name = cluster_of(config), config.node_name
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
        DiskFile(directory / REGISTER_FILE),
        on_halt=on_halt,
    )
    return register, links
