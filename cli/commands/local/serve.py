"""`exchange serve`: run one node from its configuration file."""

from __future__ import annotations

import logging
import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.framework.logs import start_logging
from cli.local.up.start_notices import warn_without_native_engine

if TYPE_CHECKING:
    from exchange.node.composition import AnyNode

TRANSPORT = "-event_engine_listener"
"""Experiments of gRPC's core. Without this one a server reads its sockets on the thread that hands
the messages over, not on others: two thread switches less an order. Read when grpc is imported; an
operator's own GRPC_EXPERIMENTS counts."""

VERBOSITY = "NONE"
"""Of gRPC's core, likewise. Else it tells of each handshake that fails and of each wrong header:
anybody who reaches the port could fill the disk with the node's log."""

STATUS_S = 1.0


@click.command("serve")
@click.option(
    "--config",
    "config_path",
    required=True,
    type=click.Path(dir_okay=False, path_type=Path),
    help="TOML file of the node.",
)
@click.option("--ouch", is_flag=True, help="Serve OUCH on loopback if ouch.listen is not set.")
def serve_command(config_path: Path, ouch: bool) -> None:
    """Run one node in the foreground until SIGINT or SIGTERM.

    Prints the endpoint on stdout when ready and logs to stderr. SIGHUP reloads certificates and
    tokens, as a change of their files does. Under systemd it reports readiness (Type=notify) once
    its data is open and its ports are bound, also without a quorum.

    \b
    Example:
      exchange serve --config node.toml
    """
    os.environ.setdefault("GRPC_EXPERIMENTS", TRANSPORT)
    os.environ.setdefault("GRPC_VERBOSITY", VERBOSITY)

    from msgspec.structs import replace

    from cli.local.local_exchange import forget_endpoint, write_endpoint
    from exchange.config.node_config import load_config
    from exchange.config.start_faults import exit_status, require_listeners
    from exchange.config.watched_files import reload_on_hangup
    from exchange.errors import OperatorFault
    from exchange.files.service_manager import extending_start, is_managed, report_status
    from exchange.node.composition import serve
    from exchange.node.config_check import listen_addresses

    reload_on_hangup()
    start_logging(logging.INFO)
    try:
        config = load_config(config_path)
    except OperatorFault as error:
        click.echo(f"exchange: {error}", err=True)
        sys.exit(exit_codes.USAGE)
    try:
        require_listeners(listen_addresses(config) if is_managed() else {})
    except OperatorFault as error:
        click.echo(f"exchange: {error}", err=True)
        sys.exit(exit_status(error))
    if config.engine == "auto":
        warn_without_native_engine(wants_path=config.order_path == "auto")
    if ouch and not config.ouch.listen:
        config = replace(config, ouch=replace(config.ouch, listen="auto"))
    data = Path(config.data_dir)
    served = False

    def on_started(node: AnyNode) -> None:
        nonlocal served
        served = True
        write_endpoint(data, node.endpoint)
        click.echo(f"serving {node.endpoint}")
        stop_extending()
        if is_managed():
            _keep_reporting(node)

    report_status(f"opening {data}, and replaying its log")
    with extending_start() as stop_extending:
        code = serve(config, on_started, source=config_path, restarts=True)
    if served:
        forget_endpoint(data)
    sys.exit(code)


def _keep_reporting(node: AnyNode, reported: str = "") -> None:
    """Report readiness to systemd, and from then on each change of the node's role."""
    import asyncio

    from exchange.errors import InvariantViolation
    from exchange.files.service_manager import report_status
    from exchange.node.cluster.arbiter_node import ArbiterNode

    try:
        role = "arbiter" if isinstance(node, ArbiterNode) else node.core.role
    except InvariantViolation:  # it is stopping, or installs a snapshot
        status = "its market is closed"
    else:
        waiting = "waiting for a quorum, or catching up with the primary"
        status = waiting if role == "joining" else f"{role} at {node.endpoint}"
    if status != reported:
        report_status(status, is_ready=not reported)
    asyncio.get_running_loop().call_later(STATUS_S, _keep_reporting, node, status)
