"""Change a cluster's membership: add, remove, replace and convert nodes.

A change applies to one node.toml, or to a whole local cluster.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cli.local.cluster_files import NODES_DIR, PKI_DIR, LocalNode, read_nodes
from cli.local.config_edits import edited
from cli.local.host_files import link_setting
from cli.local.local_exchange import POLL_S, running
from cli.local.up.supervisor import STOP_S, SupervisedNode, stop_orphans
from cli.security import pki
from exchange.config.cluster_config import ClusterNode, check_cluster
from exchange.config.node_config import load_config
from exchange.errors import OperatorFault
from exchange.files.documents import load
from exchange.node.cluster.links import cluster_of
from storage.durable import make_directory, move_durably
from storage.marker import MARKER_FILE
from storage.presence import exists, glob

RETIRED_DIR = "retired"

_OF_DATA_NODES = ("engine", "auth", "limits", "snapshots", "retention", "encryption")
_INHERITED = ("cluster_id", "data_dir", "tls", "cluster", *_OF_DATA_NODES)


def check_entry(path: Path, name: str, entry: ClusterNode | None) -> None:
    """Raise OperatorFault if the file would be invalid with this entry, or without one."""
    config = load_config(path)
    cluster = cluster_of(config)
    nodes = (*cluster.peers_of(name), *([entry] if entry else []))
    check_cluster(replace(cluster, nodes=nodes), config.node_name, config.cluster_id)


def write_entry(path: Path, name: str, entry: ClusterNode | None) -> None:
    """Add, change or (with None) delete one entry of `[[cluster.nodes]]`."""
    with edited(path) as document:
        nodes = document["cluster"]["nodes"]
        at = next((at for at, one in enumerate(nodes) if one["name"] == name), None)
        if at is None:
            nodes.extend([msgspec.to_builtins(entry)] if entry else [])
        elif entry is None:
            del nodes[at]
        else:
            if document.get("node_name") == name and nodes[at]["api"] != entry.api:
                document["listen"] = entry.api
            nodes[at].update(msgspec.to_builtins(entry))


def change_local(data: Path, name: str, entry: ClusterNode | None) -> None:
    """Carry a change through a cluster that `exchange up` laid out. No data is deleted."""
    nodes = read_nodes(data)
    others = [node for node in nodes if node.name != name]
    old = next((node for node in nodes if node.name == name), None)
    for node in others:
        check_entry(node.config, name, entry)
    if old is not None:
        _retire(data, old, entry)
    elif entry is not None:
        _lay_out(data, others, entry)
    for node in others:
        write_entry(node.config, name, entry)
    if entry is not None and running(data):
        _start(next(node for node in read_nodes(data) if node.name == name))


def write_conversion(path: Path, name: str, like: Path | None = None) -> None:
    """List the arbiter as a data node. Its own file gets the settings of `like` that it lacks."""
    entry = replace(cluster_of(load_config(path)).node(name), kind="data")
    with edited(path) as document:
        next(one for one in document["cluster"]["nodes"] if one["name"] == name)["kind"] = "data"
        if document.get("node_name") == name:
            document["cluster"]["kind"] = "data"
            model = load(like, dict) if like else {}
            more = {key: model[key] for key in _OF_DATA_NODES if key in model}
            for key, value in (more | (link_setting(entry) if "tls" in document else {})).items():
                document.setdefault(key, value)


def convert_local(data: Path, name: str) -> None:
    """Restart the arbiter of a local cluster as a data node. Safe to repeat."""
    nodes = read_nodes(data)
    own = next(node for node in nodes if node.name == name)
    like = next(node.config for node in nodes if node.kind == "data" and node != own)
    for node in nodes:
        write_conversion(node.config, name, like)
    if not exists(own.data / MARKER_FILE):
        _stop(own)
    if running(data):
        _start(own)


def _stop(node: LocalNode) -> None:
    if stop_orphans([node], STOP_S):
        raise OperatorFault(f"{node.name} does not stop; see {node.log}")


def _retire(data: Path, node: LocalNode, successor: ClusterNode | None) -> None:
    _stop(node)
    make_directory(data / RETIRED_DIR)
    folder = node.data if successor else node.directory
    if exists(folder):
        move_durably(folder, data / RETIRED_DIR / f"{node.name}-{time.time_ns()}")
    if successor:
        write_entry(node.config, node.name, successor)


def _lay_out(data: Path, others: Sequence[LocalNode], entry: ClusterNode) -> None:
    name = entry.name
    if not exists(data / PKI_DIR / f"{name}.pem"):
        try:
            pki.issue(data / PKI_DIR, "node", name, addresses=["127.0.0.1"])
        except pki.PkiError as error:
            raise OperatorFault(str(error)) from error
    elif not glob(data / RETIRED_DIR, f"{name}-*") and not exists(data / NODES_DIR / name):
        raise OperatorFault(f"{data / PKI_DIR} has an identity named {name}; choose another name")
    directory = data / NODES_DIR / name
    make_directory(directory)
    template = next(node.config for node in others if node.kind == "data")
    with edited(template, directory / "node.toml") as document:
        for key in set(document).difference(_INHERITED):
            del document[key]
        document.update(node_name=name, listen=entry.api)
        cluster = document["cluster"]
        cluster.pop("peer_listen", None)
        cluster["kind"] = entry.kind
        cluster["tls"].update(cert=f"../../{PKI_DIR}/{name}.pem", key=f"../../{PKI_DIR}/{name}.key")
        cluster["nodes"].append(msgspec.to_builtins(entry))


def _start(node: LocalNode) -> None:
    process = SupervisedNode(node)
    process.start()
    while not ((found := running(node.data)) and found.endpoint):
        if not process.is_running():
            raise OperatorFault(f"{node.name} does not start:\n{process.log_tail()}")
        time.sleep(POLL_S)
