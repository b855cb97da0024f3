"""`exctl marks`: mark and index prices from outside (RULEBOOK R16.5)."""

from __future__ import annotations

import click

from cli.framework.params import NUMBER
from cli.framework.times import LENGTH, show_span, show_time
from cli.framework.verb import App, Verb, member_option, noun, request_id_option, with_app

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
@request_id_option
@with_app
def set_marks(
    app: App, /, symbol: str, valid_ns: int, clear: bool, request_id: str | None, **prices: str
) -> None:
    """Replace an instrument's supplied prices. When they go stale, the market's own mark returns.

    \b
    Examples:
      exctl marks set BTC-PERP --mark 60010.5 --index 60000 --valid 30s
      exctl marks set BTC-PERP --clear
    """
    from exchange.client.messages import Mark

    if any(prices.values()) == clear:
        raise click.UsageError("give --mark, --index or --scenarios, or else --clear")
    scenarios = (prices["scenarios"] or "").replace(",", " ").split()
    row = Mark(
        symbol=symbol, mark_price=prices["mark"], index_price=prices["index"], scenarios=scenarios
    )
    told = app.run(lambda client: client.set_marks([row], valid_ns, request_id=request_id))
    state = "removed" if clear else f"valid for {show_span(valid_ns)}"
    app.output.record(told, {"symbol": symbol, "supplied prices": state})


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
