"""`exctl order mass-quote` and `exctl order protect`."""

from __future__ import annotations

import sys
from typing import Any

import click

from cli.commands.trading.reports import report_columns
from cli.framework import exit_codes
from cli.framework.output import warn
from cli.framework.params import NUMBER, Whole
from cli.framework.scales import scales_of
from cli.framework.times import LENGTH, show_span
from cli.framework.verb import App, Verb, member_option, request_id_option, with_app

account_option = click.option("--account", default="", help="Default: the member's first account.")


@click.command("mass-quote", cls=Verb)
@click.argument("words", nargs=-1, required=True, metavar="SYMBOL BID ASK...")
@click.option("--quote-id", help="Makes a retry safe; at most 31 characters.")
@account_option
@member_option
@with_app
def mass_quote(app: App, /, words: tuple[str, ...], member: str | None, **named: Any) -> None:
    """Replace your quotes. A side is QTY@PRICE, or - to withdraw it.

    Exits with 1 if any side is rejected; the others stand.

    \b
    Examples:
      exctl order mass-quote --member mm1 ABC 100@9.99 100@10.01 XYZ 50@20.10 -
    """
    from exchange.client import Quote
    from exchange.model.market.order_limits import without_wire_units

    if len(words) % 3:
        raise click.UsageError("each quote is three words: SYMBOL BID ASK")
    quotes = [
        Quote(words[n], _side(words[n + 1]), _side(words[n + 2])) for n in range(0, len(words), 3)
    ]
    scales = scales_of(app.run(lambda client: client.list_instruments(), member=member))
    results = app.run(lambda client: client.mass_quote(quotes, **named), member=member).results
    reports = [report for result in results for report in result.reports]
    answers: list[Any] = [*reports, *(one.mass_cancel_report for one in results)]
    rejected = [row for row in answers if row.reject_reason]
    app.output.rows("reports", reports, report_columns(scales, {row.exec_id for row in rejected}))
    for row in rejected:
        warn(f"{row.cl_ord_id}: {without_wire_units(row.text)}")
    sys.exit(exit_codes.REFUSED if rejected else exit_codes.OK)


@click.command("protect", cls=Verb)
@click.option("--window", "window_ns", type=LENGTH, help="How long executions count, such as 1s.")
@click.option("--freeze", "freeze_ns", type=LENGTH, help="Default: until this is run again.")
@click.option("--max-trades", type=Whole(0, 2**32 - 1), help="Number of executions.")
@click.option("--max-qty", type=NUMBER, help="Executed quantity.")
@click.option("--max-net-qty", type=NUMBER, help="Bought less sold, in either direction.")
@click.option("--units-of", metavar="SYMBOL", help="Instrument in whose units the quantities are.")
@account_option
@member_option
@request_id_option
@with_app
def protect(app: App, /, member: str | None, units_of: str | None, **options: Any) -> None:
    """Pull all quotes of an account when their executions in a window reach a limit.

    Replaces earlier limits and ends a freeze. Without limits, protection is off.

    \b
    Examples:
      exctl order protect --member mm1 --window 1s --max-trades 20 --freeze 5s
      exctl order protect --member mm1 --window 1s --max-qty 2.5 --units-of BTC-USD
    """
    from exchange.client import quantity_units

    given = {name: value for name, value in options.items() if value}
    shown = {
        name.removesuffix("_ns").replace("_", " "): show_span(value) if "_ns" in name else value
        for name, value in given.items()
    } or {"protection": "off"}
    for name in given.keys() & {"max_qty", "max_net_qty"}:
        if units_of is None:
            raise click.UsageError("a quantity limit needs --units-of SYMBOL")
        decimals = app.run(lambda client: client.qty_decimals(units_of), member=member)
        given[name] = quantity_units(given[name], decimals)
    told = app.run(lambda client: client.set_quote_protection(**given), member=member)
    app.output.record(told, shown)


def _side(word: str) -> tuple[str, str] | None:
    if word == "-":
        return None
    qty, _, price = word.partition("@")
    if not qty or not price:
        raise click.UsageError(f"{word!r} is not QTY@PRICE or -")
    return qty, price
