"""`exctl apply`, `export` and the spreadsheet imports: a venue as a file."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.commands.market.edition_change import confirm_edition, show_edition
from cli.framework.confirm import confirm
from cli.framework.manual_price import confirm_price
from cli.framework.output import CSV, TABLE, warn
from cli.framework.spreadsheet_options import column_options
from cli.framework.times import date_order_option
from cli.framework.verb import App, Verb, with_app, yes_option
from exchange.files.safe_text import cell_text
from exchange.files.text import replace_text
from storage.presence import exists

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Instrument
    from exchange.venue.changes import PlannedChange
    from exchange.venue.document import LoadedVenueFile

FILE = click.Path(dir_okay=False, allow_dash=True, path_type=Path)
dry_run_option = click.option("--dry-run", is_flag=True, help="Validate and show the diff only.")


def import_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """The file and options of a spreadsheet import."""
    for option in (
        yes_option,
        column_options,
        click.option(
            "--decimal-mark", type=click.Choice([".", ","]), help="For numbers like 1,250."
        ),
        dry_run_option,
        click.argument("file", type=FILE),
    ):
        command = option(command)
    return command


@click.command("apply", cls=Verb)
@click.option("-f", "--file", type=FILE, required=True, help="TOML or JSON file, or - for stdin.")
@dry_run_option
@yes_option
@with_app
def apply(app: App, file: Path, dry_run: bool, yes: bool) -> None:
    """Make the exchange match a venue file, and show the diff.

    The whole file is validated first. Anything it does not mention stays as it is, so applying it
    again changes nothing. Numbers are in displayed units. Changing the edition, retiring an
    instrument or closing a dark book asks for confirmation.

    \b
    Examples:
      exctl apply -f venue.toml --dry-run
      exctl apply -f venue.toml
    """
    from exchange.venue.document import read_venue

    apply_source(app, read_venue(file), dry_run=dry_run, yes=yes)


@click.command("export", cls=Verb)
@click.option(
    "--template",
    type=click.Choice(["equity", "crypto", "public", "public-services"]),
    help="Write an example instead. public-services is the services.toml that goes with public.",
)
@click.option("--out", type=click.Path(dir_okay=False, path_type=Path), help="Default: stdout.")
@with_app
def export(app: App, template: str | None, out: Path | None) -> None:
    """Write the exchange's settings as a venue file: TOML, or JSON with -o json.

    Orders, trades and current balances are not included.

    \b
    Examples:
      exctl export --out venue.toml
      exctl export --template equity --out venue.toml
    """
    import tomli_w

    from exchange.venue.brand import export_brand
    from exchange.venue.clearing import export_clearing
    from exchange.venue.document import TEMPLATES
    from exchange.venue.state import export as export_venue

    async def read(client: AsyncClient) -> dict[str, Any]:
        venue, rules = await export_venue(client), await export_clearing(client, warn)
        tables = {"clearing": rules, "brand": await export_brand(client)}
        return venue | {name: table for name, table in tables.items() if table}

    app.is_strict = True
    if app.output.form == CSV:
        raise click.UsageError("a venue is not one table; use `exctl instrument list -o csv`")
    if template:
        if out and exists(out):
            raise click.UsageError(f"{out} already exists; a template never replaces a file")
        text = (TEMPLATES / f"{template}.toml").read_text("utf-8")
    elif out.suffix.lower() == ".json" if out else not app.output.is_table:
        text = json.dumps(app.run(read), indent=None if app.output.form == "jsonl" else 2) + "\n"
    else:
        text = tomli_w.dumps(app.run(read))
    if out:
        replace_text(out, text)
    else:
        click.echo(text, nl=False)


@click.command("import", cls=Verb)
@import_options
@date_order_option
@with_app
def import_instruments(app: App, /, file: Path, dry_run: bool, yes: bool, **options: Any) -> None:
    """Add or update instruments from a CSV or xlsx file, which is validated first.

    The columns are those of `instrument list -o csv`, in displayed units. A new instrument needs
    symbol and tick_size, and starts closed. An empty cell changes nothing.

    \b
    Examples:
      exctl instrument import instruments.csv --dry-run
      exctl instrument import EQUITY_L.csv --default tick_size=0.05 --default currency=INR
    """
    from exchange.venue.document import read_instruments

    apply_source(app, read_instruments(file, **options), dry_run=dry_run, yes=yes)


@click.command("import", cls=Verb)
@import_options
@with_app
def import_members(app: App, /, file: Path, dry_run: bool, yes: bool, **options: Any) -> None:
    """Add or update members from a CSV or xlsx file with one row per account.

    Only the column name is required. Others are account, currency, deposit (booked once), and any
    member or account key of a venue file, such as account_type or credit_limit.

    \b
    Example:
      exctl member import members.xlsx
    """
    from exchange.venue.document import read_members

    apply_source(app, read_members(file, **options), dry_run=dry_run, yes=yes)


def write_instruments(app: App, instruments: list[Instrument]) -> None:
    """Every term of each instrument, in the columns that `instrument import` reads."""
    from exchange.client.messages import Instrument
    from exchange.venue.document import as_cells, columns_of
    from exchange.venue.fields import Scale, dump

    columns = list(columns_of(Instrument.DESCRIPTOR))
    rows = (as_cells(dump(one, Scale.of(one))) for one in instruments)
    app.output.table(columns, [[row.get(name) for name in columns] for row in rows])


def apply_source(app: App, source: LoadedVenueFile, *, dry_run: bool, yes: bool) -> None:
    """Validate what was read, show the diff, and send it."""
    from exchange.venue.apply import plan, send
    from exchange.venue.changes import ApplyStage
    from exchange.venue.far_prices import preview_prices, repriced

    app.is_strict = True
    shard = app.take_shard()

    async def work(client: AsyncClient) -> None:
        if shard:
            await client.shard(shard)  # refuses an unknown one
        changes = await plan(client, source, shard)
        items = changes.items
        _show(app, items)
        for warning in changes.warnings:
            warn(f"warning: {warning}")
        if repriced(changes):
            await confirm_price(
                client, partial(preview_prices, changes), "apply", yes=yes or dry_run
            )
        if not (dry_run or items):
            await send(changes)  # it may still have listing values to record
        if dry_run or not items:
            warn(f"{len(items)} changes, not applied (dry run)" if items else "no changes")
            return
        new = {c.name for c in items if c.kind == "instrument" and c.before is None}
        ending = [
            c.name
            for c in items
            if c.name not in new
            and (c.stage is ApplyStage.RETIRE or c.after.get("is_open") is False)
        ]
        await confirm_edition(app, changes, is_file=source.is_venue_file, yes=yes)
        if ending:
            impact = (
                f"retires, or closes the dark book of, {', '.join(ending)}; orders are canceled"
            )
            confirm(impact, "apply", yes=yes)
        try:
            await send(changes)
        finally:
            done = sum(change.is_done for change in items)
            rest = "; run the command again for the rest" if done < len(items) else ""
            warn(f"{done} of {len(items)} changes applied{rest}")

    app.run(work)


def _show(app: App, changes: list[PlannedChange]) -> None:
    if app.output.form != TABLE:
        rows = [
            {
                "action": "create" if one.before is None else "update",
                "kind": one.kind,
                "name": one.name,
                "before": one.before,
                "after": one.after,
            }
            for one in changes
        ]
        app.output.items("changes", rows)
        return
    for one in changes:
        if one.kind == "edition" and one.before:
            show_edition(app, one.before, one.after)
            continue
        old = {key: f"{cell_text(value)} -> " for key, value in (one.before or {}).items()}
        values = ", ".join(f"{k} {old.get(k, '')}{cell_text(v)}" for k, v in one.after.items())
        sign = "+" if one.before is None else "~"
        app.output.note(f"{sign} {one.kind} {one.name}" + (f": {values}" if values else ""))
