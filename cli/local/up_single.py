"""`exchange up --single`: run one node in this process."""

from __future__ import annotations

import asyncio
import logging
import os
import shutil
import signal
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework.logs import start_logging
from cli.local.demo_settings import RETAIL
from cli.local.detached import environment, move_in
from cli.local.local_auth import TOKENS_FILE, has_auth, invite_first_admin, local_token, token_path
from cli.local.local_edition import edition_of_demo, settle_edition
from cli.local.local_exchange import DEFAULT_DATA, forget_endpoint, read_endpoint, write_endpoint
from cli.local.own_clients import own_client
from cli.local.paper_venue import PaperVenue
from cli.local.service_process import ServiceProcess, services_notice
from exchange.cancellation import cancel_until_done

if TYPE_CHECKING:
    from exchange.node.composition import AnyNode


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
    """Serve until SIGINT or SIGTERM; the exit status.

    Args:
        data: data directory.
        port: of the API; 0 = any free one.
        demo_seed: of the demo market; None = no market.
        bare: leave a new exchange empty.
        log: where the output goes, of a start in the background.
        with_services: also run the default services.
        paper: fills the books.
        edition: for a venue that names none.
    """
    from exchange.config.node_config import AuthConfig, NodeConfig, OuchConfig
    from exchange.node.composition import serve

    set_up_logging(log)
    services = ServiceProcess(
        data,
        environment(),
        enabled=with_services,
        demo=demo_seed is not None,
        config=paper.follow if paper else None,
        free_ports=port == 0,
    )
    tasks: list[asyncio.Task[None]] = []

    def on_started(node: AnyNode) -> None:
        move_in(log, data)
        ready = _make_ready(
            data,
            node.endpoint,
            services,
            demo_seed=demo_seed,
            bare=bare,
            paper=paper,
            edition=edition,
        )
        tasks.append(asyncio.get_running_loop().create_task(ready, name="up"))
        tasks[0].add_done_callback(tell_failure)
        if log is not None:
            tasks[0].add_done_callback(partial(_stop_if_never_ready, data))

    async def before_stop() -> None:
        """Stop the node's own clients while it still answers them."""
        cancel_until_done(tasks[0])
        await asyncio.wait(tasks)
        await services.stop()

    # A demo of release 0.3.0 has no edition, and no node.toml that would keep these on.
    kept = True if demo_seed is not None and edition is None else None
    ouch = OuchConfig("auto", strict=kept, day_events=kept)
    auth = AuthConfig("token", str(data / TOKENS_FILE)) if has_auth(data) else AuthConfig()
    code = serve(
        NodeConfig(data_dir=str(data), listen=f"127.0.0.1:{port}", ouch=ouch, auth=auth),
        on_started,
        before_stop=before_stop,
    )
    if tasks:
        forget_endpoint(data)
    return code


def _stop_if_never_ready(data: Path, setup: asyncio.Task[None]) -> None:
    """`up --detach` waits for the endpoint file or an exit, and a failed setup writes no file."""
    announced = read_endpoint(data)
    is_announced = announced is not None and announced.pid == os.getpid()
    if not setup.cancelled() and not is_announced:
        signal.raise_signal(signal.SIGTERM)


async def _make_ready(
    data: Path,
    endpoint: str,
    services: ServiceProcess,
    *,
    demo_seed: int | None,
    bare: bool,
    paper: PaperVenue | None = None,
    edition: str | None = None,
) -> None:
    if demo_seed is not None:
        edition = await edition_of_demo(endpoint, edition)
    await give_demo(endpoint, bare=bare, full=demo_seed is not None, token=local_token(data))
    if paper:
        await paper.set_up(data, endpoint, edition)
    notice = await settle_edition(endpoint, edition, local_token(data))
    await services.start(endpoint)
    services.announce([notice], once=True)
    services.announce(await invite_first_admin(data, endpoint))
    write_endpoint(data, endpoint)
    click.echo(
        f"the exchange serves gRPC at {endpoint} (data {data}, pid {os.getpid()})\n"
        f"{services_notice(data)}{try_this(endpoint, data, paper)}"
        f"Ctrl-C or `exchange down --data {data}` stops it; the data stays"
    )
    await (paper.run(endpoint) if paper else run_demo(endpoint, data, demo_seed, click.echo))


def set_up_logging(log: Path | None) -> None:
    """Warnings on a terminal, more in a file."""
    level = logging.WARNING if log is None else logging.INFO
    start_logging(level)


async def give_demo(
    endpoints: str,
    *,
    bare: bool,
    full: bool = False,
    timeout_s: float = 10.0,
    token: str | None = None,
) -> None:
    """Give a new exchange its members and instruments unless `bare`; `full` is for --demo."""
    from cli.local.demo_history import end_backdating, trade_the_past
    from cli.local.demo_setup import set_up
    from cli.local.demo_venue import furnish
    from exchange.rpc.catalogue import request_for

    if bare:
        return
    async with own_client(endpoints, timeout=timeout_s) as client:
        if token and not full and (await client.call(request_for("ListUsers", page_size=1))).users:
            return  # it was started empty, and members without limits have no place on it
        added = await set_up(client)
        if full:
            try:
                instruments = await furnish(client)
                if (
                    token
                    and instruments
                    and RETAIL not in {x.name for x in await client.list_members()}
                ):
                    await client.create_member(RETAIL)
                await trade_the_past(endpoints, instruments)
            finally:
                end_backdating()
    if added:
        click.echo(f"new exchange: added {', '.join(added)}; trading is open")


async def run_demo(
    endpoints: str, data: Path, seed: int | None, tell: Callable[[str], None]
) -> None:
    """Trade until cancelled; with seed None return at once."""
    from cli.local.demo import simulate

    if seed is not None:
        await simulate(endpoints, data, seed, tell)


def try_this(endpoints: str, data: Path, paper: PaperVenue | None = None) -> str:
    """What a person could do first, as it can be typed here."""
    is_found = data.resolve() == DEFAULT_DATA.resolve()
    to = _exctl() if is_found else f"{_exctl()} --endpoints {endpoints}"
    if paper:
        return f"try:\n  {to} book {paper.symbols[0]}\n"
    if has_auth(data):
        return f"try:\n  {to} --token-file {token_path(data)} user list\n"
    return (
        "try:\n"
        f"  {to} status\n"
        f"  {to} order submit --member alice --cl-ord-id a1 ABC buy 10 100.00\n"
        f"  {to} book ABC\n"
    )


# The node goes on serving: it is the setup that failed, and the operator can do it by hand.
def tell_failure(task: asyncio.Task[None]) -> None:
    """Log why the setup or the demo market ended, if it failed."""
    from exchange.client import AuthenticationError

    log, error = logging.getLogger("lockstep.up"), None if task.cancelled() else task.exception()
    if isinstance(error, AuthenticationError):
        log.error(
            'the nodes ask for credentials, and `exchange up` needs auth.mode = "open". '
            "Run them with `exchange serve` and `exchange service run`, or pass --auth"
        )
    elif error is not None:
        log.error("setup or demo failed", exc_info=error)


# By name where the shell would find this very program.
def _exctl() -> str:
    beside = Path(sys.argv[0]).with_name("exctl")
    found = shutil.which("exctl")
    if not beside.is_file() or (found is not None and Path(found).samefile(beside)):
        return "exctl"
    return os.path.relpath(beside)
