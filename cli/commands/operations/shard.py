"""`exctl shard`: the shards of a venue."""

from __future__ import annotations

import asyncio
import sys
from typing import TYPE_CHECKING, Any

import click

from cli.commands.operations.shard_transfer import move, pending, settle, transfer
from cli.framework import exit_codes
from cli.framework.output import warn
from cli.framework.verb import App, Verb, noun, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient

SYMBOLS_SHOWN = 6
ASK_S = 3.0

shard = noun("shard", "The shards of a venue, each a cluster for some of its symbols.")
for verb in (transfer, move, pending, settle):
    shard.add_command(verb)


@shard.command("list", cls=Verb)
@with_app
def list_shards(app: App) -> None:
    """List the shards and their symbols. Exits with 5 if one is down or its copy is behind.

    \b
    Examples:
      exctl shard list
      exctl -o json shard list
    """
    rows = app.run(_survey)
    if not app.output.is_table:
        app.output.items("shards", rows)
    elif not rows:
        warn("this venue has no shards; see `exchange up --shards` and `exctl shard add`")
    else:
        app.output.table(
            ["shard", "number", "state", "endpoints", "symbols"],
            [
                [
                    row["name"],
                    row["number"],
                    f"{row['state']}{' (home)' if row['home'] else ''}",
                    ",".join(row["endpoints"]),
                    _some(row["symbols"]),
                ]
                for row in rows
            ],
        )
    for row in rows:
        if row["problem"]:
            warn(f"shard {row['name']}: {row['problem']}")
    sys.exit(exit_codes.UNHEALTHY if any(row["problem"] for row in rows) else exit_codes.OK)


async def _survey(client: AsyncClient) -> list[dict[str, Any]]:
    from exchange.client import ClientError

    shards = await client.shards()
    client.timeout_s = min(client.timeout_s, ASK_S)

    async def ask(row: Any) -> dict[str, Any]:
        state, problem, symbols = "serving", "", list(row.symbols)
        try:
            view = client.pinned(row.name)
            listed = {one.symbol for one in await view.list_instruments()}
            symbols = [one for one in listed if client.shard_directory.owner(one) == row.name]
            if row.number and await _is_known_stale(view):
                state, problem = "behind", "members can only cancel until the mirror has updated it"
        except ClientError as error:
            state, problem = "down", error.message
        return {
            "name": row.name,
            "number": row.number,
            "home": row.number == 0,
            "state": state,
            "problem": problem,
            "endpoints": list(row.endpoints),
            "symbols": sorted(symbols),
        }

    rows = await asyncio.gather(*map(ask, shards))
    if rows and not rows[0]["problem"]:
        behind = await client.await_copies(row["name"] for row in rows if not row["problem"])
        for row in rows:
            if row["name"] in behind:
                row["state"], row["problem"] = "behind", behind[row["name"]]
    return rows


async def _is_known_stale(view: AsyncClient) -> bool:
    from cli.inspection.stale_shard import awaits_mirror
    from exchange.client import PermissionDeniedError

    try:
        return await awaits_mirror(view)
    except PermissionDeniedError:  # listing shards needs no permission to read records
        return False


def _some(symbols: list[str]) -> str:
    rest = len(symbols) - SYMBOLS_SHOWN
    return " ".join(symbols[:SYMBOLS_SHOWN]) + (f" and {rest} more" if rest > 0 else "")


@shard.command("add", cls=Verb)
@click.argument("name")
@click.argument("nodes", metavar="HOST:PORT,...")
@click.option("--home-name", default="s1", show_default=True, help="This venue's own name.")
@click.option(
    "--home-nodes",
    default="",
    metavar="HOST:PORT,...",
    help="This venue's nodes as clients reach them. Default: --endpoints.",
)
@with_app
def add(app: App, name: str, nodes: str, home_name: str, home_nodes: str) -> None:
    """Make an empty cluster a shard of this venue, or change the nodes of a shard.

    With the first one, this venue becomes the home shard. Your credentials must be valid on both
    clusters, and the `mirror` service must run. A shard cannot be removed.

    \b
    Example:
      exctl shard add s2 d.example.com:7001,e.example.com:7001
    """
    from exchange.client.calls.move_credit import share_problem

    if problem := app.run(lambda client: share_problem(client, name)):
        raise click.UsageError(f"shard {name} is not added: {problem}")
    made = app.run(
        lambda client: client.add_shard(name, nodes, home_name=home_name, home_endpoints=home_nodes)
    )
    cells = {"shard": made.name, "number": made.number, "endpoints": ",".join(made.endpoints)}
    app.output.record(made, cells)
    if behind := app.run(lambda client: _copies(client, name)):
        warn(f"warning: shard {name}: {behind[name]}")


async def _copies(client: AsyncClient, name: str) -> dict[str, str]:
    await client.shards()
    return await client.await_copies([name])
