"""`exchange up`: check the options, then start a single node, a cluster or shards locally."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, NoReturn

import click
from click.core import ParameterSource

from cli.framework import exit_codes
from cli.framework.params import EDITION, NUMBER, Whole
from cli.local.local_auth import has_auth, local_token, token_source, turn_on_auth
from cli.local.local_edition import settle_edition
from cli.local.local_exchange import DEFAULT_DATA, DEFAULT_PORT, RunningExchange, running
from cli.local.own_clients import TOKEN
from cli.local.paper_venue import PaperVenue
from cli.local.ports import FREE_PORTS_FILE
from cli.local.up.service_process import retry_services, services_notice
from cli.local.up.start_notices import (
    describe_single_demo,
    warn_of_other_context,
    warn_without_native_engine,
)
from exchange.model.store.shard_transfer import SHARDS_MAX
from storage.marker import MARKER_FILE
from storage.presence import exists

SOURCE = click.Path(exists=True, resolve_path=True, path_type=Path)


@click.command("up")
@click.option(
    "--data",
    type=click.Path(file_okay=False, path_type=Path),
    default=DEFAULT_DATA,
    show_default=True,
    help="Data directory; created if missing.",
)
@click.option(
    "--port",
    type=Whole(0, 65535),
    default=DEFAULT_PORT,
    show_default=True,
    help="First API port on 127.0.0.1; peers use PORT+100 and up, and OUCH PORT+200 and up. 0 "
    "picks free ports, for the services too.",
)
@click.option("--single", is_flag=True, help="One node instead of a cluster of four.")
@click.option(
    "--shards",
    type=Whole(1, SHARDS_MAX),
    help="Split the symbols over this many clusters, 10 ports apart. A restart keeps the number.",
)
@click.option(
    "--edition",
    type=EDITION,
    help="Defaults of a venue that names no edition yet; 0.6 is recommended, and a new demo's.",
)
@click.option(
    "--newest-edition",
    is_flag=True,
    help="Give a new data directory the newest edition, unless --edition names one.",
)
@click.option(
    "--auth",
    is_flag=True,
    help="Require credentials from now on, and invite an admin. A new --demo takes sign-ups.",
)
@click.option("--detach", is_flag=True, help="Run in the background; return when ready.")
@click.option("--demo", is_flag=True, help="Run simulated traders.")
@click.option("--seed", type=int, default=1, show_default=True, help="Seed of --demo.")
@click.option("--replay", type=SOURCE, multiple=True, help="Fill the books from recorded data.")
@click.option("--follow", type=SOURCE, help="Fill the books from this services.toml's feeds.")
@click.option("--symbol", multiple=True, help="Replay or follow only this one; repeatable.")
@click.option("--speed", type=click.FloatRange(0.001, 1e6), help="Replay speed; default 1.")
@click.option("--tick", type=NUMBER, help="Price step of the instruments of a paper venue.")
@click.option("--lot", type=NUMBER, help="Quantity step of a paper venue.")
@click.option(
    "--binance-profile/--no-binance-profile",
    default=None,
    help="Give a paper venue Binance's rules and fees; the default for crypto from edition 0.5.",
)
@click.option(
    "--exchange-info",
    type=SOURCE,
    multiple=True,
    help="Take that profile's filters and limits from a saved exchangeInfo; repeatable.",
)
@click.option("--without", multiple=True, help="Turn off this rule of that profile; repeatable.")
@click.option("--no-demo-setup", is_flag=True, help="Leave a new exchange empty.")
@click.option("--no-services", is_flag=True, help="Start only the nodes.")
@click.option("--detached-log", type=click.Path(path_type=Path), hidden=True)
def up_command(
    data: Path,
    port: int,
    single: bool,
    shards: int | None,
    edition: str | None,
    newest_edition: bool,
    auth: bool,
    detach: bool,
    demo: bool,
    seed: int,
    no_demo_setup: bool,
    no_services: bool,
    detached_log: Path | None,
    **paper_options: Any,
) -> None:
    """Start the exchange on this machine: primary, hot standby, arbiter and dr node.

    Each runs as a process with its files in DATA/nodes. A node that crashes or gets SIGKILL
    restarts after 2 s; one that exits, as on SIGTERM, stays down, and its node.log says why.
    With --single it is one node in one process. The default services (`exchange service list`) run
    in a few more, by role. They read DATA/services.toml, and list endpoints in DATA/services.json.

    A new exchange gets a few instruments (ABC, XYZ, BTC-USD) and members (alice, bob, mm1, mm2),
    with trading open. It serves until Ctrl-C. If an exchange already runs on the data directory,
    this prints its endpoint, restarts its stopped nodes and exits with 0.

    If a service cannot start, the market runs without it, and the error goes to stderr. From
    edition 0.5, --detach and a repeated `exchange up` then exit with 5.

    \b
    Examples:
      exchange up --edition 0.6
      exchange up --detach --port 0 --data /tmp/exchange
      exchange up --demo
      exchange up --auth --demo
      exchange up --shards 2 --single
    """
    running_exchange = running(data)
    if running_exchange is not None:
        sys.exit(_report_running(data, running_exchange, edition, auth=auth))
    if demo and no_demo_setup:
        raise click.UsageError("--demo trades the demo instruments; leave --no-demo-setup out")
    port = _port_of(data, port)
    shards = _shard_count(data, shards, single=single)
    if not shards:
        _refuse_the_other_form(data, single=single)
        _refuse_lost_shard(data)
    is_new = not _holds_exchange(data)
    if is_new and (newest_edition or demo):
        from exchange.model.venue.editions import NEWEST_EDITION

        edition = edition or NEWEST_EDITION
    paper = PaperVenue(**paper_options)
    if paper:
        paper.check(data, is_new=is_new, is_plain=not (demo or shards))
    if auth and not has_auth(data):
        _refuse_open_survivors(data)
    if demo and single and not shards:
        describe_single_demo()
    else:
        warn_without_native_engine()
    warn_of_other_context(port)
    options = _UpOptions(
        data=data,
        port=port,
        single=single,
        shards=shards,
        edition=edition,
        auth=auth,
        demo_seed=seed if demo else None,
        no_demo_setup=no_demo_setup,
        no_services=no_services,
        paper=paper,
        is_new=is_new,
    )
    if detach:
        sys.exit(_start_in_background(options))
    sys.exit(_run_in_this_process(options, detached_log))


@dataclass(frozen=True, kw_only=True)
class _UpOptions:
    """The checked options of `exchange up`. `shards` is 0 for a venue without shards."""

    data: Path
    port: int
    single: bool
    shards: int
    edition: str | None
    auth: bool
    demo_seed: int | None
    no_demo_setup: bool
    no_services: bool
    paper: PaperVenue
    is_new: bool

    def arguments(self) -> list[str]:
        """The command line for the process in the background, without --data."""
        arguments = ["--single"] if self.single else []
        arguments += ["--port", str(self.port)]
        if self.shards:
            arguments += ["--shards", str(self.shards)]
        if self.demo_seed is not None:
            arguments += ["--demo", "--seed", str(self.demo_seed)]
        if self.edition:
            arguments += ["--edition", self.edition]
        if self.no_demo_setup:
            arguments += ["--no-demo-setup"]
        if self.auth:
            arguments += ["--auth"]
        if self.no_services:
            arguments += ["--no-services"]
        return arguments + self.paper.arguments()


def _start_in_background(options: _UpOptions) -> int:
    from cli.local.up.detached import detach
    from cli.local.up.service_errors import service_errors

    exit_status = detach(options.data, options.arguments(), is_new=options.is_new)
    if exit_status != exit_codes.OK:
        return exit_status
    _report_started(options.data, options.shards, single=options.single)
    return _report_errors(options.data, service_errors(options.data))


def _run_in_this_process(options: _UpOptions, log: Path | None) -> int:
    from cli.local.shard_files import venue_of
    from cli.local.up.cluster import run_cluster
    from cli.local.up.shards import run_shards
    from cli.local.up.single_node import run_single

    data = options.data
    if token_source(data) or (options.auth and not has_auth(data)):
        turn_on_auth(data, options.port, single=options.single, shards=options.shards)
    TOKEN.set(local_token(data))
    if options.demo_seed is not None and options.is_new:
        from cli.local.demo.past_days import backdate

        click.echo("demo: starting the nodes", err=True)
        backdate()
    if options.shards:
        run = partial(run_shards, count=options.shards, single=options.single)
    elif options.single:
        run = partial(run_single, paper=options.paper)
    else:
        run = partial(run_cluster, paper=options.paper)
    # A shard starts empty. Its venue sets it up, because that needs the home shard.
    is_shard = venue_of(data) is not None
    return run(
        data,
        options.port,
        demo_seed=options.demo_seed,
        bare=options.no_demo_setup or bool(options.paper) or is_shard,
        log=log,
        with_services=not options.no_services,
        edition=options.edition,
    )


def _port_of(data: Path, port: int) -> int:
    """A venue that was created with --port 0 keeps free ports, unless --port is given."""
    is_default = click.get_current_context().get_parameter_source("port") is ParameterSource.DEFAULT
    return 0 if is_default and exists(data / FREE_PORTS_FILE) else port


def _report_running(
    data: Path, exchange: RunningExchange, edition: str | None, *, auth: bool
) -> int:
    """Describe the exchange that already runs, and start its stopped nodes and services."""
    from cli.local.up.service_errors import service_errors

    if auth and not has_auth(data):
        raise click.ClickException(f"{data} runs without authentication; `exchange down` it first")
    endpoint = exchange.endpoint or "not serving yet"
    click.echo(f"already running: {endpoint} (pid {exchange.pid}, data {data})")
    if not exchange.endpoint:
        return exit_codes.OK
    exit_status = _start_stopped(data)
    errors = service_errors(data, retry_services)
    click.echo(services_notice(data, is_starting=False), nl=False)
    if edition:
        notice = asyncio.run(
            settle_edition(exchange.endpoint, edition, local_token(data), is_starting=False)
        )
        click.echo(notice)
    services_status = _report_errors(data, errors)
    return exit_status or services_status


def _report_errors(data: Path, errors: list[str]) -> int:
    """Print why services could not start, if any. Returns the exit status."""
    from cli.local.up.service_errors import exit_code_without_services, print_errors

    if not errors:
        return exit_codes.OK
    print_errors(errors)
    return asyncio.run(exit_code_without_services(data))


def _report_started(data: Path, shards: int, *, single: bool) -> None:
    """Repeat the notices and warnings that a detached start has written to its log."""
    click.echo(services_notice(data), nl=False)
    if shards:
        from cli.local.up.shards import warn_of_stopped_shards

        warn_of_stopped_shards(data)
    elif not single:
        from cli.local.up.cluster import warn_of_pause, warn_of_stopped_nodes

        warn_of_stopped_nodes(data)
        cluster = running(data)
        if cluster is not None:
            warn_of_pause(cluster.endpoint, local_token(data))


def _refuse_open_survivors(data: Path) -> None:
    """Nodes that outlived their supervisor would be adopted, and stay without authentication."""
    patterns = "shards/*/", "nodes/*/data", "shards/*/nodes/*/data"
    if any(running(directory) for pattern in patterns for directory in data.glob(pattern)):
        raise click.ClickException(
            f"nodes of {data} still run without authentication; `exchange down` it first"
        )


def _start_stopped(data: Path) -> int:
    from cli.local.cluster_files import is_cluster
    from cli.local.shard_files import is_sharded

    if is_sharded(data):
        from cli.local.up.shards import start_stopped_shards

        return start_stopped_shards(data)
    if not is_cluster(data):
        return exit_codes.OK
    from cli.local.up.cluster import start_stopped

    return start_stopped(data)


def _refuse_lost_shard(data: Path) -> None:
    from cli.local.shard_files import served_mark

    if not _holds_exchange(data) and exists(served_mark(data.resolve())):
        _exit_refused(
            f"the data of shard {data.name} is gone from {data}. Put it back, or run "
            f"`exctl backup restore BACKUP --data {data} --halted`"
        )


def _holds_exchange(data: Path) -> bool:
    from cli.local.cluster_files import is_cluster
    from cli.local.shard_files import is_sharded

    return exists(data / MARKER_FILE) or is_cluster(data) or is_sharded(data)


def _shard_count(data: Path, requested: int | None, *, single: bool) -> int:
    """How many shards to run; 0 for a venue without any."""
    from cli.local.shard_files import is_sharded, read_layout
    from exchange.errors import OperatorFault

    try:
        layout = read_layout(data) if is_sharded(data) else None
    except OperatorFault as fault:
        _exit_refused(f"{data} cannot be started: {fault}")
    existing = len(layout.shards) if layout else 1
    count = requested or existing
    if layout is None and count > 1 and _holds_exchange(data):
        _exit_refused(
            f"{data} holds an exchange without shards; "
            "see `exctl shard add`, or use a new directory"
        )
    if count < existing:
        _exit_refused(
            f"{data} holds {existing} shards, and none can be removed; start it without --shards"
        )
    if layout and single and not layout.single:
        _exit_refused(f"{data} holds shards that are clusters; start it without --single")
    return count if count > 1 else 0


def _refuse_the_other_form(data: Path, *, single: bool) -> None:
    from cli.local.cluster_files import is_cluster

    if single and is_cluster(data):
        problem = "holds a cluster; start it without --single"
    elif not single and exists(data / MARKER_FILE):
        problem = "holds a single node; start it with --single"
    else:
        return
    _exit_refused(f"{data} {problem}, or name another directory with --data")


def _exit_refused(problem: str) -> NoReturn:
    click.echo(f"exchange: {problem}", err=True)
    sys.exit(exit_codes.REFUSED)
