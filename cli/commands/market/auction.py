"""`exctl auction`: auction calls (RULEBOOK R6)."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

import click

from cli.commands.market.trading_status import follow_status
from cli.framework import exit_codes
from cli.framework.output import enum_name, warn
from cli.framework.params import Whole
from cli.framework.scales import InstrumentScale
from cli.framework.times import show_time
from cli.framework.verb import App, Verb, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient

KINDS = ("opening", "closing", "volatility")
auction = noun("auction", "Run and inspect auctions.")


@auction.command("start", cls=Verb)
@click.argument("symbol")
@click.argument("kind", type=click.Choice(KINDS))
@request_id_option
@with_app
def start(app: App, symbol: str, kind: str, request_id: str | None) -> None:
    """Start an auction call. It runs until `auction uncross` or the next scheduled step.

    \b
    Example:
      exctl auction start ABC opening
    """
    from exchange.model.enums import Phase

    async def work(client: AsyncClient) -> None:
        phase = Phase[f"{kind.upper()}_AUCTION"]
        told = await client.set_phase(symbol, phase, request_id=request_id)
        app.output.record(told, {"symbol": symbol, "phase": phase.name.lower()})

    app.run(work)


@auction.command("show", cls=Verb)
@click.argument("symbol")
@with_app
def show(app: App, symbol: str) -> None:
    """Show an auction's phase, end time, indicative price, volume and imbalance.

    \b
    Examples:
      exctl auction show ABC
    """

    async def work(client: AsyncClient) -> None:
        told = await client.trading_state(symbol)
        app.output.record(
            told, _cells(told, InstrumentScale.of(await client.get_instrument(symbol)))
        )

    app.run(work)


@auction.command("set", cls=Verb)
@click.argument("symbol")
@click.option(
    "--min-closing",
    required=True,
    metavar="QTY",
    help="Minimum volume that sets a closing price; 0 = any.",
)
@request_id_option
@with_app
def auction_set(app: App, symbol: str, min_closing: str, request_id: str | None) -> None:
    """Set the minimum volume for the closing auction to determine the closing price.

    Below it, the closing price is the average price of the last trades.

    \b
    Example:
      exctl auction set ABC --min-closing 100
    """

    async def work(client: AsyncClient) -> None:
        from exchange.client import quantity_units

        rules = (await client.trading_state(symbol)).rules
        rules.min_closing_qty = quantity_units(min_closing, await client.qty_decimals(symbol))
        told = await client.set_trading_rules(symbol, rules, request_id=request_id)
        app.output.record(told, {"symbol": symbol, "minimum closing volume": min_closing})

    app.run(work)


@auction.command("watch", cls=Verb)
@click.argument("symbols", nargs=-1, required=True, metavar="SYMBOL...")
@click.option("--limit", type=Whole(1), help="Stop after this many updates.")
@with_app
def auction_watch(app: App, symbols: tuple[str, ...], limit: int | None) -> None:
    """Follow indicative price, volume and imbalance. Needs no operator rights.

    \b
    Example:
      exctl auction watch ABC
    """
    follow_status(app, symbols, limit)


@auction.command("uncross", cls=Verb)
@click.argument("symbol")
@request_id_option
@with_app
def uncross(app: App, symbol: str, request_id: str | None) -> None:
    """Uncross the running auction now and move to the next phase.

    \b
    Example:
      exctl auction uncross ABC
    """
    from exchange.model.enums import Phase

    follows = {
        Phase.OPENING_AUCTION: Phase.CONTINUOUS,
        Phase.CLOSING_AUCTION: Phase.POST_CLOSE,
        Phase.VOLATILITY_AUCTION: Phase.CONTINUOUS,
    }

    async def work(client: AsyncClient) -> bool:
        following = follows.get(Phase((await client.trading_state(symbol)).phase))
        if following is None:
            return False
        await client.set_phase(symbol, following, request_id=request_id)
        told = await client.trading_state(symbol)
        app.output.record(told, {"symbol": symbol, "phase": enum_name(told, "phase")})
        return True

    if not app.run(work):
        warn(f"WRONG_PHASE: {symbol} is not in an auction call")
        sys.exit(exit_codes.REFUSED)


def call_cells(told: Any, scale: InstrumentScale) -> dict[str, object]:
    """The phase and what a call indicates, from a trading state or status."""
    side = enum_name(told, "imbalance_side")
    imbalance = scale.qty(int(told.imbalance_qty or 0))
    return {
        "phase": enum_name(told, "phase"),
        "indicative price": scale.price(told.indicative_px) if told.indicative_px else "none",
        "indicative volume": scale.qty(int(told.indicative_volume or 0)),
        "imbalance": f"{side} {imbalance:f}" if side else "none",
    }


def _cells(told: Any, scale: InstrumentScale) -> dict[str, object]:
    least = told.rules.min_closing_qty
    return {
        **call_cells(told, scale),
        "call ends": show_time(told.call_end_ns),
        "extended": "yes" if told.is_extended else "no",
        **({"minimum closing volume": scale.qty(least)} if least else {}),
    }
