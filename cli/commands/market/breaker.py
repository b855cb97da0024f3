"""`exctl breaker`: circuit breakers and the index of the market (RULEBOOK R7.3)."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

import click

from cli.framework.confirm import confirm
from cli.framework.manual_price import PREVIEW_S
from cli.framework.output import enum_name, warn
from cli.framework.times import LENGTH, show_span, show_time
from cli.framework.verb import App, Verb, noun, request_id_option, with_app, yes_option
from cli.inspection.trading_states import trading_states
from cli.security.weak_settings import warn_of_breaker

if TYPE_CHECKING:
    from exchange.client import AsyncClient

SCOPES = ("none", "instrument", "market")
breaker = noun("breaker", "Manage circuit breakers.")


@breaker.command("set", cls=Verb)
@click.argument("symbol")
@click.argument("scope", type=click.Choice(SCOPES))
@click.option("--levels-bp", help="Three ascending declines; initially 700,1300,2000.")
@click.option("--halt", "halt_ns", type=LENGTH, help="Length of a halt of levels 1 and 2: 15m.")
@click.option(
    "--cutoff",
    "cutoff_ns",
    type=LENGTH,
    help="Period before the close in which levels 1 and 2 do not halt.",
)
@request_id_option
@with_app
def breaker_set(
    app: App,
    symbol: str,
    scope: str,
    levels_bp: str | None,
    halt_ns: int | None,
    cutoff_ns: int | None,
    request_id: str | None,
) -> None:
    """Configure a circuit breaker. Scope `market` makes SYMBOL the untraded market index.

    The cutoff uses the instrument's own schedule, so give an index the schedule of its market.

    \b
    Examples:
      exctl breaker set IDX market
      exctl breaker set ABC instrument --levels-bp 500,1000,1500 --halt 10m
    """
    from exchange.model.enums import BreakerScope
    from exchange.model.market.trading_rules import BREAKER_LEVELS

    words = [word.strip() for word in (levels_bp or "").split(",")]
    are_numbers = all(word.isdecimal() and word.isascii() for word in words)
    if levels_bp is not None and not (are_numbers and len(words) == BREAKER_LEVELS):
        raise click.UsageError("--levels-bp takes three numbers like 700,1300,2000")

    async def work(client: AsyncClient) -> None:
        rules = (await client.trading_state(symbol)).rules
        if levels_bp is not None:
            rules.breaker_levels_bp[:] = [int(word) for word in words]
        if halt_ns is not None:
            rules.breaker_halt_ns = halt_ns
        if cutoff_ns is not None:
            rules.breaker_cutoff_ns = cutoff_ns
        rules.breaker_scope = BreakerScope[scope.upper()].value  # type: ignore[assignment]
        told = await client.set_trading_rules(symbol, rules, request_id=request_id)
        levels = ",".join(map(str, rules.breaker_levels_bp))
        app.output.record(told, {"symbol": symbol, "breaker": scope, "levels (bp)": levels})
        warn_of_breaker(symbol, rules)

    app.run(work)


@breaker.command("index", cls=Verb)
@click.argument("symbol")
@click.argument("value")
@yes_option
@request_id_option
@with_app
def breaker_index(app: App, symbol: str, value: str, yes: bool, request_id: str | None) -> None:
    """Publish a new value of the index instrument.

    From edition 0.5, a value below half or above twice the reference price needs confirmation.

    \b
    Examples:
      exctl breaker index IDX 4650.25
    """
    if not yes and (impact := app.run(lambda client: _far_value(client, symbol, value))):
        confirm(impact, symbol, yes=False)

    async def work(client: AsyncClient) -> None:
        told = await client.set_index(symbol, value, request_id=request_id)
        app.output.record(told, {"symbol": symbol, "value": value})

    app.run(work)


async def _far_value(client: AsyncClient, symbol: str, value: str) -> str:
    """The impact of an index value that needs confirmation, or ""."""
    import asyncio

    from exchange.client import ClientError
    from exchange.model.notation.price_scale import PriceScale
    from exchange.model.venue.editions import EDITIONS, default_of

    index = await client.get_instrument(symbol)
    scale, reference = PriceScale.of(index), index.reference_price
    price = scale.units(value)
    if min(price, reference) <= 0 or reference <= 2 * price <= 4 * reference:
        return ""
    if price < reference:
        distance = "below half"
        effect = "it can halt the whole market until the day ends, and no operator can resume it"
    else:
        distance = "above twice"
        effect = (
            "as the day's last value it sets the next day's levels, "
            "so a correct value can then halt the whole market for that day"
        )
    impact = f"{value} is {distance} {symbol}'s reference price {scale.text(reference)}: {effect}"
    try:
        async with asyncio.timeout(PREVIEW_S):
            edition = (await client.get_edition()).edition
    except ClientError, TimeoutError:  # a script on an older edition must not stop
        if sys.stdin.isatty():
            return impact
        warn(f"{impact}; not asking, because the venue's edition cannot be read")
        return ""
    if edition in EDITIONS and not default_of(edition, "confirm_far_prices"):
        return ""
    rules = (await client.trading_state(symbol)).rules
    return impact if enum_name(rules, "breaker_scope") == "market" else ""  # else the node refuses


@breaker.command("status", cls=Verb)
@click.argument("symbol", default="")
@with_app
def breaker_status(app: App, symbol: str) -> None:
    """Show one instrument's circuit breaker, or all that are configured or tripped.

    \b
    Examples:
      exctl breaker status
      exctl -o json breaker status IDX
    """
    from exchange.client import as_dict

    async def read(client: AsyncClient) -> list[tuple[str, Any]]:
        symbols = [symbol] if symbol else [row.symbol for row in await client.list_instruments()]
        return await trading_states(client, symbols)

    found = app.run(read)
    if not symbol:
        found = [(name, told) for name, told in found if _matters(told)]
    if app.output.is_table:
        rows = [_row(name, told) for name, told in found]
        app.output.items("breakers", rows)
    else:
        app.output.items("breakers", [{"symbol": name, **as_dict(told)} for name, told in found])


def _matters(told: Any) -> bool:
    is_set = enum_name(told.rules, "breaker_scope") in {"instrument", "market"}
    return is_set or told.is_barred or bool(told.halted_by)


def _row(name: str, told: Any) -> dict[str, Any]:
    rules = told.rules
    return {
        "symbol": name,
        "scope": enum_name(rules, "breaker_scope") or "none",
        "levels (bp)": ",".join(map(str, rules.breaker_levels_bp)),
        "halt": show_span(rules.breaker_halt_ns),
        "cutoff": show_span(rules.breaker_cutoff_ns),
        "phase": enum_name(told, "phase"),
        "reopens": show_time(told.reopen_ns),
        "until next day": "yes" if told.is_barred else "no",
        "halted by": enum_name(told, "halted_by"),
    }
