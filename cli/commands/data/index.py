"""`exctl index`: price- and capitalisation-weighted indices."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import click

from cli.commands.data.products import watch_option
from cli.framework.output import Columns
from cli.framework.params import NUMBER
from cli.framework.verb import App, Verb, noun, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient

index = noun("index", "Indices computed from last prices.")

COLUMNS: Columns[Any] = {
    "name": lambda row: row.name,
    "value": lambda row: row.value,
    "weighting": lambda row: row.weighting,
    "divisor": lambda row: row.divisor,
    "breaker": lambda row: row.drives_breaker,
    "constituents": lambda row: " ".join(one.symbol for one in row.constituents),
}


@index.command("define", cls=Verb)
@click.argument("name")
@click.argument("constituents", nargs=-1, required=True, metavar="SYMBOL[=SHARES]...")
@click.option("--base", type=NUMBER, help="Value to start from; default: unchanged, or 1000.")
@click.option("--breaker", is_flag=True, help="Publish the value to the index instrument NAME.")
@with_app
def define(
    app: App, name: str, constituents: Sequence[str], base: str | None, breaker: bool
) -> None:
    """Create an index or replace its definition. With shares it is weighted by capitalisation.

    \b
    Examples:
      exctl index define TOP2 ABC XYZ
      exctl index define BROAD ABC=1000000 XYZ=5000000 --base 100
    """
    shares = dict(one.partition("=")[::2] for one in constituents)
    if len(shares) < len(constituents):
        raise click.UsageError("name each constituent once")
    made = app.run(
        lambda client: client.define_index(
            name, shares, base_value=base or "", drives_breaker=breaker
        )
    )
    app.output.record(made, {heading: cell(made) for heading, cell in COLUMNS.items()})


@index.command("list", cls=Verb)
@watch_option
@with_app
def list_indices(app: App, watch: bool) -> None:
    """Show all indices.

    \b
    Examples:
      exctl index list
    """

    async def work(client: AsyncClient) -> None:
        if watch:
            async for row in client.watch_indices():
                app.output.item(row, f"{row.name} {row.value}")
        else:
            app.output.rows("indices", await client.indices(), COLUMNS)

    app.run(work)


@index.command("delete", cls=Verb)
@click.argument("name")
@with_app
def delete(app: App, name: str) -> None:
    """Remove an index.

    \b
    Examples:
      exctl index delete TOP2
    """
    app.run(lambda client: client.delete_index(name))
    app.output.record({"deleted": name}, {"deleted": name})
