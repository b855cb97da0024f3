"""`exctl ipo`: the opening call of a new listing (RULEBOOK R6.7)."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.commands.market.auction import call_cells
from cli.framework.output import enum_name
from cli.framework.scales import InstrumentScale
from cli.framework.verb import App, Verb, member_option, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient

ipo = noun("ipo", "Collect orders for a new listing, and open it.")


@ipo.command("start", cls=Verb)
@click.argument("symbol")
@request_id_option
@with_app
def start(app: App, symbol: str, request_id: str | None) -> None:
    """Collect orders in an instrument that has never traded. Only `ipo release` opens it.

    \b
    Example:
      exctl ipo start NEW
    """
    told = app.call("StartIpo", symbol=symbol, request_id=request_id)
    app.output.record(told, {"symbol": symbol, "ipo": "collecting orders"})


@ipo.command("show", cls=Verb)
@click.argument("symbol")
@member_option
@with_app
def show(app: App, symbol: str, member: str | None) -> None:
    """Show the indicative price, volume and imbalance. Needs no operator rights.

    \b
    Example:
      exctl ipo show NEW
    """

    async def work(client: AsyncClient) -> None:
        scale = InstrumentScale.of(await client.get_instrument(symbol))
        (status,) = await client.trading_status(symbol)
        state = "collecting orders" if status.ipo else "none"
        app.output.record(status, {"ipo": state, **call_cells(status, scale)})

    app.run(work, member=member)


@ipo.command("release", cls=Verb)
@click.argument("symbol")
@request_id_option
@with_app
def release(app: App, symbol: str, request_id: str | None) -> None:
    """Uncross the call and start continuous trading.

    \b
    Example:
      exctl ipo release NEW
    """

    async def work(client: AsyncClient) -> None:
        told = await client.release_ipo(symbol, request_id=request_id)
        listed = await client.get_instrument(symbol)
        price = InstrumentScale.of(listed).price(listed.last_px) if listed.last_px else "none"
        cells = {"symbol": symbol, "phase": enum_name(listed, "phase"), "last price": price}
        app.output.record(told, cells)

    app.run(work)
