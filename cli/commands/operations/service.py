"""`exctl service`: the services that have registered with the cluster."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.verb import App, Verb, noun, with_app, yes_option

if TYPE_CHECKING:
    from cli.framework.output import Columns
    from exchange.api.v1.common_pb2 import RaisedAlarm
    from exchange.api.v1.runtime_service_pb2 import ServiceStatus
    from exchange.client import AsyncClient

service = noun("service", "Running services: list, rebuild, forget.")

COLUMNS: Columns[ServiceStatus] = {
    "service": lambda row: row.name,
    "state": lambda row: row.state,
    "healthy": lambda row: "yes" if row.healthy else "NO",
    "lag events": lambda row: row.lag_events if row.HasField("seq") else None,
    "endpoints": lambda row: " ".join(
        to for key, to in sorted(row.endpoints.items()) if key != "grpc" and "-" not in key
    ),
}
WIDE: Columns[ServiceStatus] = {
    **COLUMNS,
    "grpc": lambda row: row.endpoints.get("grpc"),
    "instance": lambda row: row.instance,
    "pid": lambda row: row.pid or None,
    "restarts": lambda row: row.restarts,
}


def alarm_lines(owner: str, alarm: RaisedAlarm) -> list[str]:
    """An alarm's line, and for a critical one a second line with the first action."""
    from exchange.alarms.table import CRITICAL

    lines = [f"alarm on {owner}: {alarm.text}"]
    if alarm.severity == CRITICAL:
        lines.append(f"  CRITICAL. {alarm.first_action}")
    return lines


def show_services(app: App, found: list[ServiceStatus], *, wide: bool) -> None:
    """Print services and their alarms."""
    from exchange.alarms.raised import alarms_of_service

    app.output.rows("services", found, WIDE if wide else COLUMNS)
    messages: list[tuple[str, ...]] = []
    for row in found:
        subject = f"service {row.name}"
        messages += [tuple(alarm_lines(subject, alarm)) for alarm in alarms_of_service(row, found)]
        messages += [(f"notice from {subject}: {notice}",) for notice in row.notices]
    for message in dict.fromkeys(messages):  # the copies of a service often say the same
        for line in message:
            app.output.note(line)


@service.command("list", cls=Verb)
@with_app
def list_services(app: App) -> None:
    """Show each service's health, lag and endpoints. Exit status 5 if one is unhealthy or absent.

    The table is of the home shard, or of --shard. The other shards' alarms follow it.

    \b
    Examples:
      exctl service list
    """
    found = app.run(lambda client: client.services(absent=True))
    show_services(app, found, wide=True)
    elsewhere = [] if app.connection.shard else app.run(_problems_of_other_shards)
    for problem in elsewhere:
        app.output.note(problem)
    is_healthy = not elsewhere and all(row.healthy for row in found)
    sys.exit(exit_codes.OK if is_healthy else exit_codes.UNHEALTHY)


async def _problems_of_other_shards(client: AsyncClient) -> list[str]:
    from exchange.alarms.raised import alarms_of_service
    from exchange.client import UnavailableError

    problems = []
    for shard in (await client.shards())[1:]:
        try:
            rows = await client.pinned(shard.name).services(absent=True)
        except UnavailableError as error:
            problems.append(f"shard {shard.name} does not answer: {error.message}")
            continue
        for row in rows:
            owner = f"service {row.name} of shard {shard.name}"
            alarms = alarms_of_service(row, rows)
            problems += [line for alarm in alarms for line in alarm_lines(owner, alarm)]
            if not (row.healthy or alarms):
                problems.append(f"alarm on {owner}: {row.state}")
    return problems


@service.command("rebuild", cls=Verb)
@click.argument("name")
@yes_option
@with_app
def rebuild(app: App, name: str, yes: bool) -> None:
    """Set a service's derived state aside and read all events again.

    The events come from the log, the history service or the nodes' archive. Nothing is set aside
    unless one of them has the first event. Ctrl-C stops the waiting, not the rebuild.

    \b
    Examples:
      exctl service rebuild clearing --yes
    """
    from rich.console import Console
    from rich.progress import Progress

    from exchange.services.runtime.state.rebuild_request import (
        check_rebuildable,
        rebuild_everywhere,
    )

    check_rebuildable(name := name.strip().lower())
    confirm(f"{name} is unavailable or incomplete until it has caught up", name, yes=yes)
    console = Console(stderr=True)
    with Progress(console=console, transient=True, disable=not console.is_terminal) as bar:
        task = bar.add_task(f"rebuilding {name}", total=None)
        copies = app.run(
            lambda client: rebuild_everywhere(
                client, name, lambda done, total: bar.update(task, completed=done, total=total)
            )
        )
    show_services(app, copies, wide=False)
    sys.exit(exit_codes.OK if all(row.healthy for row in copies) else exit_codes.UNHEALTHY)


@service.command("forget", cls=Verb)
@click.argument("name")
@yes_option
@with_app
def forget(app: App, name: str, yes: bool) -> None:
    """Stop keeping events for a service that will not run again.

    On a further shard, backups also stop requiring the store of that service's copy.

    \b
    Examples:
      exctl service forget kafka --yes
    """
    from exchange.services.runtime.cluster.consumer import forget_consumer

    confirm(f"retention may then drop events that {name} has not stored", name, yes=yes)
    app.run(lambda client: forget_consumer(client, name))
    app.output.record({"forgotten": name}, {"forgotten": name})
