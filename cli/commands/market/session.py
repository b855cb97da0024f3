"""`exctl session`: the trading session."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.framework.confirm import confirm
from cli.framework.output import canceled_by
from cli.framework.verb import App, Verb, noun, request_id_option, with_app, yes_option

if TYPE_CHECKING:
    from exchange.client import AsyncClient

session = noun("session", "Open and close trading.")


@session.command("open", cls=Verb)
@click.argument("symbol", default="")
@request_id_option
@with_app
def open_session(app: App, symbol: str, request_id: str | None) -> None:
    """Open one instrument, or all closed instruments.

    \b
    Examples:
      exctl session open
      exctl session open ABC
    """

    async def work(client: AsyncClient) -> None:
        told = await client.open_session(symbol, request_id=request_id)
        app.output.record(told, {"opened": ", ".join(told.symbols)})

    app.run(work)


@session.command("close", cls=Verb)
@click.argument("symbol", default="")
@yes_option
@request_id_option
@with_app
def close_session(app: App, symbol: str, yes: bool, request_id: str | None) -> None:
    """Close one instrument. Without SYMBOL, close the market and end the trading day.

    \b
    Examples:
      exctl session close ABC
      exctl session close --yes
    """
    would = app.run(
        lambda client: client.close_session(symbol, validate_only=True, request_id=request_id)
    )
    what = symbol or "the market (the trading day ends)"
    count = would.canceled_count
    confirm(f"closes {what}; up to {count} orders expire", symbol or "market", yes=yes)

    async def work(client: AsyncClient) -> None:
        told = await client.close_session(symbol, request_id=request_id)
        cells = {"closed": ", ".join(told.symbols), "orders ended": canceled_by(told)}
        app.output.record(told, cells)

    app.run(work)
