"""Show, check and confirm a change of edition before `apply` or `edition set` sends it."""

from __future__ import annotations

import json
import sys
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import click

from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import App
from exchange.model.venue.editions import DEFAULTS, EDITIONS
from exchange.model.venue.findings import some_of

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.venue.changes import VenuePlan

BEFORE_EDITIONS = ("0.1.", "0.2.", "0.3.")


def show_edition(app: App, before: dict[str, Any], after: dict[str, Any]) -> None:
    """One line for each default that changes."""
    app.output.note(f"~ edition {before['edition']} -> {after['edition']}")
    for key in filter(DEFAULTS.get, after):
        row, values = DEFAULTS[key], f"{json.dumps(before[key])} -> {json.dumps(after[key])}"
        ends = "" if after[key] == row.values[-1] else "no longer so: "
        app.output.note(f"    {key} {values} ({ends}{row.effect})")


async def confirm_edition(app: App, changes: VenuePlan, *, is_file: bool, yes: bool) -> None:
    """Return if the edition stays or may change; otherwise end the command."""
    change = next((one for one in changes.items if one.kind == "edition"), None)
    if change is None or change.before is None:
        return
    name = change.after["edition"]
    if old := await _old_processes(app, changes.client, name):
        raise click.ClickException(
            f"nothing was changed: {some_of(old)} would not follow edition {name}; "
            "restart them on this release first"
        )
    has_members = any(one.member_id for one in changes.state.members.values())
    # Released scripts apply a template, which names an edition, without --yes.
    is_set_up = is_file and change.before["edition"] == "none" and not sys.stdin.isatty()
    if has_members and len(change.after) > 1 and not is_set_up:
        confirm(f"edition {name} changes how members' programs are served", name, yes=yes)


async def _old_processes(app: App, client: AsyncClient, edition: str) -> set[str]:
    """The nodes and services whose release does not know the edition."""
    from cli.inspection.cluster_view import ask_all, ask_shards

    found: set[tuple[str, str]] = set()
    for view in (await ask_shards(app.connection)).values():
        for node in (one for one in view.nodes if one.kind != "arbiter"):
            own = node if node.version else None  # a peer's row about it has none
            own = own or (await ask_all(replace(app.connection, endpoints=node.endpoint))).foremost
            if own:
                found.add((own.name, own.version))
            else:
                warn(f"warning: {node.name} does not answer; start it only on this release")
    for shard in (await client.shard_clients()).values():
        found |= {(one.name, one.version) for one in await shard.services() if one.state != "lost"}
    earlier = EDITIONS[: EDITIONS.index(edition)]
    too_old = BEFORE_EDITIONS + tuple(f"{release}." for release in earlier)
    return {f"{name} ({version})" for name, version in found if version.startswith(too_old)}
