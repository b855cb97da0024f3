"""`exctl cluster add | remove | replace | convert`: change the nodes of a running cluster."""

from __future__ import annotations

import dataclasses
import sys
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

import click

from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import App, Verb, with_app, yes_option
from cli.inspection.offline import data_option, file_errors
from storage.presence import exists

if TYPE_CHECKING:
    from exchange.config.cluster_config import ClusterConfig, ClusterNode, NodeKind

config_option = click.option(
    "--config",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Edit this node.toml instead of the local cluster in --data; repeat on every node.",
)
api_option = click.option("--api", default="", metavar="HOST:PORT", help="Its public API.")
peer_option = click.option("--peer", default="", metavar="HOST:PORT", help="Where nodes reach it.")


@click.command("add", cls=Verb)
@click.argument("node")
@click.option(
    "--kind",
    type=click.Choice(["replica", "dr"], case_sensitive=False),
    default="replica",
    show_default=True,
    help="A read replica, or a further DR site.",
)
@api_option
@peer_option
@data_option
@config_option
@with_app
def add(
    app: App, node: str, kind: NodeKind, api: str, peer: str, data: Path, config: Path | None
) -> None:
    """Add a read replica or a DR site. In a local cluster it gets free ports and is started.

    \b
    Examples:
      exctl cluster add r1
      exctl cluster add dr2 --kind dr --api dr2:7001 --peer dr2:7101 --config node.toml
    """
    from cli.local.ports import LOOPBACK, free_ports
    from exchange.config.cluster_config import ClusterNode

    if config and not (api and peer):
        raise click.UsageError("with --config, give the new node's --api and --peer")
    if _cluster(data, config).api_of(node):
        _refuse(f"{node} is in the cluster already; choose another name")
    free = [f"{LOOPBACK}:{port}" for port in free_ports(2)]
    _change(app, data, config, node, ClusterNode(node, kind, api or free[0], peer or free[1]))


@click.command("remove", cls=Verb)
@click.argument("node")
@data_option
@config_option
@yes_option
@with_app
def remove(app: App, node: str, data: Path, config: Path | None, yes: bool) -> None:
    """Remove a read replica or a DR site. A local one is stopped and kept in DATA/retired.

    \b
    Example:
      exctl cluster remove r1
    """
    cluster = _cluster(data, config)
    if _entry(cluster, node).name in cluster.voters:
        _refuse(f"{node} is one of the three voters; use `exctl cluster replace {node}`")
    if config is None:
        _check_dispensable(app, cluster, node)
    confirm(f"{node} will no longer receive the log", node, yes=yes)
    _change(app, data, config, node, None)


@click.command("replace", cls=Verb)
@click.argument("node")
@api_option
@peer_option
@click.option("--instance", type=click.IntRange(2), help="Its new number; default: the next.")
@data_option
@config_option
@yes_option
@with_app
def replace(
    app: App,
    node: str,
    api: str,
    peer: str,
    instance: int | None,
    data: Path,
    config: Path | None,
    yes: bool,
) -> None:
    """Give a voter's name to a new, empty node, and lock the old machine out for good.

    The other two voters must be running. Replace one at a time, with `exctl cluster wait` between.

    \b
    Examples:
      exctl cluster replace n2
      exctl cluster replace n2 --api new:7001 --peer new:7101 --instance 2 --config node.toml
    """
    from exchange.config.cluster_config import ClusterNode

    cluster = _cluster(data, config)
    old = _entry(cluster, node)
    if instance and instance < old.instance + (config is None):
        _refuse(f"{node} is at instance {old.instance} already; give a higher one")
    if config is None:
        _check_dispensable(app, cluster, node)
    confirm(f"the present {node} can never rejoin", node, yes=yes)
    new = ClusterNode(
        node, old.kind, api or old.api, peer or old.peer, instance or old.instance + 1
    )
    _change(app, data, config, node, new)


@click.command("convert", cls=Verb)
@click.argument("node")
@data_option
@config_option
@yes_option
@with_app
def convert(app: App, node: str, data: Path, config: Path | None, yes: bool) -> None:
    """Make the arbiter a third data node, with the same name and vote.

    The other two voters must be running. A local arbiter is restarted; with --config, restart it
    yourself. Then run `exctl cluster wait`.

    \b
    Examples:
      exctl cluster convert arbiter
      exctl cluster convert arbiter --config node.toml
    """
    from cli.local.cluster_membership import convert_local, write_conversion

    cluster = _cluster(data, config)
    kind = _entry(cluster, node).kind
    if {*cluster.data_names, node} != {*cluster.voters}:
        _refuse(f"{node} is a {kind} node; name the arbiter")
    if config is None and kind == "arbiter":
        _check_dispensable(app, cluster, node, "converting")
    confirm(f"{node} will keep the log for good, and orders will wait for its disk", node, yes=yes)
    with file_errors():
        if config:
            write_conversion(config, node)
            _show_own_steps(config, node)
        else:
            convert_local(data, node)
    _show_nodes(app, data, config)


def _show_own_steps(path: Path, name: str) -> None:
    from exchange.config.node_config import load_config
    from exchange.rpc.access.sealed_secrets import SecretBox

    if (config := load_config(path)).node_name == name:
        if not exists(key := SecretBox(config).path):
            warn(f"copy {key} from a data node, or {name} cannot check signed requests")
        warn(f"give {name} the data nodes' settings, such as [encryption], and then restart it")


def _cluster(data: Path, config: Path | None) -> ClusterConfig:
    from cli.local.cluster_files import is_cluster, read_nodes
    from exchange.config.node_config import load_config
    from exchange.node.cluster.links import cluster_of

    if config is None and not is_cluster(data):
        raise click.UsageError(f"{data} holds no local cluster; give --data or --config")
    with file_errors():
        return cluster_of(load_config(config or read_nodes(data)[0].config))


def _entry(cluster: ClusterConfig, name: str) -> ClusterNode:
    if not cluster.api_of(name):
        _refuse(f"no node is named {name!r}: {', '.join(one.name for one in cluster.nodes)}")
    return cluster.node(name)


def _check_dispensable(
    app: App, cluster: ClusterConfig, name: str, action: str = "replacing"
) -> None:
    from cli.inspection.cluster_view import ask_all

    if cluster.node(name).kind == "replica":
        return
    endpoints = ",".join(one.api for one in cluster.nodes)
    view = app.drive(lambda: ask_all(dataclasses.replace(app.connection, endpoints=endpoints)))
    if view.register is None:
        _refuse("the cluster does not answer; start it first")
    if view.register.primary == name:
        _refuse(f"{name} is the primary; run `exctl cluster transfer` first")
    for other in cluster.voters if name in cluster.voters else ():
        if other != name and (cluster.api_of(other) in view.errors or other in view.on_probation):
            _refuse(f"{other} cannot vote now; {action} {name} needs both other voters")


def _change(
    app: App, data: Path, config: Path | None, name: str, entry: ClusterNode | None
) -> None:
    from cli.local.cluster_membership import change_local, write_entry

    with file_errors():
        if config:
            write_entry(config, name, entry)
        else:
            change_local(data, name, entry)
    _show_nodes(app, data, config)


def _show_nodes(app: App, data: Path, config: Path | None) -> None:
    from msgspec.structs import asdict

    app.output.items("nodes", [asdict(one) for one in _cluster(data, config).nodes])


def _refuse(why: str) -> NoReturn:
    warn(why)
    sys.exit(exit_codes.REFUSED)
