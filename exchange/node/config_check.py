"""Check node configurations and the files they name, without opening data or ports."""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path

from exchange.config.address import join_address
from exchange.config.node_config import NodeConfig, load_config
from exchange.engine.build import build_engine
from exchange.errors import OperatorFault
from exchange.node.cluster.link_certificates import LinkCertificates
from exchange.node_api.session.codec_choice import build_codec
from exchange.rpc.access.auth import read_token_file
from exchange.rpc.access.credentials import NodeCredentials
from replication.links.port import LinkError


def problems_of(paths: Sequence[Path]) -> list[str]:
    """What would stop a node from starting or raise an alarm at once, and where files disagree."""
    problems: list[str] = []
    configs: dict[Path, NodeConfig] = {}
    for path in paths:
        try:
            configs[path] = load_config(path)
            found = _alarms(configs[path])
        except (OperatorFault, LinkError) as error:
            found = [str(error).removeprefix(f"{path}: ")]
        problems += [f"{path}: {text}" for text in found if text]
    first = next(iter(configs), Path())
    owners: dict[str, Path] = {}
    for path, config in configs.items():
        if (other := owners.setdefault(config.node_name, path)) != path:
            problems.append(f"{path}: node_name {config.node_name!r} is also in {other}")
        problems += [
            f"{path}: {key} differs from {first}"
            for key, value in _shared(config).items()
            if value != _shared(configs[first])[key]
        ]
    return problems


def listen_addresses(config: NodeConfig) -> dict[str, str]:
    """The listeners whose addresses a configuration fixes, by their settings."""
    addresses = {"listen": config.listen, "metrics_listen": config.metrics_listen}
    if config.cluster:
        peer = config.cluster.listen_for_peers(config.node_name)
        addresses["cluster.peer_listen"] = join_address(*peer)
    if not (config.cluster and config.cluster.kind == "arbiter"):
        addresses |= {"ouch.listen": config.ouch.listen, "link_listen": config.link_listen}
    return {key: address for key, address in addresses.items() if address not in {"", "auto"}}


def token_problems(path: Path) -> list[str]:
    """Why a node would refuse a token file."""
    try:
        read_token_file(path)
    except OperatorFault as error:
        return [str(error).removeprefix(f"{path}: ")]
    return []


def _alarms(config: NodeConfig) -> list[str]:
    build_engine(config.engine)
    build_codec(config.codec)
    alarms: list[str] = []
    NodeCredentials(config).look(lambda _name, text: alarms.append(text))
    if config.cluster:
        alarms.append(LinkCertificates(config.cluster.tls, config.node_name).alarm(time.time()))
    return alarms


def _shared(config: NodeConfig) -> dict[str, object]:
    nodes = config.cluster.nodes if config.cluster else ()
    return {
        "cluster_id": config.cluster_id,
        "cluster.nodes": {(node.name, node.kind, node.api) for node in nodes},
    }
