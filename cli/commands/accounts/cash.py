"""`exctl cash`: deposits and withdrawals of cash and securities."""

from __future__ import annotations

from decimal import Decimal

import click

from cli.framework.output import warn
from cli.framework.params import CODE, NUMBER
from cli.framework.verb import App, Verb, noun, reason_option, request_id_option, with_app
from exchange.model.spelling import suggestion

cash = noun("cash", "Deposit and withdraw cash and securities.")


@cash.command("adjust", cls=Verb, context_settings={"ignore_unknown_options": True})
@click.argument("member")
@click.argument("account")
@click.argument("currency", type=CODE)
@click.argument("amount", type=NUMBER)
@reason_option
@request_id_option
@with_app
def adjust(
    app: App, /, member: str, account: str, reason: str, request_id: str | None, **money: str
) -> None:
    """Record a deposit, or a withdrawal if AMOUNT is negative.

    \b
    Examples:
      exctl cash adjust alice alice USD 10000 --reason "wire 4711"
      exctl cash adjust alice alice USD -250.50 --reason "payout"
    """
    currency, amount = money["currency"], Decimal(money["amount"])
    listed = app.run(lambda client: client.list_instruments())
    traded = {code for row in listed for code in (row.currency, row.base_asset)}
    if currency not in traded:
        warn(f"warning: no instrument is quoted in {currency}{suggestion(currency, traded)}")
    told = app.run(
        lambda client: client.adjust_cash(
            member, account, currency, amount, reason=reason, request_id=request_id
        )
    )
    app.output.record(told, {"account": f"{member}/{account}", currency: amount})


@cash.command("deliver", cls=Verb, context_settings={"ignore_unknown_options": True})
@click.argument("member")
@click.argument("account")
@click.argument("symbol")
@click.argument("qty", type=NUMBER)
@click.option("--price", type=NUMBER, default="0", help="Cost basis per unit.")
@reason_option
@request_id_option
@with_app
def deliver(
    app: App, /, member: str, account: str, reason: str, request_id: str | None, **terms: str
) -> None:
    """Deposit securities, or withdraw them if QTY [units] is negative.

    \b
    Example:
      exctl cash deliver alice alice ABC 100 --price 10.50 --reason "transfer in"
    """
    from exchange.client import decimal_of, price_units

    symbol = terms["symbol"]
    decimals = app.run(lambda client: client.qty_decimals(symbol))
    qty = app.units.read(terms["qty"], decimals, "QTY", symbol)
    price = price_units(terms["price"])
    told = app.run(
        lambda client: client.adjust_position(
            member, account, symbol, qty, price=price, reason=reason, request_id=request_id
        )
    )
    app.output.record(told, {"account": f"{member}/{account}", symbol: decimal_of(qty, decimals)})
