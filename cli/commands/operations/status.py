"""`exctl status`: the nodes and services at a glance."""

from __future__ import annotations

import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import click

from cli.commands.operations.service import alarm_lines, show_services
from cli.framework import exit_codes
from cli.framework.output import TABLE, warn
from cli.framework.params import Seconds
from cli.framework.verb import App, Verb, code_of, print_client_error, with_app
from cli.inspection.depositions import deposition_line
from cli.inspection.valuations import ex_date_notice

if TYPE_CHECKING:
    from exchange.api.v1.runtime_service_pb2 import ServiceStatus
    from exchange.client import AsyncClient
    from exchange.client.cluster_view import ClusterView
    from exchange.client.messages import NodeStatus, Register

    Services = list[ServiceStatus] | None
    """A cluster's services; None if the primary answers but did not list them."""

DIGEST_CHARS = 8
GIB, MIB, KIB = 1 << 30, 1 << 20, 1 << 10


def _own(cell: Callable[[NodeStatus], object]) -> Callable[[NodeStatus], object]:
    """Wrap a cell that only the node itself can report. Others' rows about it have no version."""
    return lambda node: cell(node) if node.version else None


def _rules(node: NodeStatus) -> str:
    from exchange.client.cluster_view import rules_of

    active, newest = rules_of(node)
    return f"{active if node.engine else '-'}/{newest}"


CELLS: dict[str, Callable[[NodeStatus], object]] = {
    "node": lambda node: node.name,
    "role": lambda node: node.role,
    "endpoint": lambda node: node.endpoint,
    "pid": lambda node: node.pid or None,
    "healthy": lambda node: "yes" if node.healthy else "NO",
    "epoch": lambda node: node.epoch if node.pid or node.version else None,
    "durable": lambda node: node.durable_seq or None,
    "lag ms": lambda node: (
        round(node.lag_ms, 1) if (node.pid or node.version) and node.durable_seq else None
    ),
    "in sync": lambda node: "yes" if node.in_sync else "",
    "committed": _own(lambda node: node.committed_seq or None),
    "applied": lambda node: node.applied_seq or None,
    "digest": lambda node: node.digest[:DIGEST_CHARS],
    "behind": lambda node: (
        node.lag_entries if (node.pid or node.version) and node.durable_seq else None
    ),
    "memory": _own(lambda node: f"{node.memory_bytes // MIB} MiB"),
    "queued": _own(lambda node: f"{node.queued_bytes // KIB} KiB"),
    "disk free": _own(lambda node: f"{node.disk_free_bytes / GIB:.1f} GiB"),
    "clock": _own(
        lambda node: (
            f"{node.clock_error_ns / 1000:.1f} us"
            if node.HasField("clock_error_ns")
            else "unsynchronised"
        )
    ),
    "day": lambda node: node.trading_day,
    "open orders": lambda node: None if node.kind == "arbiter" else node.open_orders,
    "pending": lambda node: node.pending_commands,
    "readers": lambda node: node.subscribers,
    "version": lambda node: node.version,
    "rules": _own(_rules),
    "engine": lambda node: node.engine,
}
"""What stands in a column; None = not known."""

_HEAD = dict.fromkeys(("node", "role", "endpoint", "pid", "healthy", "epoch", "durable"), False)
_REST = (
    "committed",
    "applied",
    "digest",
    "behind",
    "memory",
    "queued",
    "disk free",
    "clock",
    "version",
)
CLUSTER = {**_HEAD, "lag ms": False, "in sync": True, **dict.fromkeys(_REST, True), "rules": True}
_REST_OF_ONE = ("applied", "day", "pending", "readers", "disk free", "clock", "version", "engine")
SINGLE = {**_HEAD, "open orders": False, **dict.fromkeys(_REST_OF_ONE, True), "rules": True}
"""Columns in their order; True = only with --wide. The others fit a terminal of 80 characters."""

wide_option = click.option("--wide", is_flag=True, help="All columns.")


@click.command("status", cls=Verb)
@click.option("--watch", is_flag=True, help="Refresh until Ctrl-C.")
@click.option(
    "--every", type=Seconds(0.1), default=1.0, show_default=True, help="Refresh interval."
)
@wide_option
@with_app
def status(app: App, watch: bool, every: float, wide: bool) -> None:
    """Show each node's role, health and progress, and each service's state.

    It also says which primary was deposed last, and when.

    Unknown values are left empty. Exits with 5 if a node has an alarm or does not answer, a
    service has a critical alarm, or an expected service has stopped; and with 3 if no endpoint
    answers. It covers all shards, unless --shard names one.

    \b
    Examples:
      exctl status
      exctl status --wide
      exctl -o json status
      exctl status --watch
    """
    from cli.inspection.cluster_view import ask_shards

    while True:
        views = app.drive(lambda: ask_shards(app.connection))
        if watch and app.output.is_table:
            click.clear()
        services = {name: _ask_services(app, view) for name, view in views.items()}
        if "" in views:
            code = _show_cluster(app, views[""], services[""], wide)
        else:
            code = _show_shards(app, views, services, wide)
        if code == exit_codes.OK and any(map(_needs_attention, services.values())):
            code = exit_codes.UNHEALTHY
        if not watch:
            sys.exit(code)
        time.sleep(every)


def _needs_attention(services: Services) -> bool:
    from exchange.alarms.raised import has_critical_alarm

    return services is None or has_critical_alarm(services)


def _show_shards(
    app: App, views: dict[str, ClusterView], services: dict[str, Services], wide: bool
) -> int:
    if app.output.form == TABLE:
        for index, (name, view) in enumerate(views.items()):
            click.echo(f"\nshard {name}" if index else f"shard {name} (home)")
            _show_cluster(app, view, services[name], wide)
    elif app.output.is_table:
        shown = ["shard", *(name for name, is_wide in CLUSTER.items() if wide or not is_wide)]
        rows = [(name, node) for name, view in views.items() for node in view.nodes]
        cells = [[name, *(CELLS[column](node) for column in shown[1:])] for name, node in rows]
        app.output.table(shown, cells)
    else:
        told = {name: _document(view, services[name]) for name, view in views.items()}
        app.output.record({**next(iter(told.values())), "shards": told}, {})
    for name, view in views.items():
        if not view.answers:
            warn(f"shard {name} IS DOWN")
    is_healthy = all(view.answers and view.is_healthy for view in views.values())
    return exit_codes.OK if is_healthy else exit_codes.UNHEALTHY


def ask_nodes(app: App) -> ClusterView:
    """The status of the nodes. Ends the command with the errors if none answers."""
    from cli.inspection.cluster_view import ask_all

    view = app.drive(lambda: ask_all(app.connection))
    if not view.answers:
        sys.exit(_tell_errors(view))
    return view


def _tell_errors(view: ClusterView) -> int:
    for error in view.errors.values():
        print_client_error(error)
    return code_of(next(iter(view.errors.values())))


def show(app: App, view: ClusterView, *, wide: bool = False) -> int:
    """Print the status of one cluster. Returns the exit status, which only its nodes decide."""
    return _show_cluster(app, view, _ask_services(app, view), wide)


def _show_cluster(app: App, view: ClusterView, services: Services, wide: bool) -> int:
    from exchange.alarms.raised import alarms_of_node

    if not view.answers:
        return _tell_errors(view)
    for endpoint, error in view.errors.items():
        warn(f"no answer from {endpoint}")
        if "certificate" in error.message:
            warn(error.message)
    if app.output.is_table:
        columns = SINGLE if view.register is None else CLUSTER
        shown = [name for name, is_wide in columns.items() if wide or not is_wide]
        app.output.table(shown, [[CELLS[name](node) for name in shown] for node in view.nodes])
        if view.register is not None:
            _tell_register(app, view.register, view.primary_doubt)
        if (deposition := view.last_deposition) is not None:
            app.output.note(deposition_line(deposition))
        if paths := [_path(node) for node in view.nodes if node.order_path]:
            app.output.note(f"order path: {', '.join(paths)}")
        if (first := view.foremost) and 0 < first.rules_version < first.newest_rules_version:
            click.echo(
                f"rules version {first.rules_version} is active; `exctl cluster upgrade` "
                f"activates version {first.newest_rules_version}"
            )
        for node in view.nodes:
            for alarm in alarms_of_node(node):
                for line in alarm_lines(node.name, alarm):
                    app.output.note(line)
        if held := app.drive(lambda: _ask_one(app, view, ex_date_notice)):
            app.output.note(held)
        if services and app.output.form == TABLE:
            click.echo()
            show_services(app, services, wide=wide)
    else:
        app.output.record(_document(view, services), {})
    return exit_codes.OK if view.is_healthy else exit_codes.UNHEALTHY


def _path(node: NodeStatus) -> str:
    why = node.order_path_reason
    return f"{node.name} {node.order_path}" + (f" ({why})" if why else "")


def _document(view: ClusterView, services: Services) -> dict[str, Any]:
    from exchange.client import as_dict

    told = as_dict(view.newest) if view.answers else {}
    told["nodes"] = [as_dict(node) for node in view.nodes]
    if (deposition := view.last_deposition) is not None:
        told["last_deposition"] = as_dict(deposition)
    told["services"] = [as_dict(service) for service in services or ()]
    told["unreachable"] = sorted(view.errors)
    return told


def _ask_services(app: App, view: ClusterView) -> Services:
    services = app.drive(lambda: _ask_one(app, view, _list_services))
    if services is None and view.leading:
        warn("the primary did not list the services, so their alarms are unknown")
        return None
    return services or []


async def _list_services(client: AsyncClient) -> list[ServiceStatus]:
    from exchange.client import ClientError

    try:
        return await client.services(absent=True)
    except ClientError as error:
        if error.fault.code in {"UNIMPLEMENTED", "PERMISSION_DENIED"}:  # release 0.1.0 has no list
            return []
        raise


async def _ask_one[T](
    app: App, view: ClusterView, ask: Callable[[AsyncClient], Awaitable[T]]
) -> T | None:
    """The first answer of a serving data node. The primary goes first: it knows absent services."""
    from cli.inspection.cluster_view import ASK_S
    from exchange.client import ClientError

    answers = zip(view.endpoints, view.answers, strict=True)
    for endpoint, answer in sorted(answers, key=lambda pair: not pair[1].nodes[0].may_serve):
        if answer.nodes[0].may_serve or answer.nodes[0].role in {"standby", "dr"}:
            async with app.connection.client(
                endpoint=endpoint, timeout_s=ASK_S, routed=False
            ) as client:
                with suppress(ClientError):
                    return await ask(client)
    return None


def register_cells(register: Register, primary_doubt: str = "") -> dict[str, object]:
    """The register for people; `primary_doubt` as ClusterView has it."""
    from cli.framework.output import enum_name

    # Version 0: no node that answers has heard of any decision.
    none = "(none)" if register.version else "(not known)"
    fenced = ", ".join(f"{name} ({why})" for name, why in sorted(register.fenced.items()))
    doubted = primary_doubt and f"(last known: {register.primary}, which {primary_doubt})"
    return {
        "primary": doubted or register.primary or none,
        "epoch": register.epoch or none,
        "generation": register.generation,
        "register version": register.version,
        "in sync": ", ".join(sorted(register.in_sync)) or none,
        "fenced": fenced or none,
        "on single copy": enum_name(register, "on_single_copy") if register.version else none,
        "Raft quorum": "healthy" if register.healthy else "NO MAJORITY",
        "voters": register.voters,
        "Raft leader": register.leader or "(none)",
    }


def _tell_register(app: App, register: Register, primary_doubt: str) -> None:
    cells = register_cells(register, primary_doubt)
    names = ("primary", "epoch", "generation", "in sync", "fenced", "on single copy", "Raft quorum")
    labels = {"fenced": "fenced by operator"}
    app.output.note(", ".join(f"{labels.get(name, name)} {cells[name]}" for name in names))
