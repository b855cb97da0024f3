"""`exctl matching`: limit up-limit down, and pro-rata priority (RULEBOOK R4.10, R7.6)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from cli.framework.params import NUMBER, Whole
from cli.framework.settings import changed, clear_option
from cli.framework.times import LENGTH, show_time
from cli.framework.verb import App, Verb, member_option, noun, request_id_option, with_app
from cli.inspection.valuations import valuations

if TYPE_CHECKING:
    from exchange.client import AsyncClient

matching = noun("matching", "Manage limit up-limit down bands and priority in pro-rata allocation.")


@matching.command("set", cls=Verb)
@click.argument("symbol")
@click.option("--limit-band-bp", type=Whole(0, 9999), help="Width of each band; 0 = none.")
@click.option("--limit-window", "limit_window_ns", type=LENGTH, help="Mean price period: 5m.")
@click.option("--limit-state", "limit_state_ns", type=LENGTH, help="Time until a pause: 15s.")
@click.option("--top-order/--no-top-order", default=None, help="Fill the price setter first.")
@click.option("--top-min-qty", type=NUMBER, help="The least that a top order displays.")
@click.option("--top-max-qty", type=NUMBER, help="The most that it gets first; 0 = all.")
@click.option("--min-allocation-qty", type=NUMBER, help="Smaller pro-rata shares are dropped.")
@click.option("--lead-member", metavar="MEMBER", help="The lead market maker.")
@click.option("--lead-bp", type=Whole(0, 10_000), help="Its share ahead of the others.")
@clear_option
@request_id_option
@with_app
def set_rules(app: App, /, symbol: str, clear: bool, request_id: str | None, **rules: Any) -> None:
    """Change an instrument's matching rules. Values that are not given stay as they are.

    \b
    Examples:
      exctl matching set ABC --limit-band-bp 500
      exctl matching set ESZ6 --top-order --lead-member mm1 --lead-bp 4000
    """

    async def work(client: AsyncClient) -> None:
        wanted = changed((await client.matching_rules([symbol]))[0].rules, rules, clear=clear)
        told = await client.set_matching_rules(symbol, wanted, request_id=request_id)
        app.output.record(told, {"symbol": symbol, "matching rules": _words(wanted) or "none"})

    app.run(work)


@matching.command("show", cls=Verb)
@click.argument("symbols", nargs=-1, metavar="[SYMBOL]...")
@member_option
@with_app
def show(app: App, symbols: tuple[str, ...], member: str | None) -> None:
    """Show matching rules and the current limit up-limit down bands.

    \b
    Example:
      exctl matching show ABC
    """
    from exchange.api.v1.matching_service_pb2 import InstrumentMatching

    found = app.run(lambda client: valuations(client, symbols), member=member)
    own = {x.symbol: f"protection_bp={x.protection_bp}" for x in found if x.is_explicit}
    rows = app.run(lambda client: client.matching_rules(symbols), member=member)
    if app.output.is_table:
        rows += [
            InstrumentMatching(symbol=name)
            for name in sorted(own.keys() - {x.symbol for x in rows})
        ]
    app.output.rows(
        "instruments",
        rows,
        {
            "symbol": lambda row: row.symbol,
            "limit down": lambda row: row.limit_down,
            "reference": lambda row: row.band_reference,
            "limit up": lambda row: row.limit_up,
            "pauses at": lambda row: show_time(row.pause_time.ToNanoseconds()),
            "rules": lambda row: f"{_words(row.rules)} {own.get(row.symbol, '')}".strip(),
        },
    )


def _words(rules: Any) -> str:
    from exchange.files.safe_text import key_values
    from exchange.venue.fields import dump

    return key_values(dump(rules))
