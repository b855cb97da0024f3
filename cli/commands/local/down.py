"""`exchange down`: stops the exchange that `exchange up` started."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from cli.framework import exit_codes
from cli.framework.params import Seconds
from cli.local.local_exchange import DEFAULT_DATA, forget_endpoint, running, stop
from storage.presence import is_dir

WAIT_S = 60.0
DEMO_DATA = Path("var/demo")


@click.command("down")
@click.option(
    "--data",
    type=click.Path(file_okay=False, path_type=Path),
    default=DEFAULT_DATA,
    show_default=True,
    help="Data directory of the exchange.",
)
@click.option("--wait", type=Seconds(0), default=WAIT_S, help="Seconds to wait.")
def down_command(data: Path, wait: float) -> None:
    """Stop the exchange running on a data directory and wait for it to exit.

    Accepted requests are answered first, and the data is kept. Only processes that hold the
    directory's locks are signalled. Exits with 0 if nothing was running, and 1 on timeout.

    \b
    Example:
      exchange down --data ./var/data
    """
    exchange = running(data)
    if exchange is None and _stop_orphans(data, wait):
        forget_endpoint(data)
        return
    if exchange is None:
        if is_dir(data):
            forget_endpoint(data)  # A killed exchange leaves its endpoint file behind.
        click.echo(f"no exchange runs on {data}")
        if data == DEFAULT_DATA and running(DEMO_DATA):
            click.echo(f"to stop `make demo`: exchange down --data {DEMO_DATA}", err=True)
        return
    try:
        ended = stop(data, exchange, wait)
    except PermissionError:
        click.echo(f"exchange: pid {exchange.pid} on {data} is another user's", err=True)
        sys.exit(exit_codes.REFUSED)
    if not ended:
        click.echo(
            f"exchange: pid {exchange.pid} was asked to stop and has not ended after {wait:g} s; "
            "wait longer (--wait), or kill it: nothing acknowledged is lost",
            err=True,
        )
        sys.exit(exit_codes.REFUSED)
    forget_endpoint(data)
    click.echo(f"stopped the exchange on {data} (pid {exchange.pid}); the data stays")


def _stop_orphans(data: Path, wait: float) -> bool:
    """Stop the nodes and shards whose supervisor was killed. Returns whether there were any."""
    from cli.local.cluster_files import is_cluster, read_nodes
    from cli.local.shard_files import is_sharded, local_shards
    from cli.local.up.supervisor import stop_orphans

    shards = local_shards(data) if is_sharded(data) else []
    clusters = [path for path in (data, *(shard.data for shard in shards)) if is_cluster(path)]
    nodes = [*shards, *(node for path in clusters for node in read_nodes(path))]
    alive = [node for node in nodes if running(node.data) is not None]
    if not alive:
        return False
    still_running = stop_orphans(alive, wait)
    if still_running:
        click.echo(f"exchange: {', '.join(still_running)} has not ended after {wait:g} s", err=True)
        sys.exit(exit_codes.REFUSED)
    click.echo(f"stopped {', '.join(node.name for node in alive)} on {data}; the data stays")
    return True
