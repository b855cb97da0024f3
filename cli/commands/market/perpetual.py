"""`exctl perpetual`: the terms and state of perpetual futures (RULEBOOK R18)."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import click

from cli.commands.accounts import perpetual_account
from cli.commands.accounts.perpetual_account import LEVERAGE, period_options
from cli.framework.params import NUMBER
from cli.framework.times import LENGTH, show_span, show_time
from cli.framework.verb import App, Verb, member_option, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Perpetual

perpetual = noun("perpetual", "Perpetual futures: terms, funding, leverage and margin.")
for command in perpetual_account.COMMANDS:
    perpetual.add_command(command)

STATE: dict[str, Callable[[Perpetual], object]] = {
    "symbol": lambda row: row.symbol,
    "mark": lambda row: row.mark_price,
    "index": lambda row: "stale" if row.is_stale else row.index_price,
    "funding rate": lambda row: row.funding_rate,
    "next funding": lambda row: show_time(row.next_funding_time.ToNanoseconds()),
    "open interest": lambda row: row.open_interest,
    "insurance fund": lambda row: f"{row.insurance_fund} {row.currency}",
}


def _tiers(ctx: click.Context, param: click.Parameter, texts: tuple[str, ...]) -> list[Any]:
    kinds: dict[str, Any] = {
        "notional_cap": NUMBER,
        "max_leverage": LEVERAGE,
        "maintenance_rate": NUMBER,
    }
    tiers = []
    for text in texts:
        if len(parts := text.split(":")) != len(kinds):
            raise click.BadParameter(f"{text!r} must be CAP:LEVERAGE:RATE, such as 50000:20:0.01")
        named = zip(kinds, parts, strict=True)
        tiers.append({name: kinds[name].convert(part, param, ctx) for name, part in named})
    return tiers


@perpetual.command("set", cls=Verb)
@click.argument("symbol")
@click.option("--insurance-member", metavar="NAME", help="Owner of the insurance fund.")
@click.option("--insurance-account", metavar="NAME", help="Its account; default: the first.")
@click.option(
    "--tier",
    "tiers",
    multiple=True,
    callback=_tiers,
    metavar="CAP:LEVERAGE:RATE",
    help="Value, maximum leverage and maintenance rate. Repeat it to give all tiers.",
)
@click.option("--default-leverage", type=LEVERAGE, help="Of accounts that choose none.")
@click.option("--funding-interval", "funding_interval_ns", type=LENGTH, help="Such as 8h.")
@click.option("--interest-rate", type=NUMBER, help="Funding rate while the premium is near it.")
@click.option("--interest-clamp", type=NUMBER, help="Largest gap between funding and premium.")
@click.option("--funding-cap", type=NUMBER, help="Largest funding rate per interval.")
@click.option("--impact-notional", type=NUMBER, help="Order value that measures the premium.")
@click.option("--basis-window", "basis_window_ns", type=LENGTH, help="Smoothing of the mark.")
@click.option("--basis-cap", type=NUMBER, help="How far the mark can be from the index.")
@click.option("--price-band", type=NUMBER, help="How far through the mark orders can be priced.")
@click.option("--liquidation-fee", type=NUMBER, help="Rate paid to the insurance fund.")
@click.option("--premium-period", "premium_period_ns", type=LENGTH, help="Pays a premium once.")
@click.option("--open-interest-cap", type=NUMBER, help="Largest value of all longs; 0 = any.")
@click.option("--fund-budget", type=NUMBER, help="Fund's 24-hour limit; 0 = the default.")
@click.option("--backstop", "backstop_ns", type=LENGTH, help="Wait before deleveraging.")
@request_id_option
@with_app
def set_terms(app: App, /, symbol: str, request_id: str | None, **terms: Any) -> None:
    """Make a future without expiry a perpetual, or change some terms. A rate of 0.01 is 1 %.

    \b
    Examples:
      exctl perpetual set BTC-PERP --insurance-member insurance --tier 50000:20:0.01
      exctl perpetual set BTC-PERP --funding-interval 1h
    """
    from exchange.client.messages import PerpetualTerms

    if any(value == 0 for name, value in terms.items() if name.endswith("_ns")):
        raise click.UsageError("a duration of 0 is too short; give 1s to 24h")
    if not any(terms.values()):
        raise click.UsageError("nothing to change; see --help for the options")

    async def work(client: AsyncClient) -> None:
        told = await client.set_perpetual(
            PerpetualTerms(symbol=symbol, **terms), request_id=request_id
        )
        app.output.record(told, _terms((await client.perpetuals([symbol]))[0]))

    app.run(work)


def _terms(row: Perpetual) -> dict[str, object]:
    from exchange.model.money.perpetual import DEFAULT_FUND_BUDGET

    shown: dict[str, object] = {
        field.name.removesuffix("_ns").replace("_", " "): show_span(value)
        if field.name.endswith("_ns")
        else value
        for field, value in row.terms.ListFields()
        if field.name != "tiers"
    }
    for name, zero in (("fund budget", DEFAULT_FUND_BUDGET), ("open interest cap", "none")):
        if shown.get(name) == "0":
            shown[name] = f"0 ({zero})"
    for tier in row.terms.tiers:
        shown[f"up to {tier.notional_cap}"] = (
            f"{tier.max_leverage}x, maintenance rate {tier.maintenance_rate}"
        )
    return shown


@perpetual.command("list", cls=Verb)
@member_option
@with_app
def list_perpetuals(app: App, member: str | None) -> None:
    """List perpetuals with mark, funding and open interest.

    \b
    Example:
      exctl perpetual list
    """
    app.output.rows("perpetuals", app.run(lambda client: client.perpetuals(), member=member), STATE)


@perpetual.command("show", cls=Verb)
@click.argument("symbol")
@member_option
@with_app
def show(app: App, symbol: str, member: str | None) -> None:
    """Show a perpetual's state, terms and tiers.

    \b
    Example:
      exctl perpetual show BTC-PERP
    """
    (row,) = app.run(lambda client: client.perpetuals([symbol]), member=member)
    app.output.record(row, {name: cell(row) for name, cell in STATE.items()} | _terms(row))


@perpetual.command("funding", cls=Verb)
@click.argument("symbol")
@period_options
@member_option
@with_app
def funding(app: App, /, symbol: str, member: str | None, **period: Any) -> None:
    """List past funding rates, newest first. With a positive rate, longs paid shorts.

    \b
    Example:
      exctl perpetual funding BTC-PERP --from -7d
    """
    app.output.rows(
        "rates",
        app.run(
            lambda client: client.funding_rates(symbol, newest_first=True, **period), member=member
        ),
        {
            "time": lambda row: show_time(row.funding_time.ToNanoseconds()),
            "rate": lambda row: row.rate,
            "mark": lambda row: row.mark_price,
            "open interest": lambda row: row.open_interest,
        },
    )
