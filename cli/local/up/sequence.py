"""The start-up steps that a single node, a cluster and shards share once their nodes answer."""

from __future__ import annotations

import asyncio
import logging
import os
import shutil
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import click

from cli.framework.logs import start_logging
from cli.local.demo.service_settings import RETAIL
from cli.local.local_auth import has_auth, invite_first_admin, local_token, token_path
from cli.local.local_edition import edition_of_demo, not_settled, settle_edition
from cli.local.local_exchange import DEFAULT_DATA, read_endpoint, write_endpoint
from cli.local.own_clients import own_client
from cli.local.paper_venue import PaperVenue
from cli.local.up.detached import environment
from cli.local.up.service_errors import print_errors, service_errors
from cli.local.up.service_process import ServiceProcess, services_notice
from storage.presence import is_file


@dataclass(frozen=True, kw_only=True)
class SetupOptions:
    """The options of `exchange up` that say how to set up the market and who trades on it.

    Attributes:
        data: the venue's data directory.
        demo_seed: the seed of the demo's simulated traders; None runs no demo.
        bare: leave a new exchange without members and instruments.
        edition: the edition to give a venue that names none.
        paper: fills the books from recorded or live data.
    """

    data: Path
    demo_seed: int | None
    bare: bool
    edition: str | None
    paper: PaperVenue | None = None

    @property
    def is_demo(self) -> bool:
        return self.demo_seed is not None


@dataclass(frozen=True)
class NodeGroup:
    """The nodes that share one log (a single node, a cluster or a shard), and their services."""

    endpoints: str
    services: ServiceProcess
    is_running: bool = True


@dataclass(frozen=True, kw_only=True)
class ReadyNodes:
    """The started nodes of a venue, as the shared start-up steps need to know them.

    Attributes:
        groups: one for each shard, the home shard first; a venue without shards has one.
        setup_timeout_s: the timeout of each call that sets up the market.
        print_nodes: prints where the nodes serve.
        print_warnings: warns of nodes that are stopped or take no orders.
        takes_commands: whether every group does. If not, the starter market, the first admin and
            the traders are left out.
        edition_obstacle: why the edition cannot be read or set; "" if it can.
        notices: more lines to print at this start.
        endpoint_fields: more fields for `endpoint.json`.
    """

    groups: Sequence[NodeGroup]
    setup_timeout_s: float
    print_nodes: Callable[[], None]
    print_warnings: Callable[[], None] = lambda: None
    takes_commands: bool = True
    edition_obstacle: str = ""
    notices: Sequence[str] = ()
    endpoint_fields: Mapping[str, object] = field(default_factory=dict)

    @property
    def home(self) -> NodeGroup:
        return self.groups[0]

    @property
    def endpoints(self) -> str:
        """The API endpoints of all nodes, separated by commas."""
        return ",".join(group.endpoints for group in self.groups)


async def open_venue(options: SetupOptions, nodes: ReadyNodes) -> None:
    """Set up the market, start the services, and announce that the venue is ready."""
    edition_notice = await _set_up_market(options, nodes)
    await _start_services(nodes)
    await _announce(options, nodes, edition_notice)


async def run_traders(options: SetupOptions, nodes: ReadyNodes) -> None:
    """Run the paper venue or the demo until cancelled; return at once if there is neither."""
    if not nodes.takes_commands:
        return
    if options.paper:
        await options.paper.run(nodes.endpoints)
    else:
        await run_demo(nodes.endpoints, options.data, options.demo_seed, click.echo)


async def _set_up_market(options: SetupOptions, nodes: ReadyNodes) -> str:
    """Add the members and instruments, then set the edition. Returns the line about the edition."""
    token = local_token(options.data)
    edition = options.edition
    if nodes.takes_commands:
        if options.is_demo:
            edition = await edition_of_demo(nodes.endpoints, edition)
        await give_demo(
            nodes.endpoints,
            bare=options.bare,
            full=options.is_demo,
            timeout_s=nodes.setup_timeout_s,
            token=token,
        )
    if options.paper:
        await options.paper.set_up(options.data, nodes.endpoints, edition)
    if nodes.edition_obstacle:
        return not_settled(edition, nodes.edition_obstacle)
    return await settle_edition(nodes.home.endpoints, edition, token)


async def _start_services(nodes: ReadyNodes) -> None:
    """The services of a stopped shard start too, but nothing waits for them."""
    starts = [
        group.services.start(group.endpoints, wait=group.is_running) for group in nodes.groups
    ]
    await asyncio.gather(*starts)


async def _announce(options: SetupOptions, nodes: ReadyNodes, edition_notice: str) -> None:
    data = options.data
    home = nodes.home
    if nodes.takes_commands and not home.services.is_enabled:
        home.services.announce([await _ouch_notice(nodes)], once=True)
    home.services.announce([edition_notice, *nodes.notices], once=True)
    if nodes.takes_commands:
        home.services.announce(await invite_first_admin(data, home.endpoints))
    # `up --detach` prints the notices as soon as the endpoint file exists, so they come first.
    write_endpoint(data, nodes.endpoints, **nodes.endpoint_fields)
    nodes.print_nodes()
    click.echo(
        f"{services_notice(data)}{try_this(nodes.endpoints, data, options.paper)}"
        f"Ctrl-C or `exchange down --data {data}` stops it; the data stays"
    )
    nodes.print_warnings()
    print_errors(service_errors(data))


async def _ouch_notice(nodes: ReadyNodes) -> str:
    """The primary's OUCH address, which the services print among their own if they run."""
    from exchange.client import ClientError
    from exchange.rpc.catalogue import request_for

    request = request_for("Heartbeat", instance="up")  # without services it registers nothing
    endpoints = nodes.home.endpoints
    async with own_client(endpoints, timeout=nodes.setup_timeout_s, routed=False) as client:
        try:
            answer = await client.call(request)
        except ClientError as error:
            return f"ouch: the address is not known: {error.message}"
    return f"ouch: {answer.ouch_endpoint or 'off'}"


def is_announced(data: Path) -> bool:
    """Whether this process has written the endpoint file, which marks the end of a start."""
    announced = read_endpoint(data)
    return announced is not None and announced.pid == os.getpid()


def default_services(options: SetupOptions, *, enabled: bool, free_ports: bool) -> ServiceProcess:
    """The service process of a venue without shards, not yet started."""
    return ServiceProcess(
        options.data,
        environment(),
        enabled=enabled,
        demo=options.is_demo,
        config=options.paper.follow if options.paper else None,
        free_ports=free_ports,
    )


def set_up_logging(log: Path | None) -> None:
    """Log only warnings to a terminal, and from INFO up to the file of a detached start."""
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
    """Give a new exchange the starter members and instruments, unless `bare`.

    With `full`, also add the instruments, funds and past trading days of `--demo`.
    """
    from cli.local.demo.listings_and_funds import furnish
    from cli.local.demo.past_days import end_backdating, trade_the_past
    from cli.local.demo.starter_market import set_up
    from exchange.rpc.catalogue import request_for

    if bare:
        return
    async with own_client(endpoints, timeout=timeout_s) as client:
        if token and not full:
            first_page = await client.call(request_for("ListUsers", page_size=1))
            if first_page.users:
                # The venue was started empty. Members without limits have no place on it.
                return
        added = await set_up(client)
        if full:
            try:
                instruments = await furnish(client)
                if token and instruments:
                    members = {member.name for member in await client.list_members()}
                    if RETAIL not in members:
                        await client.create_member(RETAIL)
                await trade_the_past(endpoints, instruments)
            finally:
                end_backdating()
    if added:
        click.echo(f"new exchange: added {', '.join(added)}; trading is open")


async def run_demo(
    endpoints: str, data: Path, seed: int | None, tell: Callable[[str], None]
) -> None:
    """Run the demo's simulated traders until cancelled; without a seed, return at once."""
    from cli.local.demo.simulation import simulate

    if seed is not None:
        await simulate(endpoints, data, seed, tell)


def try_this(endpoints: str, data: Path, paper: PaperVenue | None = None) -> str:
    """The `exctl` commands that are suggested after a start, ready to paste into this shell."""
    exctl = _exctl_program()
    if data.resolve() != DEFAULT_DATA.resolve():
        exctl += f" --endpoints {endpoints}"
    if paper:
        return f"try:\n  {exctl} book {paper.symbols[0]}\n"
    if has_auth(data):
        return f"try:\n  {exctl} --token-file {token_path(data)} user list\n"
    return (
        "try:\n"
        f"  {exctl} status\n"
        f"  {exctl} order submit --member alice --cl-ord-id a1 ABC buy 10 100.00\n"
        f"  {exctl} book ABC\n"
    )


def _exctl_program() -> str:
    """The path of the `exctl` beside this program, or only its name if the shell finds that one."""
    sibling = Path(sys.argv[0]).with_name("exctl")
    on_path = shutil.which("exctl")
    if not is_file(sibling):
        return "exctl"
    if on_path is not None and Path(on_path).samefile(sibling):
        return "exctl"
    return os.path.relpath(sibling)


def log_failure(task: asyncio.Task[None]) -> None:
    """Log the error of a finished start-up or trading task, if it failed."""
    from exchange.client import AuthenticationError

    log = logging.getLogger("lockstep.up")
    error = None if task.cancelled() else task.exception()
    if isinstance(error, AuthenticationError):
        log.error(
            'the nodes ask for credentials, and `exchange up` needs auth.mode = "open". '
            "Run them with `exchange serve` and `exchange service run`, or pass --auth"
        )
    elif error is not None:
        log.error("setup or demo failed", exc_info=error)
