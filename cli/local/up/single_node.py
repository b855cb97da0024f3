"""`exchange up --single`: run one node in this process."""

from __future__ import annotations

import asyncio
import os
import signal
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.local.local_auth import TOKENS_FILE, has_auth
from cli.local.local_exchange import forget_endpoint
from cli.local.paper_venue import PaperVenue
from cli.local.up.detached import move_log_in
from cli.local.up.sequence import (
    NodeGroup,
    ReadyNodes,
    SetupOptions,
    default_services,
    is_announced,
    log_failure,
    open_venue,
    run_traders,
    set_up_logging,
)
from cli.local.up.service_process import ServiceProcess
from exchange.cancellation import cancel_until_done

if TYPE_CHECKING:
    from exchange.config.node_config import NodeConfig
    from exchange.node.composition import AnyNode

_SETUP_TIMEOUT_S = 10.0


def run_single(
    data: Path,
    port: int,
    *,
    demo_seed: int | None,
    bare: bool,
    log: Path | None,
    with_services: bool = False,
    paper: PaperVenue | None = None,
    edition: str | None = None,
) -> int:
    """Run one node until SIGINT or SIGTERM. Returns the exit status.

    The node locks the data directory and handles the signals itself. `SetupOptions` describes
    `data`, `demo_seed`, `bare`, `paper` and `edition`. `port` is that of the API, where 0 picks a
    free one, and `log` is the output file of a detached start.
    """
    from exchange.node.composition import serve

    set_up_logging(log)
    options = SetupOptions(data=data, demo_seed=demo_seed, bare=bare, edition=edition, paper=paper)
    services = default_services(options, enabled=with_services, free_ports=port == 0)
    start_up_task: asyncio.Task[None] | None = None

    def on_started(node: AnyNode) -> None:
        nonlocal start_up_task
        move_log_in(log, data)
        start_up_task = asyncio.create_task(_start_up(options, node.endpoint, services), name="up")
        # In the foreground the node outlives a failed setup, which the operator can do by hand.
        start_up_task.add_done_callback(log_failure)
        if log is not None:
            start_up_task.add_done_callback(partial(_stop_if_never_ready, data))

    async def before_stop() -> None:
        """Stop the traders and the services while the node still answers them."""
        if start_up_task is not None:
            cancel_until_done(start_up_task)
            await asyncio.wait([start_up_task])
        await services.stop()

    exit_status = serve(_node_config(options, port), on_started, before_stop=before_stop)
    if start_up_task is not None:
        forget_endpoint(data)
    return exit_status


def _node_config(options: SetupOptions, port: int) -> NodeConfig:
    from exchange.config.node_config import AuthConfig, NodeConfig, OuchConfig

    data = options.data
    if options.is_demo and options.edition is None:
        # A demo of release 0.3.0 has no edition, and no node.toml that would keep these on.
        ouch = OuchConfig("auto", strict=True, day_events=True)
    else:
        ouch = OuchConfig("auto", strict=None, day_events=None)
    auth = AuthConfig("token", str(data / TOKENS_FILE)) if has_auth(data) else AuthConfig()
    return NodeConfig(data_dir=str(data), listen=f"127.0.0.1:{port}", ouch=ouch, auth=auth)


async def _start_up(options: SetupOptions, endpoint: str, services: ServiceProcess) -> None:
    headline = f"the exchange serves gRPC at {endpoint} (data {options.data}, pid {os.getpid()})"
    nodes = ReadyNodes(
        groups=[NodeGroup(endpoint, services)],
        setup_timeout_s=_SETUP_TIMEOUT_S,
        print_nodes=partial(click.echo, headline),
    )
    await open_venue(options, nodes)
    await run_traders(options, nodes)


def _stop_if_never_ready(data: Path, start_up_task: asyncio.Task[None]) -> None:
    """`up --detach` waits for the endpoint file or an exit, and a failed setup writes no file."""
    if not start_up_task.cancelled() and not is_announced(data):
        signal.raise_signal(signal.SIGTERM)
