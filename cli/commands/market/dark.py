"""`exctl dark`: the dark midpoint book of an instrument."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.framework.confirm import confirm
from cli.framework.output import enum_name
from cli.framework.params import Whole
from cli.framework.scales import InstrumentScale, Scales, scales_of
from cli.framework.times import LENGTH, show_span, show_time
from cli.framework.verb import App, Verb, noun, request_id_option, with_app, yes_option

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import (
        CrossingSession,
        DarkRules,
        Indication,
        SubscribeIndicationsResponse,
    )

dark = noun("dark", "Manage dark midpoint books.")
rules = noun("rules", "Set and show a dark book's rules.")
dark.add_command(rules)


@rules.command("set", cls=Verb)
@click.argument("symbol")
@click.option(
    "--min-block", metavar="QTY", help="Minimum order size; initially 10000 smallest units."
)
@click.option("--continuous/--no-continuous", default=None, help="Match continuously.")
@click.option("--cross-every", type=LENGTH, help="Interval between crossing sessions: 15m.")
@click.option("--no-cross", is_flag=True, help="Hold no crossing sessions.")
@click.option("--show-side/--hide-side", default=None, help="Whether indications show the side.")
@click.option("--close", is_flag=True, help="Close the dark book and cancel its orders.")
@yes_option
@request_id_option
@with_app
def rules_set(
    app: App,
    /,
    symbol: str,
    min_block: str | None,
    continuous: bool | None,
    cross_every: int | None,
    no_cross: bool,
    show_side: bool | None,
    close: bool,
    yes: bool,
    request_id: str | None,
) -> None:
    """Open an instrument's dark book or change its rules. Other rules stay as they are.

    \b
    Examples:
      exctl dark rules set ABC --min-block 5000 --cross-every 15m
      exctl dark rules set ABC --no-continuous --cross-every 5m --show-side
      exctl dark rules set ABC --close --yes
    """
    if no_cross and cross_every is not None:
        raise click.UsageError("--cross-every and --no-cross exclude each other")

    async def resting(client: AsyncClient) -> int:
        from exchange.model.enums import BookKind

        orders = await client.list_orders(symbol=symbol, live_only=True)
        return sum(int(row.book) == BookKind.DARK for row in orders)

    async def work(client: AsyncClient) -> None:
        from exchange.client import quantity_units

        wanted = (await client.dark_book(symbol)).rules
        wanted.is_open = not close
        if min_block is not None:
            scale = await client.qty_decimals(symbol)
            wanted.min_block_qty = quantity_units(min_block, scale)
        if continuous is not None:
            wanted.is_continuous = continuous
        if cross_every is not None or no_cross:
            wanted.cross_interval_ns = cross_every or 0
        if show_side is not None:
            wanted.shows_side = show_side
        told = await client.set_dark_rules(symbol, wanted, request_id=request_id)
        app.output.record(told, {"symbol": symbol, **await _cells(client, symbol, wanted)})

    if close:
        count = app.run(resting)
        confirm(f"closes the dark book of {symbol}; {count} orders are canceled", symbol, yes=yes)
    app.run(work)


@rules.command("show", cls=Verb)
@click.argument("symbol")
@with_app
def rules_show(app: App, symbol: str) -> None:
    """Show a dark book's rules, next crossing session and current indications.

    \b
    Example:
      exctl dark rules show ABC
    """

    async def work(client: AsyncClient) -> None:
        told = await client.dark_book(symbol)
        scale = InstrumentScale.of(await client.get_instrument(symbol))
        standing = [_interest(row, scale) for row in told.indications]
        cells = {
            "symbol": symbol,
            **await _cells(client, symbol, told.rules),
            "next session": show_time(told.next_cross_ns),
            "indications": ", ".join(standing) or "none",
        }
        app.output.record(told, cells)

    app.run(work)


@dark.command("indications", cls=Verb)
@click.argument("symbol", default="")
@click.option("--limit", type=Whole(1), help="Stop after this many updates.")
@with_app
def indications(app: App, symbol: str, limit: int | None) -> None:
    """Follow indications of interest and crossing sessions, by default of all instruments.

    The first message is a snapshot and the rest are updates.

    \b
    Examples:
      exctl dark indications ABC
      exctl -o jsonl dark indications --limit 10
    """

    async def work(client: AsyncClient) -> None:
        scales = scales_of(await client.list_instruments())
        count = 0
        stream = client.indications(symbol)
        try:
            async for message in stream:
                count += 1
                app.output.item(message, _line(message, scales))
                if count == limit:
                    return
        finally:
            await stream.aclose()

    app.run(work)


def _line(message: SubscribeIndicationsResponse, scales: Scales) -> str:
    told = [f"{row.symbol} {_interest(row, scales[row.symbol])}" for row in message.indications]
    told += [_session(row, scales[row.symbol]) for row in message.crossings]
    if message.snapshot:
        return f"{message.seq} standing: {', '.join(told) or 'none'}"
    return f"{message.seq} {', '.join(told)}"


def _interest(row: Indication, scale: InstrumentScale) -> str:

    side = enum_name(row, "side") or "either side"
    return f"{side} {scale.qty(row.qty):f}" if row.qty else f"{side} gone"


def _session(row: CrossingSession, scale: InstrumentScale) -> str:

    volume = scale.qty(int(row.volume))
    return f"{row.symbol} crossed {volume:f} @ {scale.price(row.price):f}"


async def _cells(client: AsyncClient, symbol: str, told: DarkRules) -> dict[str, object]:
    from exchange.client import decimal_of

    block = decimal_of(told.min_block_qty, await client.qty_decimals(symbol))
    interval = told.cross_interval_ns
    return {
        "dark book": "open" if told.is_open else "closed",
        "smallest block": f"{block:f}",
        "continuous": "yes" if told.is_continuous else "no",
        "crossing sessions": f"every {show_span(interval)}" if interval else "none",
        "indications show the side": "yes" if told.shows_side else "no",
    }
