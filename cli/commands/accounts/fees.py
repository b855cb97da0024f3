"""`exctl fees`: maker and taker fees and rebates."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.framework.params import Whole
from cli.framework.verb import App, Verb, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient

RATES = ("maker_ppm", "taker_ppm", "auction_ppm")

fees = noun("fees", "Manage maker and taker fees.")


@fees.command("set", cls=Verb)
@click.option(
    "--symbol", default="", help="Instrument. Default: all that have no fees of their own."
)
@click.option("--tier", type=Whole(0, 255), default=0, help="Member tier.")
@click.option("--maker-ppm", type=int, help="Fee of the resting order; negative for a rebate.")
@click.option("--taker-ppm", type=int, help="Fee of the incoming order.")
@click.option("--auction-ppm", type=int, help="Fee of each side in an auction.")
@request_id_option
@with_app
def set_fees(
    app: App, /, symbol: str, tier: int, request_id: str | None, **rates: int | None
) -> None:
    """Change a fee schedule. Rates are millionths of the notional (100 = one basis point).

    Rates that are not given keep their current value.

    \b
    Example:
      exctl fees set --maker-ppm -20 --taker-ppm 30
      exctl fees set --symbol ABC --tier 1 --taker-ppm 10
    """
    from exchange.client.messages import FeeSchedule

    given = {name: rate for name, rate in rates.items() if rate is not None}
    if not given:
        raise click.UsageError("pass --maker-ppm, --taker-ppm or --auction-ppm")

    async def work(client: AsyncClient) -> None:
        rows = (await client.risk_settings()).fee_schedules
        found = {(row.symbol, row.tier): row for row in rows}
        in_force = found.get((symbol, tier), found.get(("", tier), FeeSchedule()))
        wanted = FeeSchedule()
        wanted.CopyFrom(in_force)
        wanted.symbol, wanted.tier = symbol, tier
        for name, rate in given.items():
            setattr(wanted, name, rate)
        told = await client.set_fee_schedule(wanted, request_id=request_id)
        cells = {"fees": symbol or "all instruments", "tier": tier}
        shown = {name.replace("_", " "): getattr(wanted, name) for name in RATES}
        app.output.record(told, {**cells, **shown})

    app.run(work)


@fees.command("show", cls=Verb)
@with_app
def show(app: App) -> None:
    """Show all fee schedules.

    \b
    Example:
      exctl fees show
    """
    told = app.run(lambda client: client.risk_settings())
    app.output.rows(
        "fee_schedules",
        list(told.fee_schedules),
        {
            "symbol": lambda row: row.symbol or "(all)",
            "tier": lambda row: row.tier,
            "maker ppm": lambda row: row.maker_ppm,
            "taker ppm": lambda row: row.taker_ppm,
            "auction ppm": lambda row: row.auction_ppm,
        },
    )
