"""`exctl band`: price bands and price protection (RULEBOOK R7.1, R7.2, R19)."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.framework.params import Whole
from cli.framework.times import LENGTH, show_span, show_time
from cli.framework.verb import App, Verb, member_option, noun, request_id_option, with_app
from cli.inspection.valuations import valuations
from cli.security.weak_settings import warn_of_breaker

if TYPE_CHECKING:
    from exchange.client import AsyncClient

band = noun("band", "Manage price bands.")


@band.command("set", cls=Verb)
@click.argument("symbol")
@click.option(
    "--dynamic-bp",
    type=Whole(0),
    default=1_000,
    show_default=True,
    help="Band around the price of --window ago, in basis points; 0 = no band.",
)
@click.option("--call", "call_ns", type=LENGTH, help="Length of the volatility call: 5m.")
@click.option("--window", "window_ns", type=LENGTH, help="Age of the dynamic reference: 5m.")
@click.option(
    "--random-end", "random_ns", type=LENGTH, help="Maximum random extension of an auction: 30s."
)
@request_id_option
@with_app
def band_set(
    app: App,
    symbol: str,
    dynamic_bp: int,
    call_ns: int | None,
    window_ns: int | None,
    random_ns: int | None,
    request_id: str | None,
) -> None:
    """Set the dynamic band. An order that would trade outside it starts a volatility auction.

    Durations that are not given stay as they are. For the static band, use `exctl instrument update
    --static-band-bp`.

    \b
    Examples:
      exctl band set ABC
      exctl band set ABC --dynamic-bp 500 --call 2m --random-end 10s
    """

    async def work(client: AsyncClient) -> None:
        rules = (await client.trading_state(symbol)).rules
        rules.dynamic_band_bp = dynamic_bp
        if call_ns is not None:
            rules.volatility_call_ns = call_ns
        if window_ns is not None:
            rules.dynamic_window_ns = window_ns
        if random_ns is not None:
            rules.random_end_max_ns = random_ns
        told = await client.set_trading_rules(symbol, rules, request_id=request_id)
        app.output.record(told, {"symbol": symbol, "dynamic band (bp)": dynamic_bp})
        warn_of_breaker(symbol, rules)

    app.run(work)


@band.command("show", cls=Verb)
@click.argument("symbol")
@with_app
def band_show(app: App, symbol: str) -> None:
    """Show an instrument's price bands and auction durations.

    \b
    Example:
      exctl band show ABC
    """

    async def work(client: AsyncClient) -> None:
        told = await client.trading_state(symbol)
        instrument = await client.get_instrument(symbol)
        rules = told.rules
        limit_bp = protection_bp = 0
        if app.output.is_table:
            for row in await client.matching_rules([symbol]):
                limit_bp = row.rules.limit_band_bp
            for price in await valuations(client, (symbol,)):
                protection_bp = price.protection_bp
        cells = {
            "symbol": symbol,
            "protection (bp)": protection_bp or "none",
            "limit up-down (bp)": limit_bp or "none",
            "static band (bp)": instrument.static_band_bp or "none",
            "dynamic band (bp)": rules.dynamic_band_bp or "none",
            "dynamic window": show_span(rules.dynamic_window_ns),
            "volatility call": show_span(rules.volatility_call_ns),
            "random end, at most": show_span(rules.random_end_max_ns),
        }
        app.output.record(rules, cells)

    app.run(work)


@band.command("protect", cls=Verb)
@click.argument("symbol")
@click.option("--bp", type=Whole(0), help="Distance from the valuation price; 0 = any.")
@click.option("--default", "use_default", is_flag=True, help="Follow the edition again.")
@request_id_option
@with_app
def band_protect(
    app: App, symbol: str, bp: int | None, use_default: bool, request_id: str | None
) -> None:
    """Set how far from the valuation price an incoming order can trade.

    \b
    Example:
      exctl band protect ABC --bp 500
    """
    if (bp is None) != use_default:
        raise click.UsageError("give either --bp or --default")

    async def work(client: AsyncClient) -> None:
        answer = await client.set_price_protection(
            symbol, bp or 0, use_default=use_default, request_id=request_id
        )
        width = (await client.valuations([symbol]))[0].protection_bp
        app.output.record(answer, {"symbol": symbol, "protection (bp)": width or "none"})

    app.run(work)


@band.command("prices", cls=Verb)
@click.argument("symbols", nargs=-1, metavar="[SYMBOL]...")
@member_option
@with_app
def band_prices(app: App, symbols: tuple[str, ...], member: str | None) -> None:
    """Show valuation prices with their source and age, and the protection prices around them.

    A lending price is shown while it limits new credit after a large move. To approve the move, run
    `exctl instrument update SYMBOL --reference-price PRICE`.

    \b
    Example:
      exctl band prices ABC
    """
    app.output.rows(
        "valuations",
        app.run(lambda client: client.valuations(symbols), member=member),
        {
            "symbol": lambda row: row.symbol,
            "valuation price": lambda row: row.price,
            "source": lambda row: row.source + ", stale" * row.is_stale,
            "as of": lambda row: show_time(row.price_time.ToNanoseconds()),
            "lowest sale": lambda row: row.lowest_sale,
            "highest buy": lambda row: row.highest_buy,
            "withheld settlement": lambda row: row.withheld_price,
            "lending price": lambda row: row.lending_price,
        },
    )
