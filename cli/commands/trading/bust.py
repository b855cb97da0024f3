"""`exctl bust` and `exctl correct`: trades that must not stand (RULEBOOK R9.4).

Room: the trade is shown, with who made it, before anybody is asked. Where the exchange would refuse
now but a request_id was given, the command may have been carried out under it already: then it is
sent as it is, and the answer tells.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

import click

from cli.framework.confirm import confirm
from cli.framework.verb import App, Verb, reason_option, request_id_option, with_app, yes_option

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Instrument, TradeParties

    Look = Callable[[AsyncClient], Awaitable[TradeParties]]


@click.command("bust", cls=Verb)
@click.argument("trade_id", type=click.IntRange(1))
@reason_option
@yes_option
@request_id_option
@with_app
def bust(app: App, trade_id: int, reason: str, yes: bool, request_id: str | None) -> None:
    """Undo a trade of this trading day: positions, money and fees; its orders stay.

    \b
    Example:
      exctl bust 4711 --reason "clearly erroneous"
    """

    async def look(client: AsyncClient) -> TradeParties:
        told = await client.bust_trade(trade_id, reason, validate_only=True, request_id=request_id)
        return told.trade

    impact = f"{_described(*_found(app, look))}: will be undone for both sides"
    confirm(impact, str(trade_id), yes=yes)
    told = app.run(lambda client: client.bust_trade(trade_id, reason, request_id=request_id))
    app.output.record(told, {"busted": trade_id})


@click.command("correct", cls=Verb)
@click.argument("trade_id", type=click.IntRange(1))
@click.option("--price", help="New price, a decimal number.")
@click.option("--qty", type=click.IntRange(1), help="New quantity, at most the executed one.")
@reason_option
@yes_option
@request_id_option
@with_app
def correct(
    app: App,
    /,
    trade_id: int,
    price: str | None,
    qty: int | None,
    reason: str,
    yes: bool,
    request_id: str | None,
) -> None:
    """Give a trade of this trading day another price or quantity.

    \b
    Example:
      exctl correct 4711 --price 100.25 --reason "agreed with both sides"
    """
    from exchange.client import decimal_of, decimal_price, price_units

    if price is None and qty is None:
        raise click.UsageError("name --price, --qty or both")
    units = price_units(price) if price is not None else 0

    async def look(client: AsyncClient) -> TradeParties:
        told = await client.correct_trade(
            trade_id,
            reason,
            price=units,
            qty=qty or 0,
            validate_only=True,
            request_id=request_id,
        )
        return told.trade

    trade, instrument = _found(app, look)
    now_qty = decimal_of(qty or trade.qty, instrument.qty_decimals)
    now_price = decimal_price(units or trade.price)
    impact = f"{_described(trade, instrument)}: will be {now_qty} at {now_price} for both sides"
    confirm(impact, str(trade_id), yes=yes)
    told = app.run(
        lambda client: client.correct_trade(
            trade_id, reason, price=units, qty=qty or 0, request_id=request_id
        )
    )
    app.output.record(told, {"corrected": trade_id})


def _found(app: App, look: Look) -> tuple[TradeParties, Instrument]:
    """The trade that would be changed."""

    async def work(client: AsyncClient) -> tuple[TradeParties, Instrument]:
        trade = await look(client)
        return trade, await client.get_instrument(trade.symbol)

    return app.run(work)


def _described(trade: TradeParties, instrument: Instrument) -> str:
    from exchange.client import decimal_of, decimal_price

    qty, price = decimal_of(trade.qty, instrument.qty_decimals), decimal_price(trade.price)
    return (
        f"trade {trade.trade_id}, {trade.symbol} {qty} at {price}, "
        f"{trade.buyer}/{trade.buyer_account} bought from {trade.seller}/{trade.seller_account}"
    )
