"""`exctl party`: names, addresses and identifiers for statements, settlement and reports."""

from __future__ import annotations

import re
from operator import attrgetter
from typing import Any

import click

from cli.framework.confirm import confirm
from cli.framework.spreadsheet_options import column_options
from cli.framework.times import date_order_option
from cli.framework.verb import App, Verb, noun, with_app, yes_option

party = noun(
    "party",
    "Names, addresses and identifiers, kept outside the log.\n\n"
    "PARTY is MEMBER, MEMBER/ACCOUNT, house:venue, house:ccp or house:depository.",
)

FIELDS = {
    "name": "The legal name.",
    "address": "Lines are separated by `;`.",
    "country": "ISO 3166 code; for a member, that of its branch.",
    "lei": "Of a client or house party.",
    "bic": "8 or 11 characters.",
    "safekeeping_account": "Its securities account at the depository.",
    "cash_account": "Its cash account for settlement.",
    "depository_bic": "Default: that of house:depository.",
    "first_name": "Of a natural person.",
    "surname": "Of a natural person.",
    "birth_date": "Of a natural person.",
    "national_id": "NIDN:ID, CCPT:ID or CONCAT:ID; the ID starts with the country.",
    "decision_maker": "Who at the member decides: a national id, or ALGO:ID.",
    "executor": "Who at the member executes: a national id, or ALGO:ID.",
    "capacity": "Of orders that state none: agency, principal or riskless-principal.",
}
_ALIASES = {
    "member": "party",
    "legal name": "name",
    "full name": "name",
    "swift": "bic",
    "last name": "surname",
    "given name": "first_name",
    "date of birth": "birth_date",
    "dob": "birth_date",
}
_SUMMARY = ("party", "name", "country", "lei", "bic", "safekeeping_account")
_AS_NUMBER = re.compile(r"\d([.,]\d+)?E\+\d+|\d\.\d+E\d+|\d+\.0+|\d{1,3}(\.\d{3})+", re.IGNORECASE)


def _field_options(command: Any) -> Any:
    for name, text in reversed(FIELDS.items()):
        command = click.option(f"--{name.replace('_', '-')}", help=text)(command)
    return command


@party.command("set", cls=Verb)
@click.argument("whose", metavar="PARTY")
@_field_options
@click.option("--clear", multiple=True, metavar="FIELD", help="Remove a field, such as bic.")
@with_app
def set_party(app: App, /, whose: str, clear: tuple[str, ...], **fields: str | None) -> None:
    """Create or change a party. Other fields are kept.

    \b
    Examples:
      exctl party set house:venue --name "Example Exchange AG" --address "Markt 1; 60311 Frankfurt"
      exctl party set alice --country DE --bic EXAMDEFF --safekeeping-account 7001000
    """
    from exchange.model.notation.spelling import choose
    from exchange.schedule.dates import parse_date
    from exchange.schedule.faults import TimeFault

    given = {name: value for name, value in fields.items() if value is not None}
    given |= {choose(name, FIELDS): "" for name in clear}
    if not given:
        raise click.UsageError("give a field to set, such as --name")
    if given.get("birth_date"):
        try:
            given["birth_date"] = parse_date(given["birth_date"]).isoformat()
        except TimeFault as fault:
            raise click.BadParameter(str(fault), param_hint="--birth-date") from None
    _show(app, app.call("SetParties", parties=[{"party": whose, **given}]).parties[0])


@party.command("show", cls=Verb)
@click.argument("whose", metavar="PARTY")
@with_app
def show(app: App, whose: str) -> None:
    """Show all data of a party.

    \b
    Examples:
      exctl party show alice/ivy
    """
    if not (found := app.rows("ListParties", parties=[whose])):
        raise click.ClickException(f"{whose} has no party data; use `exctl party set`")
    _show(app, found[0])


@party.command("list", cls=Verb)
@with_app
def list_parties(app: App) -> None:
    """List the parties. `-o csv` has all fields, in the form that `import` reads.

    \b
    Examples:
      exctl party list
    """
    names = _SUMMARY if app.output.form == "table" else ("party", *FIELDS)
    columns: dict[str, Any] = {name.replace("_", " "): attrgetter(name) for name in names}
    app.output.rows("parties", app.rows("ListParties"), columns)


@party.command("import", cls=Verb)
@click.argument("file")
@column_options
@date_order_option
@click.option("--dry-run", is_flag=True, help="Only check the file.")
@with_app
def import_parties(app: App, /, file: str, dry_run: bool, **reading: Any) -> None:
    """Create or change parties from a CSV or xlsx file. Any error refuses the whole file.

    The columns are `party`, or `member` and `account`, and the options of `set`. An empty cell
    keeps the stored value.

    \b
    Examples:
      exctl party import parties.csv
    """
    from exchange.services.runtime.peers.parties import PARTIES_MAX

    rows = _read(file, **reading)
    parts = [rows[at : at + PARTIES_MAX] for at in range(0, len(rows), PARTIES_MAX)]
    for validate_only in (True,) if dry_run else (True, False):
        for part in parts:
            app.call("SetParties", parties=part, validate_only=validate_only)
    result = {"checked" if dry_run else "imported": len(rows)}
    app.output.record(result, result)


@party.command("erase", cls=Verb)
@click.argument("whose", metavar="PARTY")
@yes_option
@with_app
def erase(app: App, whose: str, yes: bool) -> None:
    """Erase a party's data. Earlier backups and documents still hold it.

    \b
    Examples:
      exctl party erase alice/ivy --yes
    """
    confirm(f"this erases the party data of {whose}", whose, yes=yes)
    result = {"party": whose, "erased": app.call("EraseParty", party=whose).erased}
    app.output.record(result, result)


def _show(app: App, found: Any) -> None:
    cells = {field.name.replace("_", " "): value for field, value in found.ListFields()}
    app.output.record(found, cells)


def _read(file: str, date_order: str | None, **reading: Any) -> list[dict[str, str]]:
    from exchange.files.tables import read_table, refuse
    from exchange.schedule import dates
    from exchange.schedule.faults import TimeFault

    columns = ("party", "account", *FIELDS)
    table = read_table(file, columns, required=["party"], aliases=_ALIASES, **reading)
    born = (row.cells.get("birth_date", "") for row in table.rows)
    order, seen = dates.date_order(born, date_order or ""), dict[str, int]()
    for row in table.rows:
        cells, where = row.cells, f"row {row.number}, column"
        if account := cells.pop("account", ""):
            cells["party"] += f"/{account}"
        if (first := seen.setdefault(cells["party"], row.number)) != row.number:
            table.errors.append(f"{where} party: {cells['party']} is also in row {first}")
        for name in ("safekeeping_account", "cash_account"):
            if _AS_NUMBER.fullmatch(cells.get(name, "")):
                table.errors.append(f"{where} {name}: is formatted as a number; store it as text")
        try:
            if "birth_date" in cells:
                cells["birth_date"] = dates.parse_date(cells["birth_date"], order).isoformat()
        except TimeFault as fault:
            table.errors.append(f"{where} birth_date: {fault}")
    refuse(file, table.errors or ([] if table.rows else ["has no rows"]))
    return [row.cells for row in table.rows]
