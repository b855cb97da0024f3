"""`exchange up`: an exchange on this machine, ready to trade."""

from __future__ import annotations

import sys
from functools import partial
from pathlib import Path

import click

from cli.framework import exit_codes
from cli.framework.params import Whole
from cli.local.local_exchange import DEFAULT_DATA, DEFAULT_PORT, running
from cli.local.service_process import services_notice
from storage.marker import MARKER_FILE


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
    help="First API port on 127.0.0.1; peers use PORT+100 and up. 0 picks free ports.",
)
@click.option("--single", is_flag=True, help="One node instead of a cluster of four.")
@click.option("--detach", is_flag=True, help="Run in the background; return when ready.")
@click.option("--demo", is_flag=True, help="Run simulated traders.")
@click.option("--seed", type=int, default=1, show_default=True, help="Seed of --demo.")
@click.option("--no-demo-setup", is_flag=True, help="Leave a new exchange empty.")
@click.option("--no-services", is_flag=True, help="Start only the nodes.")
@click.option("--detached-log", type=click.Path(path_type=Path), hidden=True)
def up_command(
    data: Path,
    port: int,
    single: bool,
    detach: bool,
    demo: bool,
    seed: int,
    no_demo_setup: bool,
    no_services: bool,
    detached_log: Path | None,
) -> None:
    """Start the exchange on this machine: primary, hot standby, arbiter and dr node.

    Each runs as a process with its files in DATA/nodes. A node killed by a signal restarts after
    2 s; one that exits by itself stays down, and its node.log says why.
    With --single it is one node in one process. The default services (`exchange service list`) run
    in one more process. They read DATA/services.toml, and list endpoints in DATA/services.json.

    A new exchange gets a few instruments (ABC, XYZ, BTC-USD) and members (alice, bob, mm1, mm2),
    with trading open. It serves until Ctrl-C. If an exchange already runs on the data directory,
    this prints its endpoint, restarts its stopped nodes and exits with 0.

    \b
    Examples:
      exchange up
      exchange up --detach --port 0 --data /tmp/exchange
      exchange up --demo
    """
    already = running(data)
    if already is not None:
        where = already.endpoint or "not serving yet"
        click.echo(f"already running: {where} (pid {already.pid}, data {data})")
        click.echo(services_notice(data), nl=False)
        sys.exit(_start_stopped(data) if already.endpoint else exit_codes.OK)
    if demo and no_demo_setup:
        raise click.UsageError("--demo trades the demo instruments; leave --no-demo-setup out")
    from cli.local.detached import detach as run_detached

    _refuse_the_other_form(data, single=single)
    if detach:
        options = ["--single"] if single else []
        options += ["--port", str(port)]
        options += ["--demo", "--seed", str(seed)] if demo else []
        options += ["--no-demo-setup"] if no_demo_setup else []
        options += ["--no-services"] if no_services else []
        code = run_detached(data, options, is_new=not _is_made(data))
        click.echo(services_notice(data), nl=False)
        if code == exit_codes.OK and not single:
            from cli.local.up_cluster import tell_pause, tell_stopped

            tell_stopped(data)
            started = running(data)
            if started is not None:
                tell_pause(started.endpoint)
        sys.exit(code)
    from cli.local.up_cluster import run_cluster
    from cli.local.up_single import run_single

    run = partial(run_single if single else run_cluster, with_services=not no_services)
    demo_seed = seed if demo else None
    sys.exit(run(data, port, demo_seed=demo_seed, bare=no_demo_setup, log=detached_log))


def _start_stopped(data: Path) -> int:
    from cli.local.cluster_files import is_cluster

    if not is_cluster(data):
        return exit_codes.OK
    from cli.local.up_cluster import start_stopped

    return start_stopped(data)


def _is_made(data: Path) -> bool:
    from cli.local.cluster_files import is_cluster

    return (data / MARKER_FILE).exists() or is_cluster(data)


def _refuse_the_other_form(data: Path, *, single: bool) -> None:
    from cli.local.cluster_files import is_cluster

    if single and is_cluster(data):
        told = "holds a cluster; start it without --single"
    elif not single and (data / MARKER_FILE).exists():
        told = "holds a single node; start it with --single"
    else:
        return
    click.echo(f"exchange: {data} {told}, or name another directory with --data", err=True)
    sys.exit(exit_codes.REFUSED)
