"""`exchange up`: create and supervise a local cluster, one process per node.

The supervisor holds the lock of DATA, and each node its own. A node that fails to start does not
block the others; `start_stopped` retries it.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.local.cluster_files import (
    LocalNode,
    Misplaced,
    PortTaken,
    check_start,
    is_cluster,
    lay_out,
    read_nodes,
)
from cli.local.local_auth import local_token
from cli.local.local_exchange import running, write_endpoint
from cli.local.paper_venue import PaperVenue
from cli.local.up.detached import PATIENCE_S
from cli.local.up.sequence import (
    NodeGroup,
    ReadyNodes,
    SetupOptions,
    default_services,
    is_announced,
    open_venue,
    run_traders,
    set_up_logging,
)
from cli.local.up.service_process import ServiceProcess
from cli.local.up.supervisor import SERVE, SupervisedNode, Supervisor
from cli.local.up.supervisor_loop import (
    PREPARE_ERRORS,
    WATCH_S,
    print_with_time,
    refuse,
    run_locked,
    supervise,
)
from exchange.errors import OperatorFault
from exchange.node.data.superseded import SUPERSEDED_FILE
from storage.lock import DirectoryLock
from storage.presence import exists

if TYPE_CHECKING:
    from exchange.client.messages import GetStatusResponse

SERVING_S = 60.0
"""Longest wait for a primary once all nodes answer; then they are stopped and their logs say why.
A node that replays its log does not answer yet, and that wait has no limit."""

PAUSED_S = 5.0
"""How long a start waits for a second copy, if the cluster acknowledges nothing without one."""

PAUSED = "exchange: IT TAKES NO ORDERS YET: {}"

ASK_S = 1.0
"""The timeout of one status request."""


def run_cluster(
    data: Path,
    port: int,
    *,
    demo_seed: int | None,
    bare: bool,
    log: Path | None,
    with_services: bool = False,
    paper: PaperVenue | None = None,
    serve: Sequence[str] = SERVE,
    edition: str | None = None,
) -> int:
    """Run the cluster of `data`, new or not, until SIGINT or SIGTERM. Returns the exit status.

    `SetupOptions` describes `data`, `demo_seed`, `bare`, `paper` and `edition`. `port` is that of
    a new cluster's first node, where 0 picks free ones; an existing cluster keeps its ports. `log`
    is the output file of a detached start, and `serve` the command that runs a node.
    """
    set_up_logging(log)
    try:
        nodes = read_nodes(data) if is_cluster(data) else lay_out(data, port)
        lock = DirectoryLock.acquire(data)
        try:
            check_start(data, _stopped(nodes))
        except BaseException:
            lock.release()
            raise
    except PREPARE_ERRORS as error:
        return refuse(error)
    options = SetupOptions(data=data, demo_seed=demo_seed, bare=bare, edition=edition, paper=paper)
    services = default_services(options, enabled=with_services, free_ports=port == 0)
    cluster = _LocalCluster(options, Supervisor(nodes, print_with_time, serve), services)
    return run_locked(data, lock, log, cluster.run)


class _LocalCluster:
    """The node processes and the services of a cluster that `exchange up` runs."""

    def __init__(
        self, options: SetupOptions, supervisor: Supervisor, services: ServiceProcess
    ) -> None:
        self._options = options
        self._data = options.data
        self._supervisor = supervisor
        self._services = services
        self._has_failed_to_start = False

    async def run(self) -> int:
        exit_status = await supervise(
            self._supervisor, [self._services], start_up=self._start_up, poll=self._poll
        )
        return exit_codes.REFUSED if self._has_failed_to_start else exit_status

    def _nodes(self) -> list[LocalNode]:
        return [process.node for process in self._supervisor.watched]

    def _poll(self, start_up_task: asyncio.Task[None]) -> bool:
        """Follow changes of the node list and restart killed nodes. False if the start failed."""
        have_nodes_changed = self._supervisor.follow(self._data)
        if have_nodes_changed and is_announced(self._data):
            write_endpoint(self._data, _endpoints_of(self._nodes()))
        self._supervisor.poll()
        if not self._is_hopeless(start_up_task):
            return True
        if failed_nodes := self._supervisor.refused():
            click.echo(f"exchange: {', '.join(failed_nodes)} did not start", err=True)
        self._has_failed_to_start = True
        return False

    def _is_hopeless(self, start_up_task: asyncio.Task[None]) -> bool:
        """Whether too few nodes are left for the task, or it failed before the announcement."""
        if not start_up_task.done():
            return not self._supervisor.can_lead()
        has_failed = not start_up_task.cancelled() and start_up_task.exception() is not None
        return has_failed and not is_announced(self._data)

    async def _start_up(self) -> None:
        nodes = await self._wait_for_nodes()
        await open_venue(self._options, nodes)
        await run_traders(self._options, nodes)

    async def _wait_for_nodes(self) -> ReadyNodes:
        """Wait for a primary, and then briefly for the other nodes to start or fail."""
        nodes = self._nodes()
        endpoints = _endpoints_of(nodes)
        status, pause_reason = await wait_for_primary(
            endpoints, PAUSED_S, partial(_names_of_starting, nodes), local_token(self._data)
        )
        with suppress(TimeoutError):
            async with asyncio.timeout(ASK_S + PAUSED_S):
                while not self._supervisor.is_settled():  # noqa: ASYNC110 - Popen has no event
                    await asyncio.sleep(WATCH_S)
        return ReadyNodes(
            groups=[NodeGroup(endpoints, self._services)],
            setup_timeout_s=SERVING_S,
            print_nodes=partial(self._print_nodes, nodes, status.header.node),
            print_warnings=partial(self._print_warnings, pause_reason),
            takes_commands=not pause_reason,
            edition_obstacle="the cluster takes no commands yet" if pause_reason else "",
        )

    def _print_nodes(self, nodes: Sequence[LocalNode], primary: str) -> None:
        click.echo(f"the cluster serves (data {self._data}, pid {os.getpid()})")
        for node in nodes:
            click.echo(f"  {node.name:<8} {_role_of(node, primary):<8} {node.api}  log {node.log}")

    def _print_warnings(self, pause_reason: str) -> None:
        warn_of_stopped_nodes(self._data)
        if pause_reason:
            click.echo(PAUSED.format(pause_reason), err=True)


def _endpoints_of(nodes: Sequence[LocalNode]) -> str:
    return ",".join(node.api for node in nodes)


def _role_of(node: LocalNode, primary: str) -> str:
    if not running(node.data):
        return "STOPPED"
    if node.name == primary:
        return "primary"
    return "standby" if node.kind == "data" else node.kind


def _stopped(nodes: Sequence[LocalNode]) -> list[LocalNode]:
    return [node for node in nodes if running(node.data) is None]


def _is_serving(node: LocalNode) -> bool:
    process = running(node.data)
    return process is not None and bool(process.endpoint)


def _names_of_starting(nodes: Sequence[LocalNode]) -> list[str]:
    return [node.name for node in nodes if running(node.data) and not _is_serving(node)]


async def wait_for_primary(
    endpoints: str,
    paused_s: float,
    starting: Callable[[], list[str]] = list,
    token: str | None = None,
) -> tuple[GetStatusResponse, str]:
    """Wait until a primary takes orders, or has been paused for `paused_s`.

    Args:
        endpoints: the API endpoints of the nodes.
        paused_s: how long to wait for a primary that takes no orders. An operator may have to act.
        starting: gives the names of the nodes that do not answer yet. No time counts while there
            are any.
        token: the operator's token, if authentication is on.

    Returns:
        The primary's status, and the reason for its pause; "" if it takes orders.

    Raises:
        ClientError: no node has become primary within `SERVING_S`.
    """
    from exchange.client import AsyncClient, ClientError

    loop = asyncio.get_running_loop()
    waiting_since = loop.time()
    next_notice_at = waiting_since + PATIENCE_S
    while True:
        if names := starting():
            waiting_since = loop.time()
            if waiting_since >= next_notice_at:
                next_notice_at += PATIENCE_S
                click.echo(f"still starting, the log is replayed: {', '.join(names)}", err=True)
        try:
            async with AsyncClient(
                endpoints, operator="local", token=token, timeout=ASK_S
            ) as client:
                status = await client.status()  # Only a primary answers this.
        except ClientError:
            if loop.time() >= waiting_since + SERVING_S:
                raise
            continue
        primary = next(node for node in status.nodes if node.name == status.header.node)
        if primary.may_serve:
            return status, ""
        if loop.time() >= waiting_since + paused_s:
            return status, "; ".join(primary.alarms)
        await asyncio.sleep(WATCH_S)


def start_stopped(data: Path, serve: Sequence[str] = SERVE) -> int:
    """Start the stopped nodes of a running cluster. Returns the exit status.

    The nodes outlive this process, and the cluster's supervisor adopts them.
    """
    try:
        stopped_nodes = _stopped(read_nodes(data))
        check_start(data, stopped_nodes)
    except (OperatorFault, Misplaced, PortTaken) as error:
        return refuse(error)
    processes = [SupervisedNode(node, serve) for node in stopped_nodes]
    for process in processes:
        process.start()
    deadline = time.monotonic() + SERVING_S
    exit_status = exit_codes.OK
    for process in processes:
        node = process.node
        while process.is_running() and not _is_serving(node) and time.monotonic() < deadline:
            time.sleep(WATCH_S)
        # The pid comes from the lock, because the supervisor may have started the node first.
        lock_holder = running(node.data)
        if lock_holder is not None:
            click.echo(f"{node.name} had stopped and runs again (pid {lock_holder.pid})")
        else:
            click.echo(f"{node.name} does not start:\n{process.log_tail()}", err=True)
            exit_status = exit_codes.REFUSED
    warn_of_stopped_nodes(data)
    return exit_status


def warn_of_stopped_nodes(data: Path) -> None:
    """Warn of the nodes that do not run, and say how to bring them back."""
    for node in _stopped(read_nodes(data)):
        if exists(node.data / SUPERSEDED_FILE):
            click.echo(
                f"exchange: {node.name} IS NOT RUNNING: the others went on without it, in another "
                f"generation; {node.log} says how it comes back",
                err=True,
            )
        elif problem := _config_problem(node.config):
            click.echo(
                f"exchange: {node.name} IS NOT RUNNING: {problem}\n"
                f"Correct that, then: exchange up --data {data}",
                err=True,
            )
        else:
            click.echo(
                f"exchange: {node.name} IS NOT RUNNING, the others serve without it; {node.log} "
                "says why. If its data are damaged, set them aside: it gets all from the others.\n"
                f"  mv {node.data} {node.data}.damaged\n"
                f"  exchange up --data {data}",
                err=True,
            )


def _config_problem(path: Path) -> str:
    from exchange.config.node_config import load_config

    try:
        load_config(path)
    except OperatorFault as error:
        return str(error)
    return ""


def warn_of_pause(endpoints: str, token: str | None = None) -> None:
    """Warn if the cluster at `endpoints` acknowledges nothing, and say what it waits for."""
    _, pause_reason = asyncio.run(wait_for_primary(endpoints, 0.0, token=token))
    if pause_reason:
        click.echo(PAUSED.format(pause_reason), err=True)
