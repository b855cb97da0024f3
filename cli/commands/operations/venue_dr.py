"""`exctl venue promote` and `failback`."""

from __future__ import annotations

import subprocess
import sys
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.commands.operations.backup import EXISTING, REVOKE
from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import App, Verb, reason_option, with_app, yes_option
from cli.inspection.offline import file_errors
from cli.local.local_exchange import running, stop
from exchange.model.versions.rules_version import RULES_10
from storage.presence import is_dir

if TYPE_CHECKING:
    from cli.recovery.failback import FailbackChange

RESUME = (
    "the market is halted until an operator resumes it: check `exctl status` and, with shards, "
    "`exctl shard settle`; then run `exctl resume --market --reason TEXT`. Withdrawals that a "
    "restore or promotion paused are resumed separately; the alarm of `funding` says how"
)
REASON = "failing back"
STOP_S, WHOLE_S, POLL_S = 60.0, 3600.0, 0.25


def warn_unforked(shard: str, rules_version: int) -> None:
    """Say so if a market is too old to start a new history."""
    if rules_version < RULES_10:
        warn(
            f"{f'shard {shard}' if shard else 'the market'} runs rules version {rules_version} and "
            "CANNOT FORK its history: sequence numbers and ids of the lost tail are issued again, "
            "services may not notice, and transfers between shards are not repaired. Reconcile by "
            "hand, and run `exctl cluster upgrade` for the next time"
        )


@click.command("promote", cls=Verb)
@reason_option
@yes_option
@with_app
def promote(app: App, reason: str, yes: bool) -> None:
    """Promote the DR node of every shard that has no primary. Those shards come up halted.

    Orders that did not reach a DR node are lost; the maximum loss is shown first. Make sure that
    the old nodes are off: one that is only cut off keeps trading. Repeating it is harmless.

    \b
    Example:
      exctl venue promote --reason "data centre lost"
    """
    from cli.recovery import promotion
    from exchange.client.cluster_view import TWO_MARKETS

    found = app.drive(lambda: promotion.candidates(app.connection))
    if not found:
        warn("PRIMARY_IS_ALIVE: every shard has a primary; nothing was promoted")
        sys.exit(exit_codes.REFUSED)
    if silent := [endpoint for one in found for endpoint in one.silent]:
        warn(f"no answer from {', '.join(silent)}: if they run and are only cut off, {TWO_MARKETS}")
    for one in found:
        warn_unforked(one.shard, one.rules_version)
    losses = (f"{x.shard} {x.status.node} loses {x.status.loss_bound}".strip() for x in found)
    confirm("; ".join(losses), "promote", yes=yes)
    rows = []
    for one in found:
        done = app.drive(lambda one=one: promotion.promote(app.connection, one, reason))  # type: ignore[misc]
        row = {"shard": one.shard, "node": one.status.node, "log_index": done.log_index}
        rows.append({**row, "generation": done.register.generation})
    app.output.items("promoted", rows)
    warn("a promoted node has the only copy of its log until `exctl venue failback`")
    warn(REVOKE)
    warn(RESUME)


@click.command("failback", cls=Verb)
@click.option(
    "--data",
    type=EXISTING,
    required=True,
    help="A local venue, or the folder on this host that has the nodes' node.toml files.",
)
@click.option("--promoted", metavar="NODE", help="The promoted node, if it cannot be asked.")
@click.option("--generation", type=click.IntRange(2), help="Its generation, with --promoted.")
@yes_option
@with_app
def failback(app: App, data: Path, promoted: str | None, generation: int | None, yes: bool) -> None:
    """Rebuild every promoted cluster: its DR node becomes a voter, and an old data node the DR.

    It halts the market, stops the nodes, sets the old directories aside and rewrites node.toml. A
    local venue is then started and handed back to its first node. On several hosts, run it on each,
    the promoted one last, and start the nodes. The market stays halted until an operator resumes.

    \b
    Examples:
      exctl venue failback --data ./var/data
      exctl --context prod venue failback --data /var/lib/lockstep
    """
    from cli.inspection.cluster_view import ask_shards
    from cli.local.cluster_files import is_cluster
    from cli.local.shard_files import is_sharded, venue_of
    from cli.recovery.failback import PromotedNode, changes_of, members_in, promoted_in

    if bool(promoted) != bool(generation):
        raise click.UsageError("--promoted and --generation go together")
    if venue := venue_of(data):
        raise click.UsageError(f"{data} is one shard; name the whole venue: --data {venue}")
    is_local = is_cluster(data) or is_sharded(data)
    with file_errors():
        members = members_in(data)
        if promoted and generation:
            if len({one.cluster_id for one in members}) > 1:
                raise click.UsageError(f"{data} has several clusters; name one node's folder")
            leaders = {members[0].cluster_id: PromotedNode(promoted, generation)}
        else:
            endpoints = ",".join({x.api: 0 for one in members for x in one.cluster.nodes})
            app.connection = replace(app.connection, endpoints=endpoints)
            views = {} if is_local else app.drive(lambda: ask_shards(app.connection))
            leaders = promoted_in(members, views.values())
        changes = changes_of(members, leaders)
        if not changes:
            warn(
                f"no node in {data} is of a cluster that waits to fail back. If its promoted node "
                "does not answer, name it with --promoted and --generation"
            )
            sys.exit(exit_codes.REFUSED)
        names = ", ".join(str(one.member.config.parent) for one in changes)
        confirm(f"this halts the market and stops and changes {names}", "failback", yes=yes)
        (_on_local_venue if is_local else _on_host)(app, data, changes)
    warn(RESUME)


def _on_host(app: App, _data: Path, changes: list[FailbackChange]) -> None:
    for one in changes:
        if one.member.name == one.promoted.name and running(one.member.data):
            _halt(app, one)
    _change(app, changes)
    warn(
        "once every host is done, start all nodes and run `exctl cluster wait`, then "
        f"`exctl cluster transfer {changes[0].primary} --reason TEXT`"
    )


def _on_local_venue(app: App, data: Path, changes: list[FailbackChange]) -> None:
    from cli.local.up.detached import environment
    from cli.local.up.service_process import DATA_DIR

    clusters = {one.member.cluster_id: one for one in changes}.values()
    halted = [one for one in clusters if running(one.member.data)]
    for one in halted:
        _halt(app, one)

    def exchange(*arguments: str) -> None:
        command = [sys.executable, "-P", "-m", "cli.exchange", *arguments, "--data", str(data)]
        done = subprocess.run(
            command, env=environment(), capture_output=True, text=True, check=False
        )
        if done.returncode:
            raise OSError(f"exchange {arguments[0]} --data {data} failed: {done.stderr.strip()}")

    exchange("down")
    _change(app, changes)
    services = [] if is_dir(data / DATA_DIR) else ["--no-services"]
    exchange("up", "--detach", "--no-demo-setup", *services)
    for one in clusters:
        if one not in halted:
            _halt(app, one)
        _hand_over(app, one)


def _endpoints(change: FailbackChange) -> str:
    return ",".join(node.api for node in change.member.cluster.nodes)


def _halt(app: App, change: FailbackChange) -> None:
    """A market-wide halt of the whole venue: the mirror spreads it to the other shards."""
    from exchange.client import RefusedError
    from exchange.model.store.shards import ALREADY_SO

    async def halt() -> None:
        async with app.connection.client(endpoint=_endpoints(change), routed=False) as client:
            try:
                await client.halt(REASON)
            except RefusedError as error:
                if error.reason not in ALREADY_SO:
                    raise

    app.drive(halt)


def _change(app: App, changes: list[FailbackChange]) -> None:
    for one in changes:
        if (node := running(one.member.data)) and not stop(one.member.data, node, STOP_S):
            raise OSError(f"{one.member.name} (pid {node.pid}) does not stop; no file was changed")
    rows = [
        {
            "node": str(one.member.config.parent),
            "kind": one.kinds.get(one.member.name, one.member.cluster.kind),
            "promoted": one.promoted.name,
            "generation": one.promoted.generation,
            "set_aside": str(one.apply() or ""),
        }
        for one in changes
    ]
    app.output.items("nodes", rows)


def _hand_over(app: App, change: FailbackChange) -> None:
    from cli.inspection.cluster_view import ask_all

    connection = replace(app.connection, endpoints=_endpoints(change))
    deadline, told = time.monotonic() + WHOLE_S, list[str]()
    while lacking := (view := app.drive(lambda: ask_all(connection))).lacking:
        if time.monotonic() > deadline:
            raise OSError(f"{'; '.join(lacking)}; later run `exctl cluster transfer`")
        if lacking != told:
            warn(f"not yet: {'; '.join(told := lacking)}")
        time.sleep(POLL_S)

    async def transfer() -> None:
        async with connection.client(routed=False) as client:
            client.timeout_s = max(client.timeout_s, STOP_S)
            await client.transfer_primary(change.primary, reason=REASON)

    if view.register and view.register.primary != change.primary:
        app.drive(transfer)
