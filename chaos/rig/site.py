"""The addresses, links and credentials of a cluster under test; loopback by default."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from chaos.rig.access import OPEN, ClientAccess
from chaos.rig.network import Network, RelayNetwork
from cli.local.cluster_files import DEMO_KINDS, PKI_DIR, LocalNode, Tables, lay_out
from exchange.config.node_config import load_config

CLOCK_FILE = "clock"
LAYOUTS: Mapping[str, tuple[Sequence[tuple[str, str]], str]] = {
    "three-copies": ((("n1", "data"), ("n2", "data"), ("n3", "data")), "pause"),
    "arbiter": (DEMO_KINDS, "continue"),
}
"""The name and kind of each node, and `on_single_copy`."""


class Site(NamedTuple):
    """The addresses, certificates and network of a cluster under test.

    Attributes:
        nodes: all nodes, laid out in their directories.
        cluster_id: of the cluster.
        identities: directory of the certificates.
        access: how clients get in.
        network: what the links are led over; None = nothing that could be bent.
        tables_of: more tables of a node's configuration than the run's own.
        prefix_of: node name -> what its command begins with.
        disks: node name -> directory of a small disk of its own, where there is one.
        leave: gives everything back that the site made outside of its directory.
        fronts: node name -> the API address that it advertises, if not the one it listens on.
    """

    nodes: Sequence[LocalNode]
    cluster_id: str
    identities: Path
    access: ClientAccess
    network: Network | None
    tables_of: Callable[[LocalNode], Tables]
    prefix_of: Callable[[str], Sequence[str]]
    disks: Mapping[str, Path]
    leave: Callable[[], None]
    fronts: Mapping[str, str] = {}


def loopback(
    directory: Path, *, relayed: bool, kinds: Sequence[tuple[str, str]] = DEMO_KINDS
) -> Site:
    """Lay a cluster out in `directory`, absent or empty, on free ports of the loopback."""
    nodes = lay_out(directory, 0, kinds=kinds)
    network = RelayNetwork({node.name: node.peer for node in nodes}) if relayed else None

    def tables_of(node: LocalNode) -> Tables:
        return {"chaos": {"clock_offset_file": str(node.directory / CLOCK_FILE)}}

    def leave() -> None:
        if network is not None:
            network.close()

    return Site(
        nodes,
        load_config(nodes[0].config).cluster_id,
        directory.resolve() / PKI_DIR,
        OPEN,
        network,
        tables_of,
        lambda _: (),
        {},
        leave,
    )
