"""`exchange up`: create and supervise a local cluster, one process per node.

The supervisor holds the lock of DATA, and each node its own. A node that fails to start does not
block the others; `start_stopped` retries it.
"""

from __future__ import annotations

import asyncio
import os
import signal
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
from cli.local.detached import PATIENCE_S, environment, move_in
from cli.local.local_auth import invite_first_admin, local_token
from cli.local.local_edition import edition_of_demo, not_settled, settle_edition
from cli.local.local_exchange import forget_endpoint, running, write_endpoint
from cli.local.paper_venue import PaperVenue
from cli.local.service_process import ServiceProcess, services_notice
from cli.local.supervisor import SERVE, Supervisor, Watched
from cli.local.up_single import give_demo, run_demo, set_up_logging, tell_failure, try_this
from exchange.cancellation import cancel_until_done, leaving_no_tasks
from exchange.node.data.superseded import SUPERSEDED_FILE
from storage.errors import StorageError
from storage.lock import DirectoryLock

if TYPE_CHECKING:
    from exchange.client.messages import GetStatusResponse

WATCH_S = 0.1
SERVING_S = 60.0
"""Longest wait for a primary once all nodes answer; then they are stopped and their logs say why.
A node that replays its log does not answer yet: that takes as long as it takes."""

PAUSED_S = 5.0
"""So long a start waits for a second copy, where the cluster acknowledges nothing without one."""

PAUSED = "exchange: IT TAKES NO ORDERS YET: {}"

ASK_S = 1.0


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
    """Run the cluster of `data` until SIGINT or SIGTERM; the exit status.

    Args:
        data: made if it is not there.
        port: of a new cluster's first node; 0 = free ones. An old one keeps its ports.
        demo_seed: of the demo market; None = no market.
        bare: leave a new exchange empty.
        log: where the output goes, of a start in the background.
        with_services: also run the default services.
        paper: fills the books.
        serve: the command that runs a node.
        edition: for a venue that names none.
    """
    from exchange.errors import OperatorFault

    set_up_logging(log)
    try:
        nodes = read_nodes(data) if is_cluster(data) else lay_out(data, port)
        lock = DirectoryLock.acquire(data)
        try:
            check_start(data, [node for node in nodes if running(node.data) is None])
        except BaseException:
            lock.release()
            raise
    except (OperatorFault, Misplaced, PortTaken, StorageError, OSError) as error:
        click.echo(f"exchange: {error}", err=True)
        return exit_codes.REFUSED
    move_in(log, data)
    services = ServiceProcess(
        data,
        environment(),
        enabled=with_services,
        demo=demo_seed is not None,
        config=paper.follow if paper else None,
        free_ports=port == 0,
    )
    try:
        watching = _watch(
            data,
            Supervisor(nodes, tell_now, serve),
            services,
            demo_seed,
            bare=bare,
            paper=paper,
            edition=edition,
        )
        return asyncio.run(leaving_no_tasks(watching))
    finally:
        forget_endpoint(data)
        lock.release()


def tell_now(line: str) -> None:
    """Print an event with its time."""
    with suppress(OSError):  # a full disk or a closed pipe here is no reason to stop all nodes
        click.echo(f"{time.strftime('%Y-%m-%d %H:%M:%S')} {line}")


async def _watch(
    data: Path,
    supervisor: Supervisor,
    services: ServiceProcess,
    demo_seed: int | None,
    *,
    bare: bool,
    paper: PaperVenue | None = None,
    edition: str | None = None,
) -> int:
    stopping = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stopping.set)
    supervisor.start()
    ready = loop.create_task(
        _make_ready(data, supervisor, services, demo_seed, bare=bare, paper=paper, edition=edition),
        name="up",
    )
    code = exit_codes.OK
    try:
        while not stopping.is_set():
            if supervisor.follow(data) and _is_told(data):
                write_endpoint(data, ",".join(one.node.api for one in supervisor.watched))
            supervisor.poll()
            failed = ready.done() and not ready.cancelled() and ready.exception() is not None
            hopeless = not ready.done() and not supervisor.can_lead()
            if hopeless or (failed and not _is_told(data)):
                if supervisor.refused():
                    click.echo(
                        f"exchange: {', '.join(supervisor.refused())} did not start", err=True
                    )
                code = exit_codes.REFUSED
                break
            try:
                async with asyncio.timeout(WATCH_S):
                    await stopping.wait()
            except TimeoutError:
                continue
    finally:
        cancel_until_done(ready)
        await asyncio.wait([ready])
        tell_failure(ready)
        await services.stop()
        left = await asyncio.to_thread(supervisor.stop)
        for name in left:
            click.echo(f"exchange: {name} was asked to stop and has not ended", err=True)
    return exit_codes.REFUSED if left else code


def start_stopped(data: Path, serve: Sequence[str] = SERVE) -> int:
    """Start the nodes of a running cluster that have stopped; the exit status.

    They stay when this process ends: the one that looks after the cluster takes them over.
    """
    from exchange.errors import OperatorFault

    try:
        stopped = [Watched(node, serve) for node in read_nodes(data) if running(node.data) is None]
        check_start(data, [one.node for one in stopped])
    except (OperatorFault, Misplaced, PortTaken) as error:
        click.echo(f"exchange: {error}", err=True)
        return exit_codes.REFUSED
    for one in stopped:
        one.start()
    deadline = time.monotonic() + SERVING_S
    code = exit_codes.OK
    for one in stopped:
        while one.is_running() and not _serves(one.node) and time.monotonic() < deadline:
            time.sleep(WATCH_S)
        found = running(one.node.data)  # who looks after the cluster may have been quicker
        if found is not None:
            click.echo(f"{one.node.name} had stopped and runs again (pid {found.pid})")
        else:
            click.echo(f"{one.node.name} does not start:\n{one.last_words()}", err=True)
            code = exit_codes.REFUSED
    tell_stopped(data)
    return code


def tell_stopped(data: Path) -> None:
    """Warn of the nodes that do not run, and say how they come back."""
    for node in read_nodes(data):
        if running(node.data) is not None:
            continue
        if (node.data / SUPERSEDED_FILE).exists():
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
    from exchange.errors import OperatorFault

    try:
        load_config(path)
    except OperatorFault as error:
        return str(error)
    return ""


def tell_pause(endpoints: str, token: str | None = None) -> None:
    """Warn if the cluster that serves there acknowledges nothing, and say what it waits for."""
    _, pause = asyncio.run(wait_for_primary(endpoints, 0.0, token=token))
    if pause:
        click.echo(PAUSED.format(pause), err=True)


def _serves(node: LocalNode) -> bool:
    found = running(node.data)
    return found is not None and bool(found.endpoint)


def _starting(nodes: Sequence[LocalNode]) -> list[str]:
    return [node.name for node in nodes if running(node.data) and not _serves(node)]


def _is_told(data: Path) -> bool:
    from cli.local.local_exchange import read_endpoint

    told = read_endpoint(data)
    return told is not None and told.pid == os.getpid()


async def _make_ready(
    data: Path,
    supervisor: Supervisor,
    services: ServiceProcess,
    demo_seed: int | None,
    *,
    bare: bool,
    paper: PaperVenue | None = None,
    edition: str | None = None,
) -> None:
    nodes = [one.node for one in supervisor.watched]
    endpoints = ",".join(node.api for node in nodes)
    token = local_token(data)
    status, pause = await wait_for_primary(endpoints, PAUSED_S, partial(_starting, nodes), token)
    with suppress(TimeoutError):
        async with asyncio.timeout(ASK_S + PAUSED_S):
            while not supervisor.is_settled():  # noqa: ASYNC110 - processes tell nobody
                await asyncio.sleep(WATCH_S)
    if not pause:
        if demo_seed is not None:
            edition = await edition_of_demo(endpoints, edition)
        await give_demo(
            endpoints, bare=bare, full=demo_seed is not None, timeout_s=SERVING_S, token=token
        )
    if paper:
        await paper.set_up(data, endpoints, edition)
    if pause:
        notice = not_settled(edition, "the cluster takes no commands yet")
    else:
        notice = await settle_edition(endpoints, edition, token)
    await services.start(endpoints)
    services.announce([notice], once=True)
    if not pause:
        services.announce(await invite_first_admin(data, endpoints))
    write_endpoint(data, endpoints)
    click.echo(f"the cluster serves (data {data}, pid {os.getpid()})")
    primary = status.header.node
    for node in nodes:
        follows = "standby" if node.kind == "data" else node.kind
        role = "primary" if node.name == primary else follows
        role = role if running(node.data) else "STOPPED"
        click.echo(f"  {node.name:<8} {role:<8} {node.api}  log {node.log}")
    click.echo(
        f"{services_notice(data)}{try_this(endpoints, data, paper)}"
        f"Ctrl-C or `exchange down --data {data}` stops it; the data stays"
    )
    tell_stopped(data)
    if pause:
        click.echo(PAUSED.format(pause), err=True)
    else:
        await (paper.run(endpoints) if paper else run_demo(endpoints, data, demo_seed, click.echo))


async def wait_for_primary(
    endpoints: str,
    paused_s: float,
    starting: Callable[[], list[str]] = list,
    token: str | None = None,
) -> tuple[GetStatusResponse, str]:
    """What the primary tells, and what it waits for: in a pause an operator decides.

    Args:
        endpoints: of the nodes.
        paused_s: so long it may take no orders before that is told.
        starting: names of nodes that do not answer yet; until there are none no time counts.
        token: of the operator, where authentication is on.

    Raises ClientError when nobody leads.
    """
    from exchange.client import AsyncClient, ClientError

    loop = asyncio.get_running_loop()
    began = loop.time()
    tell_at = began + PATIENCE_S
    while True:
        if names := starting():
            began = loop.time()
            if began >= tell_at:
                tell_at += PATIENCE_S
                click.echo(f"still starting, the log is replayed: {', '.join(names)}", err=True)
        try:
            async with AsyncClient(
                endpoints, operator="local", token=token, timeout=ASK_S
            ) as client:
                status = await client.status()  # the primary answers, or nobody
        except ClientError:
            if loop.time() >= began + SERVING_S:
                raise
            continue
        own = next(node for node in status.nodes if node.name == status.header.node)
        if own.may_serve:
            return status, ""
        if loop.time() >= began + paused_s:
            return status, "; ".join(own.alarms)
        await asyncio.sleep(WATCH_S)
