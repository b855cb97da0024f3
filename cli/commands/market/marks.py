"""`exctl marks`: mark and index prices from outside (RULEBOOK R16.5)."""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING

import click

from cli.framework.manual_price import ask_about_price
from cli.framework.params import NUMBER
from cli.framework.times import LENGTH, show_span, show_time
from cli.framework.verb import (
    App,
    Verb,
    member_option,
    noun,
    request_id_option,
    with_app,
    yes_option,
)

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Mark

marks = noun("marks", "Supply and show the prices that positions are valued at.")


@marks.command("set", cls=Verb)
@click.argument("symbol")
@click.option("--mark", type=NUMBER, help="Replaces the mark from trades and quotes.")
@click.option("--index", type=NUMBER, help="Index price, for perpetuals and stops.")
@click.option("--scenarios", metavar="P1,...,P10", help="An option's prices for portfolio margin.")
@click.option(
    "--valid", "valid_ns", type=LENGTH, default="1m", show_default=True, help="Validity period."
)
@click.option("--clear", is_flag=True, help="Remove the supplied prices.")
@click.option("--from-sources", is_flag=True, help="Take the price of the consolidator's sources.")
@yes_option
@request_id_option
@with_app
def set_marks(
    app: App,
    /,
    symbol: str,
    valid_ns: int,
    clear: bool,
    from_sources: bool,
    yes: bool,
    request_id: str | None,
    **prices: str,
) -> None:
    """Replace an instrument's supplied prices.

    A price more than 5 % from the last one shows the liquidations and losses that it would cause,
    and needs confirmation.

    \b
    Examples:
      exctl marks set BTC-PERP --mark 60010.5 --index 60000 --valid 30s
      exctl marks set BTC-PERP --from-sources
      exctl marks set BTC-PERP --clear
    """
    from exchange.client.messages import Mark

    if any(prices.values()) + clear + from_sources != 1:
        raise click.UsageError(
            "give --mark, --index or --scenarios, or else --clear or --from-sources"
        )
    scenarios = (prices["scenarios"] or "").replace(",", " ").split()
    row = Mark(
        symbol=symbol, mark_price=prices["mark"], index_price=prices["index"], scenarios=scenarios
    )
    if from_sources:
        row = app.run(lambda client: _sources_price(client, symbol))
    ask_about_price(app, lambda client: _far_price(client, row, valid_ns), symbol, yes=yes)
    told = app.run(lambda client: client.set_marks([row], valid_ns, request_id=request_id))
    state = "removed" if clear else f"valid for {show_span(valid_ns)}"
    taken = {"index": row.index_price} if from_sources else {}
    app.output.record(told, {"symbol": symbol, **taken, "supplied prices": state})


async def _far_price(client: AsyncClient, row: Mark, valid_ns: int) -> tuple[str, str]:
    from exchange.client.errors import RefusedError

    try:
        await client.set_marks([row], valid_ns, manual=True, validate_only=True)
    except RefusedError as refusal:
        if refusal.reason != "FAR_PRICE":
            raise
        return refusal.fault.metadata["impact"], refusal.fault.metadata["edition"]
    return "", ""


async def _sources_price(client: AsyncClient, symbol: str) -> Mark:
    from exchange.client.messages import Mark
    from exchange.model.notation.price_scale import PriceScale

    scale = PriceScale.of(await client.get_instrument(symbol))
    market = next((x for x in await client.consolidated_markets() if symbol in x.supplies), None)
    if market is None:
        raise click.ClickException(f"no index of the consolidator supplies {symbol}; give --index")
    if not (found := market.book.index_price or market.median_price):
        raise click.ClickException(
            f"no source of {symbol} has a usable price, or the middle two are over 10 % apart; "
            f"see `exctl consolidated sources {market.book.symbol}`, or give --index"
        )
    price = scale.steps.text(round(Decimal(found) / scale.steps.decimal(1)))
    is_mark = market.supplies[symbol] == "mark"
    return Mark(symbol=symbol, index_price=price, mark_price=price if is_mark else "")


@marks.command("show", cls=Verb)
@click.argument("symbols", nargs=-1, metavar="[SYMBOL]...")
@member_option
@with_app
def show(app: App, symbols: tuple[str, ...], member: str | None) -> None:
    """Show marks, and supplied prices with their expiry.

    \b
    Example:
      exctl marks show ABC
    """
    app.output.rows(
        "marks",
        app.run(lambda client: client.marks(symbols), member=member),
        {
            "symbol": lambda row: row.symbol,
            "mark": lambda row: row.current_mark,
            "supplied mark": lambda row: row.mark_price,
            "index": lambda row: row.index_price,
            "scenarios": lambda row: len(row.scenarios),
            "valid until": lambda row: show_time(row.valid_until.ToNanoseconds()),
        },
    )
