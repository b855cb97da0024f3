"""`exctl cash`: deposits and withdrawals of cash and securities."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import click

from cli.commands.accounts.obligations import exercise, owe, owed
from cli.framework.output import TABLE, warn
from cli.framework.params import CODE, NUMBER
from cli.framework.scales import InstrumentScale
from cli.framework.times import DATE
from cli.framework.verb import App, Verb, noun, reason_option, request_id_option, with_app
from exchange.model.notation.price_scale import PriceScale
from exchange.model.notation.spelling import suggestion

if TYPE_CHECKING:
    from exchange.client import AsyncClient


cash = noun("cash", "Deposit and withdraw cash and securities.")
cash.add_command(owe)
cash.add_command(owed)
cash.add_command(exercise)


def _basis_options(command: Callable[..., None]) -> Callable[..., None]:
    acquired = click.option("--acquired", type=DATE, help="Purchase date, for the tax lot.")
    cost = click.option("--cost", type=NUMBER, help="Total cost, for the tax lot.")
    return acquired(cost(command))


def _with_basis(reason: str, amount: Decimal | int, given: dict[str, Any]) -> str:
    from exchange.client.lot_basis import LotBasis

    day, cost = given["acquired"], given["cost"]
    if (day or cost) and amount <= 0:
        raise click.UsageError(
            "--acquired and --cost are for deposits; a withdrawal leaves at cost"
        )
    if day and day > datetime.now(UTC).date() + timedelta(days=1):  # any time zone's today
        raise click.BadParameter(f"{day} is in the future", param_hint="--acquired")
    try:
        return LotBasis(day, Decimal(cost) if cost else None).added_to(reason)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--cost") from error


@cash.command("adjust", cls=Verb, context_settings={"ignore_unknown_options": True})
@click.argument("member")
@click.argument("account")
@click.argument("currency", type=CODE)
@click.argument("amount", type=NUMBER)
@_basis_options
@reason_option
@request_id_option
@with_app
def adjust(
    app: App, /, member: str, account: str, reason: str, request_id: str | None, **money: Any
) -> None:
    """Record a deposit, or a withdrawal if AMOUNT is negative.

    \b
    Examples:
      exctl cash adjust alice alice USD 10000 --reason "wire 4711"
      exctl cash adjust alice alice USD -250.50 --reason "payout"
    """
    currency, amount = money["currency"], Decimal(money["amount"])
    listed = app.run(lambda client: client.list_instruments())
    is_coin = any(row.base_asset == currency for row in listed)
    if (money["acquired"] or money["cost"]) and not is_coin:
        raise click.UsageError(f"{currency} has no pair, so it has no tax lots to date or cost")
    reason = _with_basis(reason, amount, money)
    traded = {code for row in listed for code in (row.currency, row.base_asset)}
    if currency not in traded:
        warn(f"warning: no instrument is quoted in {currency}{suggestion(currency, traded)}")
    told = _book(
        app,
        (member, account, currency, -amount),
        lambda client: client.adjust_cash(
            member, account, currency, amount, reason=reason, request_id=request_id
        ),
    )
    app.output.record(told, {"account": f"{member}/{account}", **_change(app, currency, amount)})
    if amount < 0:
        app.run(_warn_of_payment_alarms)


@cash.command("deliver", cls=Verb, context_settings={"ignore_unknown_options": True})
@click.argument("member")
@click.argument("account")
@click.argument("symbol")
@click.argument("qty", type=NUMBER)
@click.option("--price", type=NUMBER, help="Cost basis per unit.")
@_basis_options
@reason_option
@request_id_option
@with_app
def deliver(
    app: App, /, member: str, account: str, reason: str, request_id: str | None, **terms: Any
) -> None:
    """Deposit securities, or withdraw them if QTY [units] is negative.

    \b
    Examples:
      exctl cash deliver alice alice ABC 100 --price 10.50 --reason "transfer in"
      exctl cash deliver alice alice ABC 100 --acquired 2020-03-02 --cost 1054.95 --reason "in"
    """
    from exchange.client import decimal_of

    symbol = terms["symbol"]
    decimals = app.run(lambda client: client.qty_decimals(symbol))
    qty = app.booked_quantity(terms["qty"], decimals, "QTY", symbol)
    price, reason = terms["price"] or 0, _with_basis(reason, qty, terms)
    if terms["cost"] and not price:  # the engine keeps a cost of its own, for `portfolio`
        listed = app.run(lambda client: client.get_instrument(symbol))
        each = Decimal(terms["cost"]) / decimal_of(qty, decimals) / listed.contract_multiplier
        price = f"{each:.{PriceScale.of(listed).decimals}f}"
    told = _book(
        app,
        (member, account, symbol, decimal_of(-qty, decimals)),
        lambda client: client.adjust_position(
            member, account, symbol, qty, price=price, reason=reason, request_id=request_id
        ),
    )
    change = _change(app, symbol, decimal_of(qty, decimals))
    app.output.record(told, {"account": f"{member}/{account}", **change})


def _change(app: App, asset: str, amount: Decimal) -> dict[str, object]:
    """The cell for a booking, which people must not take for the balance."""
    if app.output.form != TABLE:
        return {asset: amount}
    return {"debited" if amount < 0 else "credited": f"{asset} {amount.copy_abs():f}"}


@cash.command("transfer", cls=Verb)
@click.argument("source")
@click.argument("target")
@click.argument("asset", type=CODE)
@click.argument("amount", type=NUMBER)
@click.option("--position", is_flag=True, help="ASSET is an instrument's symbol.")
@click.option("--price", type=NUMBER, help="With --position: the receiver's cost per unit.")
@click.option("--settles", default="", metavar="NAME", help="Ends what `cash owe` recorded.")
@reason_option
@request_id_option
@with_app
def transfer(
    app: App, /, asset: str, amount: str, position: bool, reason: str, **given: str
) -> None:
    """Move a balance or a position atomically. SOURCE and TARGET are MEMBER or MEMBER/ACCOUNT.

    \b
    Examples:
      exctl cash transfer alice bob/savings BTC 0.25 --reason "gift"
      exctl cash transfer alice bob ABC 100 --position --price 10.50 --reason "give-up"
    """
    from exchange.client import price_units, quantity_units
    from exchange.client.messages import TransferLeg

    if Decimal(amount) <= 0:
        raise click.UsageError(f"AMOUNT {amount} must be above 0")
    if house := next((given[x] for x in ("source", "target") if ":" in given[x]), ""):
        raise click.UsageError(f"{house} is not a member's account; use `exctl ledger move`")
    if position:
        scale = InstrumentScale.of(app.run(lambda client: client.get_instrument(asset)))
        qty = quantity_units(amount, scale.qty_decimals)
        price = price_units(given["price"] or 0, scale.prices)
        legs = [
            TransferLeg(symbol=asset, qty=-qty),
            TransferLeg(symbol=asset, qty=qty, price=price),
        ]
    elif given["price"]:
        raise click.UsageError("--price needs --position")
    else:
        legs = [TransferLeg(asset=asset, amount=f"{sign}{Decimal(amount):f}") for sign in ("-", "")]
    for leg, name in zip(legs, ("source", "target"), strict=True):
        leg.member, _, leg.account = given[name].partition("/")
        if not leg.member:
            raise click.UsageError(f"{name.upper()} needs a member")
    told = _book(
        app,
        (legs[0].member, legs[0].account, asset, Decimal(amount)),
        lambda client: client.transfer(
            legs, reason, settles=given["settles"], request_id=given["request_id"]
        ),
    )
    app.output.record(told, {"from": given["source"], "to": given["target"], asset: amount})


@cash.command("hold", cls=Verb)
@click.argument("member")
@click.argument("account")
@click.argument("asset", type=CODE)
@click.argument("amount", type=NUMBER)
@request_id_option
@with_app
def hold(
    app: App, member: str, account: str, asset: str, amount: str, request_id: str | None
) -> None:
    """Bar AMOUNT from withdrawal; it can still be traded. Replaces an earlier hold; 0 clears it.

    \b
    Examples:
      exctl cash hold alice alice USD 2500
    """
    told = app.run(
        lambda client: client.set_withdrawal_hold(
            member, asset, Decimal(amount), account=account, request_id=request_id
        )
    )
    app.output.record(told, {"account": f"{member}/{account}", f"{asset} held": amount})


async def _warn_of_payment_alarms(client: AsyncClient) -> None:
    """No stop holds a debit, but staff may pay by hand on it. The debit is booked by now."""
    from exchange.client import ClientError

    try:
        services = await client.services()
    except ClientError as error:
        warn(f"warning: the debit is booked, but funding's alarms are unknown: {error.message}")
        return
    for alarm in sorted({text for one in services if one.name == "funding" for text in one.alarms}):
        warn(f"warning: pay nothing out for this debit while funding has an alarm: {alarm}")


def _book[R](
    app: App, debit: tuple[str, str, str, Decimal], send: Callable[[AsyncClient], Awaitable[R]]
) -> R:
    """Send a booking. If the account lacks the amount of `debit`, the error gives the figures."""
    from exchange.client import ClientError
    from exchange.client.rejections import explain_shortfall, lacks_figures

    async def work(client: AsyncClient) -> R:
        try:
            return await send(client)
        except ClientError as error:
            if lacks_figures(error):
                with suppress(ClientError):  # the rejection is reported without figures
                    message = await explain_shortfall(client, *debit)
                    error.fault = replace(error.fault, message=message)
            raise

    return app.run(work)
