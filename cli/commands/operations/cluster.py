"""`exctl cluster`: leadership, fencing and the single-copy policy."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING

import click

from cli.commands.operations import cluster_members
from cli.commands.operations.status import ask_nodes, register_cells, show, wide_option
from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.times import LENGTH
from cli.framework.verb import (
    App,
    Verb,
    noun,
    reason_option,
    request_id_option,
    with_app,
    yes_option,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from exchange.client import AsyncClient
    from exchange.client.messages import Register

SETTLE_S = 3.0
WAIT_POLL_S = 0.5
MODES = ("spare", "continue", "pause")

cluster = noun("cluster", "Manage leadership and fencing.")
cluster.add_command(cluster_members.add)
cluster.add_command(cluster_members.remove)
cluster.add_command(cluster_members.replace)
cluster.add_command(cluster_members.convert)


@cluster.command("status", cls=Verb)
@wide_option
@with_app
def status(app: App, wide: bool) -> None:
    """Show the primary, epoch, in-sync set, fenced nodes and each node's status.

    \b
    Example:
      exctl cluster status
    """
    view = ask_nodes(app)
    if view.register is not None and app.output.is_table:
        app.output.record(view.register, register_cells(view.register, view.primary_doubt))
    sys.exit(show(app, view, wide=wide))


@cluster.command("wait", cls=Verb)
@click.option(
    "--for", "span_ns", type=LENGTH, default="5m", show_default=True, help="Maximum wait."
)
@with_app
def wait(app: App, span_ns: int) -> None:
    """Wait until all nodes answer and all data nodes are in sync, so that one can be stopped.

    Fenced nodes and unrelated alarms are ignored. Exits with 5 on timeout.

    \b
    Example:
      exctl cluster wait --for 10m
    """
    from cli.inspection.cluster_view import ask_all

    deadline = time.monotonic() + span_ns / 1e9
    told: list[str] = []
    while True:
        view = app.drive(lambda: ask_all(app.connection))
        lacking = view.lacking
        if lacking and lacking != told:
            warn(f"not yet: {'; '.join(lacking)}")
            told = lacking
        if not lacking or time.monotonic() >= deadline:
            break
        time.sleep(WAIT_POLL_S)
    if view.register is not None:
        app.output.record(view.register, register_cells(view.register, view.primary_doubt))
    sys.exit(exit_codes.UNHEALTHY if lacking else exit_codes.OK)


@cluster.command("transfer", cls=Verb)
@click.argument("node", required=False, default="")
@click.option("--dry-run", is_flag=True, help="Only check whether it could be done.")
@reason_option
@with_app
def transfer(app: App, node: str, dry_run: bool, reason: str) -> None:
    """Transfer leadership to NODE, by default the in-sync standby with the longest event history.

    No acknowledged order is lost. Orders pause for a few tenths of a second. It warns if NODE is
    still copying older events, as after a rebuild.

    \b
    Example:
      exctl cluster transfer n2 --reason "kernel update on n1"
    """
    _steer(
        app,
        lambda client: client.transfer_primary(node, reason=reason, validate_only=dry_run),
        changes=not dry_run,
        successor=node,
    )


@cluster.command("fence", cls=Verb)
@click.argument("node")
@reason_option
@yes_option
@with_app
def fence(app: App, node: str, reason: str, yes: bool) -> None:
    """Keep NODE out of leadership and of the in-sync set, until it is unfenced.

    \b
    Example:
      exctl cluster fence n2 --reason "disk errors"
    """
    confirm(f"{node} will hold no complete copy of the log and cannot take over", node, yes=yes)
    _steer(app, lambda client: client.fence_node(node, reason=reason))


@cluster.command("unfence", cls=Verb)
@click.argument("node")
@reason_option
@with_app
def unfence(app: App, node: str, reason: str) -> None:
    """Unfence NODE. It catches up, verifies its digest and rejoins the in-sync set.

    It also ends the wait of a standby that is kept out with the alarm SLOW_MEMBER.

    \b
    Example:
      exctl cluster unfence n2 --reason "disk replaced"
    """
    _steer(app, lambda client: client.unfence_node(node, reason=reason))


@cluster.command("degrade", cls=Verb)
@click.option("--accept-single-copy", is_flag=True, help="Required: accept the risk of data loss.")
@reason_option
@yes_option
@with_app
def degrade(app: App, accept_single_copy: bool, reason: str, yes: bool) -> None:
    """Resume a paused cluster with only one copy of the log.

    Until a second copy is in sync, losing that disk loses acknowledged orders.

    \b
    Example:
      exctl cluster degrade --accept-single-copy --reason "n2 is burning"
    """
    if not accept_single_copy:
        raise click.UsageError("pass --accept-single-copy: one disk will hold the only copy")
    confirm("one disk will hold the only copy of what is acknowledged", "single", yes=yes)
    _steer(app, lambda client: client.degrade(reason=reason))


@cluster.command("mode", cls=Verb)
@click.argument("mode", type=click.Choice(MODES))
@reason_option
@with_app
def mode(app: App, mode: str, reason: str) -> None:
    """Set what happens when only one copy of the log is left.

    spare: the DR node catches up and joins the in-sync set. continue: trading continues, with an
    alarm. pause: orders are refused until `exctl cluster degrade`.

    \b
    Example:
      exctl cluster mode pause --reason "month end"
    """
    _steer(app, lambda client: client.set_on_single_copy(mode, reason=reason))


@cluster.command("upgrade", cls=Verb)
@click.option("--yes", is_flag=True, help="Do not ask on a terminal.")
@request_id_option
@with_app
def upgrade(app: App, yes: bool, request_id: str | None) -> None:
    """Activate the newest rules version, on a cluster or a single node. Trading goes on.

    Refused while a node runs an older build. Afterwards no node can go back to one.
    With sub-accounts, the home shard is refused until all other shards are upgraded.

    \b
    Examples:
      exctl cluster upgrade
    """
    from cli.commands.operations.upgrade_order import shards_to_upgrade_first
    from exchange.client.cluster_view import rules_of
    from exchange.model.versions.rules_version import NEWEST_RULES

    nodes = [answer.nodes[0] for answer in ask_nodes(app).answers]
    old = [f"{node.name} runs {node.version}" for node in nodes if rules_of(node)[1] < NEWEST_RULES]
    if old:
        warn(
            f"NODE_TOO_OLD: cannot activate rules version {NEWEST_RULES}: {', '.join(old)}. "
            "Start every node with the new build first"
        )
        sys.exit(exit_codes.REFUSED)
    if problems := app.run(shards_to_upgrade_first):
        warn(
            "cannot upgrade the home shard yet: a main account's kill switch and limits would no "
            "longer reach its sub-accounts on a shard with older rules"
        )
        for problem in problems:
            warn(problem)
        sys.exit(exit_codes.REFUSED)
    if all(node.rules_version < NEWEST_RULES for node in nodes):
        impact = f"rules version {NEWEST_RULES} ends the possibility to go back to an older build"
        confirm(impact, "upgrade", yes=yes or not sys.stdin.isatty())
    done = app.run(lambda client: client.upgrade_rules(request_id=request_id))
    changed = "yes" if done.changed else "no, it was active already"
    app.output.record(done, {"rules version": done.rules_version, "changed": changed})


# The primary, also while it serves no orders; where it does not answer, a data node that does.
# `changes`: another node makes the change, and its answer may be older than that.
def _steer(
    app: App,
    work: Callable[[AsyncClient], Awaitable[Register]],
    *,
    changes: bool = False,
    successor: str | None = None,
) -> None:
    from cli.inspection.cluster_view import ask_all, short_histories

    view = ask_nodes(app)

    async def steer() -> Register:
        async with app.connection.client(
            endpoint=view.who_steers or None, serving_only=False
        ) as client:
            return await work(client)

    register = app.drive(steer)
    deadline = time.monotonic() + SETTLE_S
    before = view.newest.register.version
    while changes and register.version == before and time.monotonic() < deadline:
        seen = app.drive(lambda: ask_all(app.connection))
        register = seen.register or register
    app.output.record(register, register_cells(register))
    name = successor or register.primary
    if successor is not None and (lack := short_histories(view).get(name)):
        warn(
            f"{name}: {lack}. While it leads, members that resume from those events must wait. "
            "Keep the other nodes running until that alarm ends, or transfer to another node"
        )
