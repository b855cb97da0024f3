"""`exctl action`: corporate actions."""

from __future__ import annotations

from typing import Any

import click

from cli.commands.clearing.calls import account_option, change, rows, show
from cli.framework import exit_codes
from cli.framework.output import warn
from cli.framework.params import NUMBER, Whole
from cli.framework.verb import App, Verb, member_option, noun, request_id_option, with_app

action = noun("action", "Corporate actions: dividends, splits, mergers.")
KINDS = (
    "cash_dividend",
    "special_dividend",
    "stock_dividend",
    "split",
    "merger",
    "symbol_change",
    "spin_off",
    "rights",
    "write_off",
)


@action.command("announce", cls=Verb)
@click.argument("symbol")
@click.argument("kind", type=click.Choice(KINDS))
@click.option(
    "--ex",
    "ex_date",
    metavar="DATE",
    help="Ex-date; today takes effect at once. Default: from --record and --pay.",
)
@click.option(
    "--record", "record_date", metavar="DATE", help="Default: when the last cum trade settles."
)
@click.option("--pay", "pay_date", metavar="DATE", help="Default: the record date.")
@click.option("--amount", type=NUMBER, help="Cash per share.")
@click.option(
    "--ratio",
    metavar="NEW:OLD",
    help="Or a decimal. For a stock dividend, spin-off or rights, RECEIVED:HELD.",
)
@click.option(
    "--new-symbol",
    "--into",
    metavar="SYMBOL",
    help="The new symbol, acquirer, spun-off share or right.",
)
@click.option(
    "--withholding", "withholding_percent", metavar="PERCENT", help="Tax withheld from a dividend."
)
@click.option(
    "--cost-percent",
    metavar="PERCENT",
    help="The part of each lot's cost that moves to a spin-off or rights.",
)
@request_id_option
@with_app
def announce(app: App, /, request_id: str | None, **terms: Any) -> None:
    """Schedule a corporate action.

    \b
    Examples:
      exctl action announce ABC cash-dividend --amount 0.25 --ex 2027-02-01 --pay 2027-02-15
      exctl action announce ABC split --ratio 1:10 --ex 2027-03-01
      exctl action announce XYZ merger --into ABC --ratio 1:5 --amount 4 --ex 2027-04-01
      exctl action announce ABC split --ratio 10:1 --record 2027-06-03 --pay 2027-06-04
      exctl action announce ABC spin-off --into XYZ --ratio 0.241917 --ex 2027-07-01
    """
    try:
        change(app, "AnnounceCorporateAction", action=terms, request_id=request_id)
    except SystemExit as end:
        if end.code == exit_codes.UNREACHABLE and terms["kind"] != "symbol_change":
            symbol = terms["symbol"].upper()
            warn(
                "when clearing answers, announce this again unless `exctl action list` has it. If "
                f"the ex-date comes first, run `exctl halt {symbol} --reason TEXT`, or {symbol} "
                "trades on its old terms"
            )
        raise


@action.command("cancel", cls=Verb)
@click.argument("action_id", type=Whole(1, 2**63 - 1))
@request_id_option
@with_app
def cancel(app: App, /, **fields: Any) -> None:
    """Withdraw a corporate action before its ex-date.

    \b
    Examples:
      exctl action cancel 3
    """
    change(app, "CancelCorporateAction", **fields)


@action.command("list", cls=Verb)
@with_app
def list_actions(app: App, /) -> None:
    """List corporate actions.

    \b
    Examples:
      exctl action list
    """
    columns = (
        "id symbol kind #amount ratio new_symbol "
        "announcement_date ex_date record_date pay_date status"
    )
    show(app, "actions", rows(app, "ListCorporateActions"), columns)


@action.command("entitlements", cls=Verb)
@member_option
@account_option
@with_app
def entitlements(app: App, /, **fields: Any) -> None:
    """List dividends and merger cash that are not yet paid.

    \b
    Examples:
      exctl action entitlements --member alice
    """
    columns = "action_id member account symbol #qty #claim_qty #amount currency pay_date #withheld"
    show(app, "entitlements", rows(app, "ListEntitlements", **fields), columns)
