"""`exctl dr`: inspect, test and promote the disaster recovery node."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

import click

from cli.commands.operations.backup import REVOKE
from cli.commands.operations.status import ask_nodes, register_cells
from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import (
    App,
    Verb,
    code_of,
    noun,
    print_client_error,
    reason_option,
    with_app,
    yes_option,
)
from exchange.model.units import NEVER_MS

if TYPE_CHECKING:
    from exchange.client.cluster_view import ClusterView
    from exchange.client.messages import GetDrStatusResponse, PromoteDrResponse, TestDrResponse

dr = noun("dr", "Inspect, test and promote the DR node.")

node_option = click.option("--node", default="", help="Which DR node, if there are several.")


@dr.command("status", cls=Verb)
@node_option
@with_app
def status(app: App, node: str) -> None:
    """Show the DR node's lag and what promoting it now would lose.

    If the DR node does not answer, the other nodes' view of it is shown.

    \b
    Example:
      exctl dr status
    """
    told = _dr_status(app, ask_nodes(app), node)
    app.output.record(told, _cells(told))


@dr.command("test", cls=Verb)
@node_option
@with_app
def test(app: App, node: str) -> None:
    """Check that the DR node is ready to take over, without changing anything.

    Exits with 5 if it is not ready. The last check is informational: promotion is refused while the
    primary is alive.

    \b
    Example:
      exctl dr test
    """
    view = ask_nodes(app)
    endpoint = _dr_endpoint(view, node)

    async def ask() -> TestDrResponse:
        async with app.connection.client(endpoint=endpoint, serving_only=False) as client:
            return await client.test_dr()

    told = app.drive(ask)
    if why_not := _who_trades(view, endpoint):
        told.promotion.passed, told.promotion.text = False, why_not
    is_ready = all(check.passed for check in told.checks)
    rows = [
        {"check": c.name, "passed": "yes" if c.passed else "NO", "text": c.text}
        for c in (*told.checks, told.promotion)
    ]
    app.output.items("checks", rows)
    sys.exit(exit_codes.OK if is_ready else exit_codes.UNHEALTHY)


@dr.command("promote", cls=Verb)
@node_option
@click.option("--halted", is_flag=True, help="Start under a market-wide halt.")
@reason_option
@yes_option
@with_app
def promote(app: App, node: str, halted: bool, reason: str, yes: bool) -> None:
    """Promote the DR node to primary of a new generation after the main site is lost.

    Orders that did not reach the DR node are lost; the maximum loss is shown first. Old nodes stop
    serving once they learn of the promotion. A primary that is merely partitioned keeps accepting
    orders, so make sure it is off (docs/reference/disaster-recovery.md).

    \b
    Example:
      exctl dr promote --reason "data centre lost"
    """
    from exchange.client.cluster_view import TWO_MARKETS

    view = ask_nodes(app)
    endpoint = _dr_endpoint(view, node)
    if endpoint in view.errors:
        print_client_error(view.errors[endpoint])
        sys.exit(code_of(view.errors[endpoint]))
    if why_not := _who_trades(view, endpoint):
        warn(f"PRIMARY_IS_ALIVE: {why_not}")
        sys.exit(exit_codes.REFUSED)
    told = _dr_status(app, view, node)
    warn(f"{told.node} holds the log up to entry {told.durable_seq}")
    if silent := sorted(view.errors):
        warn(f"no answer from {', '.join(silent)}: if they run and are only cut off, {TWO_MARKETS}")
    confirm(f"lost by promoting it: {told.loss_bound}", told.node, yes=yes)

    async def ask() -> PromoteDrResponse:
        async with app.connection.client(endpoint=endpoint, serving_only=False) as client:
            return await client.promote_dr(
                accepted_log_index=told.durable_seq, reason=reason, halted=halted
            )

    done = app.drive(ask)
    app.output.record(done, {"log index": done.log_index, **register_cells(done.register)})
    warn(REVOKE)
    warn(
        f"{told.node} has the only copy of the log. To restore replication and fail back, "
        "see docs/reference/disaster-recovery.md; generation = "
        f"{done.register.generation}"
    )


# The dr node may be cut off from the one that is seen from here.
def _who_trades(view: ClusterView, dr_endpoint: str) -> str:
    found = (node for node in view.leading if node.endpoint != dr_endpoint)
    return next(
        (f"{node.name} takes orders at {node.endpoint}; stop it first" for node in found), ""
    )


def _dr_endpoint(view: ClusterView, name: str) -> str:
    sites = {node.name: node.endpoint for node in view.nodes if node.kind == "dr"}
    if name in sites:
        return sites[name]
    if sites and name:
        raise click.UsageError(f"{name!r} is not a DR node; choose from {', '.join(sites)}")
    if sites:
        first = next(iter(sites))
        if len(sites) > 1:
            warn(f"using {first}; choose among {', '.join(sites)} with --node")
        return sites[first]
    warn("NOT_A_CLUSTER: no node reports a dr node; name its endpoint with --endpoints")
    sys.exit(exit_codes.REFUSED)


def _dr_status(app: App, view: ClusterView, node: str) -> GetDrStatusResponse:
    endpoint = _dr_endpoint(view, node)
    silent = endpoint in view.errors

    async def ask() -> GetDrStatusResponse:
        where = (view.who_steers or None) if silent else endpoint
        async with app.connection.client(endpoint=where, serving_only=False) as client:
            return await client.dr_status()

    if silent:
        warn(f"the dr node does not answer at {endpoint}; this is what the others know")
    answer = app.drive(ask)
    if silent and answer.endpoint != endpoint:
        warn(f"the others report only on {answer.node}; `exctl status` shows the lag of every site")
        sys.exit(exit_codes.UNREACHABLE)
    return answer


def _cells(told: GetDrStatusResponse) -> dict[str, object]:
    behind = f"{told.lag_entries} entries, {told.lag_bytes} bytes, {told.lag_ms:.1f} ms"
    is_own = told.header.node == told.node
    heard = f"{told.silent_ms} ms ago" if told.silent_ms < NEVER_MS else "not since its start"
    return {
        "node": told.node,
        "endpoint": told.endpoint,
        "generation": told.generation,
        "connected": "yes" if told.connected else "NO",
        "durable": told.durable_seq or None,
        "applied": told.applied_seq or None,
        "committed": told.committed_seq,
        "behind": behind if told.durable_seq else None,
        "heard from the primary" if is_own else f"heard by {told.header.node}": heard,
        "promotion loses": told.loss_bound,
    }
