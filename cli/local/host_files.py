"""Write the configuration and certificates of a TLS cluster, one self-contained folder per node."""

from __future__ import annotations

import secrets
import shutil
import tempfile
import uuid
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import msgspec
import tomli_w

from cli.local.cluster_files import DEMO_KINDS, PEER_OFFSET, PKI_DIR
from cli.local.ports import LINK_OFFSET, PORT_LAST
from cli.security import pki
from exchange.config.address import is_loopback, join_address, parse_address
from exchange.config.cluster_config import ClusterNode
from exchange.config.node_config import SECRETS_KEY_FILE, load_config
from exchange.errors import OperatorFault
from exchange.files.text import replace_text
from storage.durable import copy_durably, make_directory, move_durably, write_durably
from storage.encryption.master_key import master_key
from storage.presence import exists, is_file

MASTER_KEY = "master.key"


def place_nodes(
    hosts: Sequence[str], port: int, prefix: str = "", kinds: Sequence[tuple[str, str]] = DEMO_KINDS
) -> list[ClusterNode]:
    """Put the nodes of `kinds` on HOST[:PORT] each. Nodes that share a host count up."""
    nodes, used = [], Counter[str]()
    for text, (name, kind) in zip(hosts, kinds, strict=False):
        host = text.strip("[]").lower()
        api = port + used[host]
        if text.count(":") == 1 or "]:" in text:
            host, api = parse_address("host", text.lower())
        used[host] += 1
        addresses = {"api": join_address(host, api), "peer": join_address(host, api + PEER_OFFSET)}
        fields = {"name": prefix + name, "kind": kind, **addresses}
        nodes.append(msgspec.convert(fields, ClusterNode))
    return nodes


def write_cluster(
    directory: Path,
    nodes: Sequence[ClusterNode],
    venue: Path | None = None,
    *,
    metrics_port: int | None = None,
    edition: str | None = None,
    aliases: Sequence[str] = (),
    retention: Mapping[str, Mapping[str, object]] | None = None,
    complete: Callable[[Path], None] = lambda _: None,
    on_single_copy: str = "continue",
    encrypts: bool = False,
) -> None:
    """Fill a new or empty directory, completely or not at all. Raises OperatorFault.

    A shard of `venue` shares its secrets key, and its certificates are added to that one's `pki`.
    The certificates also list `aliases`. `retention` has that table by node name. `complete` adds
    to the files before they are moved in. With `encrypts`, the nodes get a master key, which for a
    shard is that of its venue.
    """
    if exists(directory) and any(directory.iterdir()):
        raise OperatorFault(f"{directory} is not empty, and keys are never overwritten")
    make_directory(directory.parent)
    # Plain gRPC clients check one name for a whole cluster, so each certificate names every host.
    hosts = [parse_address("host", node.api)[0] for node in nodes]
    hosts += ["127.0.0.1"] if "localhost" in hosts else []
    cluster_id = f"lockstep-{uuid.uuid4().hex[:12]}"
    # Data nodes share it, to decrypt API secrets.
    secrets_key = _secrets_key(venue) if venue else secrets.token_hex(32)
    names, addresses = [node.name for node in nodes], sorted({*hosts, *aliases})
    staging = directory if exists(directory) else directory.parent  # it may be a mount point
    with tempfile.TemporaryDirectory(dir=staging, prefix=".new") as name:
        new = Path(name)
        try:
            if venue:
                _issue_in_copy(venue / PKI_DIR, new / PKI_DIR, names, addresses)
            else:
                pki.init(new / PKI_DIR, names, addresses=addresses)
        except (ValueError, pki.PkiError) as error:
            raise OperatorFault(str(error)) from error
        if encrypts and venue:
            copy_durably(venue / MASTER_KEY, new / MASTER_KEY)
        elif encrypts:
            master_key(str(new / MASTER_KEY)).generate()
        for node in nodes:
            settings = _node_settings(
                node, nodes, cluster_id, metrics_port, edition, on_single_copy=on_single_copy
            )
            if table := (retention or {}).get(node.name):
                settings["retention"] = table
            _write_node(new, node, settings, secrets_key)
        try:
            complete(new)
        except (ValueError, pki.PkiError) as error:  # a name that no certificate can hold
            raise OperatorFault(str(error)) from error
        make_directory(directory)
        for part in list(new.iterdir()):
            if venue and part.name == PKI_DIR:
                for issued in part.iterdir():
                    if not exists(venue / PKI_DIR / issued.name):
                        copy_durably(issued, venue / PKI_DIR / issued.name)
            else:
                move_durably(part, directory / part.name)


def _write_node(
    venue: Path, node: ClusterNode, settings: dict[str, object], secrets_key: str
) -> None:
    folder = venue / node.name
    make_directory(folder, pki.DIRECTORY_MODE)
    for file in ("ca.pem", "crl.pem", f"{node.name}.pem", f"{node.name}.key"):
        copy_durably(venue / PKI_DIR / file, folder / file)
    if node.kind != "arbiter":
        replace_text(folder / SECRETS_KEY_FILE, secrets_key)
        if exists(venue / MASTER_KEY):
            copy_durably(venue / MASTER_KEY, folder / MASTER_KEY)
            settings["encryption"] = {"key": MASTER_KEY}
    write_durably(folder / "node.toml", tomli_w.dumps(settings).encode())
    load_config(folder / "node.toml")


def _secrets_key(venue: Path) -> str:
    if not is_file(venue / PKI_DIR / "ca.key"):
        raise OperatorFault(f"{venue} has no {PKI_DIR}/ca.key; name a folder of `exchange init`")
    for file in (*venue.glob(SECRETS_KEY_FILE), *sorted(venue.glob(f"*/{SECRETS_KEY_FILE}"))):
        return file.read_text("utf-8")
    raise OperatorFault(f"{venue} has no {SECRETS_KEY_FILE}; copy it there from a data node")


def _issue_in_copy(authority: Path, copy: Path, names: list[str], addresses: list[str]) -> None:
    shutil.copytree(authority, copy)
    for name in names:
        if exists(taken := authority / f"{name}.pem"):
            raise OperatorFault(f"{taken} exists; give the shard's directory another name")
        pki.issue(copy, pki.NODE, name, addresses=addresses)


def _node_settings(
    node: ClusterNode,
    nodes: Sequence[ClusterNode],
    cluster_id: str,
    metrics_port: int | None,
    edition: str | None,
    *,
    on_single_copy: str,
) -> dict[str, object]:
    cert, key = f"{node.name}.pem", f"{node.name}.key"
    metrics = {}
    if metrics_port:  # nodes that share a host count up
        hosts = [parse_address("host", one.api)[0] for one in nodes[: nodes.index(node) + 1]]
        port = metrics_port + hosts.count(hosts[-1]) - 1
        metrics["metrics_listen"] = listen_address(join_address(hosts[-1], port))
    return {
        "node_name": node.name,
        "cluster_id": cluster_id,
        "data_dir": "data",
        "listen": listen_address(node.api),
        **link_setting(node),
        **metrics,
        **({"edition": edition} if edition else {}),
        "tls": {
            "certificate_file": cert,
            "key_file": key,
            "client_ca_file": "ca.pem",
            "client_crl_file": "crl.pem",
        },
        "cluster": {
            "kind": node.kind,
            "generation": 1,
            **({} if on_single_copy == "continue" else {"on_single_copy": on_single_copy}),
            "peer_listen": listen_address(node.peer),
            "tls": {"cert": cert, "key": key, "ca": "ca.pem", "crl": "crl.pem"},
            "nodes": msgspec.to_builtins(nodes),
        },
    }


def link_setting(node: ClusterNode) -> dict[str, str]:
    """The port for gateways on other hosts."""
    host, port = parse_address("host", node.api)
    if node.kind == "arbiter" or is_loopback(host) or port + LINK_OFFSET > PORT_LAST:
        return {}
    return {"link_listen": listen_address(join_address(host, port + LINK_OFFSET))}


def listen_address(address: str) -> str:
    """Behind NAT, and by /etc/hosts, a host's public name is often not one of its interfaces."""
    host, port = parse_address("host", address)
    if is_loopback(host):
        return address.replace("localhost", "127.0.0.1")
    return join_address("::" if ":" in host else "0.0.0.0", port)  # noqa: S104 - with mutual TLS
