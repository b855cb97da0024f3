"""`exctl clearing`: an account's trades, balances, lots and options."""

from __future__ import annotations

from typing import Any

import click

from cli.commands.clearing.calls import (
    account_option,
    call,
    change,
    from_option,
    rows,
    show,
    to_option,
)
from cli.framework.params import NUMBER, Whole
from cli.framework.verb import App, Verb, member_option, request_id_option, with_app


@click.command("trades", cls=Verb)
@member_option
@account_option
@from_option
@to_option
@with_app
def trades(app: App, /, **fields: Any) -> None:
    """List trade confirmations, one row per side.

    \b
    Examples:
      exctl clearing trades --member alice --from 2027-01-04
    """
    columns = (
        "trade_id trade_date member account symbol side #qty #price #fee #commission "
        "#accrued_interest #net_amount currency settlement_date status"
    )
    show(app, "trades", rows(app, "ListClearedTrades", **fields), columns)


@click.command("balances", cls=Verb)
@member_option
@account_option
@with_app
def balances(app: App, /, **fields: Any) -> None:
    """List settled, pending and trade-date balances.

    \b
    Examples:
      exctl clearing balances --member alice
    """
    columns = "member account asset #settled #pending #total"
    show(app, "balances", rows(app, "ListSettledBalances", **fields), columns)


@click.command("journal", cls=Verb)
@member_option
@account_option
@from_option
@to_option
@with_app
def journal(app: App, /, **fields: Any) -> None:
    """List deposits, dividends, penalties and other movements besides trades.

    \b
    Examples:
      exctl clearing journal --member alice
    """
    columns = "date member account kind asset #amount detail"
    show(app, "entries", rows(app, "ListClearingEntries", **fields), columns)


@click.command("lots", cls=Verb)
@member_option
@account_option
@click.option("--closed", is_flag=True, help="List disposals instead of open lots.")
@with_app
def lots(app: App, /, **fields: Any) -> None:
    """List an account's tax lots.

    \b
    Examples:
      exctl clearing lots --member alice --closed
    """
    columns = "lot_id asset open_date close_date #qty #cost #value #pnl currency"
    show(app, "lots", rows(app, "ListTaxLots", **fields), columns)


@click.command("select-lots", cls=Verb)
@click.argument("lot_ids", nargs=-1)
@member_option
@account_option
@click.option("--method", type=click.Choice(["fifo", "lifo"]), help="From now on.")
@click.option("--trade", "trade_id", type=Whole(1, 2**63 - 1), help="The closing trade.")
@request_id_option
@with_app
def select_lots(app: App, /, **fields: Any) -> None:
    """Set the lot method for later trades, or the lots that one trade closes.

    \b
    Examples:
      exctl clearing select-lots --member alice --method lifo
      exctl clearing select-lots --member alice --trade 42 T17 T9
    """
    change(app, "SelectTaxLots", **fields)


@click.command("set-currency", cls=Verb)
@click.argument("currency")
@member_option
@account_option
@request_id_option
@with_app
def set_currency(app: App, /, currency: str, **fields: Any) -> None:
    """Set the reporting currency of an account's lots, P&L and statements.

    With `none`, each amount is shown in its own currency.

    \b
    Examples:
      exctl clearing set-currency EUR --member alice
    """
    chosen = "" if currency.lower() == "none" else currency
    change(app, "SetReportingCurrency", currency=chosen, **fields)


@click.command("pnl", cls=Verb)
@member_option
@account_option
@from_option
@to_option
@with_app
def pnl(app: App, /, **fields: Any) -> None:
    """Show an account's realised and unrealised P&L and time-weighted return.

    \b
    Examples:
      exctl clearing pnl --member alice --from 2027-01-01
    """
    columns = "currency #value #net_deposits #realised #unrealised #income #return_percent"
    show(app, "results", call(app, "GetPerformance", **fields).results, columns)


@click.command("exercise", cls=Verb)
@click.argument("symbol")
@click.argument("qty", type=NUMBER)
@member_option
@account_option
@click.option("--abandon", is_flag=True, help="Let them lapse at expiry instead.")
@request_id_option
@with_app
def exercise(app: App, /, **fields: Any) -> None:
    """Exercise long options.

    \b
    Examples:
      exctl clearing exercise ABC-C95 2 --member alice
    """
    change(app, "ExerciseOption", **fields)
