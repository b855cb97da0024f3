"""Create and read the files of a local cluster.

DATA/pki holds the certificates, and DATA/nodes/NAME each node's node.toml, node.log and data. The
layout is created atomically and uses relative paths, so DATA can be moved or copied.
"""

from __future__ import annotations

import json
import os
import shutil
import uuid
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from cli.local.local_exchange import CONFIG_FILE
from cli.local.ports import (
    FREE_PORTS_FILE,
    LOOPBACK,
    PORT_LAST,
    can_bind,
    free_node_ports,
    free_ports,
)
from exchange.config.node_config import load_config
from exchange.errors import OperatorFault
from storage.durable import make_directory, move_durably, write_durably
from storage.errors import DataDirectoryAccessError, ForeignDataError
from storage.presence import exists, is_dir

NODES_DIR, PKI_DIR = "nodes", "pki"
PEER_OFFSET = 100
"""A node's peers meet it so many ports above its API, where ports are not drawn."""

DEMO_KINDS = (("n1", "data"), ("n2", "data"), ("arbiter", "arbiter"), ("dr", "dr"))

Value = str | int | bool
Tables = Mapping[str, Mapping[str, Value]]


class LocalNode(NamedTuple):
    """The name, kind, addresses and folder of one node of a cluster on this machine.

    `peer` is where it listens for the other nodes.
    """

    name: str
    kind: str
    api: str
    peer: str
    directory: Path

    @property
    def config(self) -> Path:
        return self.directory / "node.toml"

    @property
    def log(self) -> Path:
        """The file with the output of the node's process."""
        return self.directory / "node.log"

    @property
    def data(self) -> Path:
        return self.directory / "data"


class PortTaken(Exception):
    """A TCP port that a local node needs is not available; the text names it."""


class Misplaced(Exception):
    """A local node's configuration names files outside its cluster; the text says how to fix it."""


def is_cluster(data: Path) -> bool:
    """Whether a directory holds a local cluster."""
    return is_dir(data / NODES_DIR)


def read_nodes(data: Path) -> list[LocalNode]:
    """The nodes of the cluster that was laid out in `data`, in its order.

    Any configuration names them all. Raises OperatorFault if none can be read.
    """
    directories = {path.name: path for path in (data / NODES_DIR).iterdir() if is_dir(path)}
    config, faults = None, list[OperatorFault]()
    for _, directory in sorted(directories.items()):
        try:
            config = load_config(directory / "node.toml")
            break
        except OperatorFault as fault:
            faults.append(fault)
    if config is None and faults:
        raise faults[0]
    if config is None or config.cluster is None:
        return []
    return [
        LocalNode(one.name, one.kind, one.api, one.peer, directories[one.name])
        for one in config.cluster.nodes
        if one.name in directories
    ]


def check_start(data: Path, nodes: Sequence[LocalNode]) -> None:
    """Refuse a start that would write into another cluster's files, or talk to its nodes.

    A node whose configuration is damaged refuses by itself, and its log says why: the others serve.

    Args:
        data: directory of the cluster.
        nodes: of them, those that do not run yet.

    Raises:
        Misplaced: a `data_dir` is not the one beside its configuration.
        PortTaken: an API port is in use.
    """
    for node in nodes:
        try:
            named = Path(load_config(node.config).data_dir)
        except OperatorFault:
            continue
        if named.resolve() != node.data.resolve():
            raise Misplaced(_how_to_place(data, node, named))
    for node in nodes:
        port = int(node.api.rpartition(":")[2])
        if not can_bind(port):
            raise PortTaken(
                f"port {port} of {node.name} is taken: stop what uses it, perhaps the exchange "
                f"that {data} is a copy of; a cluster keeps the ports in its node.toml files"
            )


def _how_to_place(data: Path, node: LocalNode, named: Path) -> str:
    told = f"{node.config} names data in {named}, not beside itself"
    if named.parts[-3:] != (NODES_DIR, node.name, node.data.name):
        return f'{told}: write `data_dir = "{node.data.name}"`, and make that a link if need be'
    files = data / NODES_DIR / "*" / node.config.name
    return (
        f"{told}: {data} was copied or moved, and its nodes would write there. Let them name their "
        f"own files, then start again:\n"
        f"  sed -i 's|\"{named.parents[2]}/|\"../../|' {files}"
    )


def lay_out(
    data: Path,
    port: int,
    *,
    kinds: Sequence[tuple[str, str]] = DEMO_KINDS,
    on_single_copy: str = "continue",
    tables: Tables | None = None,
    cluster_id: str = "",
) -> list[LocalNode]:
    """Make a new cluster of nodes on the loopback in `data`, which is absent or empty.

    Args:
        data: where to.
        port: of the first node's API, the others follow; 0 = free ones.
        kinds: name and kind of each node.
        on_single_copy: as ClusterConfig has it.
        tables: more tables of each node.toml.
        cluster_id: "" = a random one.

    Raises:
        PortTaken: one of the ports is in use.
        ForeignDataError: `data` is not empty.
        DataDirectoryAccessError: it cannot be written.
        OSError: there are no free ports.
    """
    data = data.resolve()
    if is_dir(data) and any(path.name != CONFIG_FILE for path in data.iterdir()):
        action = "Choose an empty or a new directory; nothing was changed in this one."
        raise ForeignDataError(data, "it is not empty and holds no cluster", action)
    count = len(kinds)
    ports = _ports(port, count)
    nodes = [
        LocalNode(
            name,
            kind,
            f"{LOOPBACK}:{ports[number]}",
            f"{LOOPBACK}:{ports[count + number]}",
            data / NODES_DIR / name,
        )
        for number, (name, kind) in enumerate(kinds)
    ]
    cluster_id = cluster_id or f"lockstep-{uuid.uuid4().hex[:12]}"
    from cli.security import pki

    partial = data.parent / f".{data.name}.{uuid.uuid4().hex[:8]}.new"
    try:
        make_directory(data.parent)
        pki.init(partial / PKI_DIR, [node.name for node in nodes])
        for node in nodes:
            directory = partial / NODES_DIR / node.name
            make_directory(directory)
            text = node_toml(node, nodes, data / PKI_DIR, cluster_id, on_single_copy=on_single_copy)
            write_durably(directory / "node.toml", (text + to_toml(tables or {})).encode())
        if exists(data / CONFIG_FILE):
            for name in (PKI_DIR, NODES_DIR):
                move_durably(partial / name, data / name)
        else:
            move_durably(partial, data)
        if port == 0:
            write_durably(data / FREE_PORTS_FILE, b"")
    except OSError as error:
        raise DataDirectoryAccessError(data, str(error)) from error
    finally:
        shutil.rmtree(partial, ignore_errors=True)
    return nodes


def node_toml(
    node: LocalNode,
    nodes: Sequence[LocalNode],
    identities: Path,
    cluster_id: str,
    *,
    on_single_copy: str = "continue",
    generation: int = 1,
    peers: Mapping[str, str] | None = None,
) -> str:
    """The configuration of one node, ending with a table: more tables may follow.

    Args:
        node: whose.
        nodes: all of them.
        identities: directory of the certificates.
        cluster_id: the same for all.
        on_single_copy, generation: as ClusterConfig has them.
        peers: where this node reaches others, if not at their own `peer`.
    """
    pki_dir = Path(os.path.relpath(identities, node.directory))
    tls = {key: str(pki_dir / file) for key, file in _identity_files(node.name)}
    top: dict[str, Value] = {
        "data_dir": node.data.name,
        "node_name": node.name,
        "listen": node.api,
        "cluster_id": cluster_id,
    }
    cluster: dict[str, Value] = {
        "kind": node.kind,
        "on_single_copy": on_single_copy,
        "generation": generation,
    }
    lines = [_pairs(top), to_toml({"cluster": cluster, "cluster.tls": tls})]
    for one in nodes:
        peer = (peers or {}).get(one.name, one.peer)
        row: dict[str, Value] = {"name": one.name, "kind": one.kind, "api": one.api, "peer": peer}
        lines.append(f"[[cluster.nodes]]\n{_pairs(row)}")
    return "".join(lines)


def to_toml(tables: Tables) -> str:
    """Tables as TOML; strings, numbers and truth values are written alike in JSON."""
    return "".join(f"[{name}]\n{_pairs(table)}" for name, table in tables.items())


def _pairs(table: Mapping[str, Value]) -> str:
    return "".join(f"{key} = {json.dumps(value)}\n" for key, value in table.items())


def _identity_files(name: str) -> tuple[tuple[str, str], ...]:
    return ("cert", f"{name}.pem"), ("key", f"{name}.key"), ("ca", "ca.pem")


def _ports(port: int, count: int) -> list[int]:
    if port == 0:
        return free_node_ports(count) + free_ports(count)
    ports = [port + number for number in range(count)]
    ports += [port + PEER_OFFSET + number for number in range(count)]
    beyond = ports[-1] - PORT_LAST
    if beyond > 0:
        raise PortTaken(
            f"a cluster at --port {port} uses ports up to {ports[-1]}, and {PORT_LAST} is the last "
            f"there is; the highest that it can begin with is {port - beyond}"
        )
    for one in ports:
        if not can_bind(one):
            raise PortTaken(
                f"port {one} is taken; a cluster at --port {port} uses {ports[0]}-"
                f"{ports[count - 1]} and {ports[count]}-{ports[-1]}; --port 0 takes free ones"
            )
    return ports
