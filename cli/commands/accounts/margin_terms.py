"""`exctl margin set-terms`, `terms` and `load`: margin per instrument (RULEBOOK R16)."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.commands.market.venue import apply_source, import_options
from cli.framework.params import NUMBER, Whole
from cli.framework.settings import changed, clear_option
from cli.framework.verb import App, Verb, member_option, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient

RATE = Whole(0, 2**32 - 1)


@click.command("set-terms", cls=Verb)
@click.argument("symbol")
@click.option("--initial-bp", type=RATE, help="Initial rate on the position's value.")
@click.option("--maintenance-bp", type=RATE, help="Maintenance rate.")
@click.option("--initial-amount", type=NUMBER, help="Initial amount per share or contract.")
@click.option("--maintenance-amount", type=NUMBER, help="Maintenance amount.")
@click.option("--spread-group", metavar="SYMBOL", help="Future that has the spread charges.")
@click.option("--spread-initial-amount", type=NUMBER, help="Initial margin of a calendar spread.")
@click.option("--spread-maintenance-amount", type=NUMBER, help="Its maintenance margin.")
@click.option("--option-bp", type=RATE, help="Rate of uncovered options on it; 0 = 2000.")
@click.option("--option-floor-bp", type=RATE, help="Floor of that rate; 0 = 1000.")
@click.option("--scan-bp", type=RATE, help="Largest price move in portfolio margin.")
@clear_option
@request_id_option
@with_app
def set_terms(app: App, /, symbol: str, clear: bool, request_id: str | None, **terms: Any) -> None:
    """Change an instrument's margin terms. Values that are not given stay as they are.

    \b
    Examples:
      exctl margin set-terms ABC --initial-bp 7000 --maintenance-bp 5000
      exctl margin set-terms ESZ6 --initial-amount 13200 --maintenance-amount 12000
    """

    async def work(client: AsyncClient) -> None:
        wanted = changed((await client.margin_terms([symbol]))[0], terms, clear=clear)
        told = await client.set_margin_terms([wanted], request_id=request_id)
        app.output.record(told, {field.name: value for field, value in wanted.ListFields()})

    app.run(work)


@click.command("terms", cls=Verb)
@click.argument("symbols", nargs=-1, metavar="[SYMBOL]...")
@member_option
@with_app
def show_terms(app: App, symbols: tuple[str, ...], member: str | None) -> None:
    """Show the margin terms of instruments. The CSV form is what `margin load` reads.

    \b
    Example:
      exctl margin terms -o csv
    """
    from operator import attrgetter

    from exchange.client.messages import MarginTerms

    rows = app.run(lambda client: client.margin_terms(symbols), member=member)
    names = MarginTerms.DESCRIPTOR.fields_by_name
    app.output.rows("terms", rows, {name: attrgetter(name) for name in names})


@click.command("load", cls=Verb)
@import_options
@with_app
def load(app: App, /, file: Path, dry_run: bool, yes: bool, **options: Any) -> None:
    """Set margin terms from a CSV or xlsx file. A table with an error is refused whole.

    The columns are those of `margin terms -o csv`. An empty cell changes nothing.

    \b
    Example:
      exctl margin load margins.csv --dry-run
    """
    from exchange.venue.document import read_margins

    apply_source(app, read_margins(file, **options), dry_run=dry_run, yes=yes)
