"""The verbs of `exctl ledger` that the clearing service answers, for all shards."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import Any

import click

from cli.framework.output import warn
from cli.framework.params import CODE, NUMBER
from cli.framework.verb import App, Verb, reason_option, request_id_option, with_app

asset_option = click.option("--asset", type=CODE, help="Only this currency or coin.")
date_option = click.option("--date", metavar="DATE", help="At the end of this business day.")


@click.command("balance-sheet", cls=Verb)
@asset_option
@date_option
@click.option("--from", "start_date", metavar="DATE", help="Income since; default: the 1st.")
@with_app
def balance_sheet(app: App, /, **fields: str | None) -> None:
    """Show assets, liabilities, equity and income per asset, across all shards.

    \b
    Examples:
      exctl ledger balance-sheet
      exctl ledger balance-sheet --asset USDT --from 2027-01-01 --date 2027-03-31
    """
    _span_shards(app)
    found = app.call("GetBalanceSheet", **fields)
    if app.output.is_table:
        when = f"At the end of {found.date}" if found.closed else f"Now, on {found.date}"
        app.output.note(f"{when}; income since {found.start_date}.")
        rows = [
            (sheet.asset, section, name, Decimal(amount))
            for sheet in found.sheets
            for section, name, amount in _lines(sheet)
        ]
        app.output.table(["asset", "section", "account", "amount"], rows)
    else:
        app.output.record(found, {})
    if fields["asset"] and not found.sheets:
        warn(f"the ledger has no {fields['asset']}; leave out --asset to see what it has")
    for sheet in found.sheets:
        if sheet.equity.startswith("-"):
            warn(f"warning: the venue owes {sheet.equity[1:]} {sheet.asset} more than it has")
        if Decimal(sheet.shortfall or 0):
            missing = f"{sheet.shortfall} {sheet.asset}"
            warn(f"warning: {missing} is missing and not booked; see `exctl funding reconcile`")
        for line in sheet.lines:
            if line.name == "custody:unassigned" and Decimal(line.amount) > 0:
                warn(f"warning: {line.amount} {sheet.asset} came through no custodian")


def _span_shards(app: App) -> None:
    if app.take_shard():
        warn("the general ledger covers all shards, so --shard is ignored")


def _lines(sheet: Any) -> Iterator[tuple[str, str, str]]:
    for section in ("assets", "liabilities", "equity"):
        yield from ((section, x.name, x.amount) for x in sheet.lines if x.section == section)
        yield section, "total", getattr(sheet, section)
        if section == "liabilities":
            yield section, "of which customers", sheet.customers
    yield from (("income", x.name, x.amount) for x in sheet.income)
    yield "income", "total", sheet.net_income


@click.command("journal", cls=Verb)
@asset_option
@click.option("--from", "start_date", metavar="DATE", help="First day.")
@click.option("--to", "end_date", metavar="DATE", help="Last day.")
@with_app
def journal(app: App, /, **fields: str | None) -> None:
    """List the debits and credits behind the balance sheet.

    \b
    Examples:
      exctl ledger journal --from 2027-01-01 --to 2027-01-31 -o csv
    """
    _span_shards(app)
    app.output.rows(
        "lines",
        app.rows("ListJournalLines", page_size=5_000, **fields),
        {
            "date": lambda row: row.date,
            "entry": lambda row: row.entry,
            "kind": lambda row: row.kind,
            "reference": lambda row: row.reference,
            "account": lambda row: row.name,
            "asset": lambda row: row.asset,
            "debit": lambda row: Decimal(row.debit) if row.debit else None,
            "credit": lambda row: Decimal(row.credit) if row.credit else None,
        },
    )


@click.command("move", cls=Verb)
@click.argument("source")
@click.argument("target")
@click.argument("asset", type=CODE)
@click.argument("amount", type=NUMBER)
@reason_option
@request_id_option
@with_app
def move(app: App, /, **fields: str | None) -> None:
    """Move the venue's own money, or record where money is held. A second person must approve.

    SOURCE and TARGET are accounts of the balance sheet, or MEMBER[/ACCOUNT]. --shard says where
    a member gets the money.

    \b
    Examples:
      exctl ledger move house:fees insurance USDT 1000 --reason "top up the fund"
      exctl ledger move custody:vault custody:cold BTC 20 --reason "to cold storage"
    """
    done = app.call("MoveHouseFunds", to_shard=app.take_shard(), **fields)
    app.output.record(done, {"result": done.summary})


@click.command("own", cls=Verb)
@click.argument("owner", metavar="MEMBER[/ACCOUNT]")
@click.option("--remove", is_flag=True, help="Count it as a customer's again.")
@request_id_option
@with_app
def own(app: App, /, **fields: Any) -> None:
    """Count an account's money as the venue's own. A second person must approve.

    \b
    Examples:
      exctl ledger own finance
    """
    _span_shards(app)
    done = app.call("SetOwnAccount", **fields)
    app.output.record(done, {"result": done.summary})


VERBS = balance_sheet, journal, move, own
