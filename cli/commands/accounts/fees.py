"""`exctl fees`: maker and taker fees and rebates."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import click

from cli.framework.params import NUMBER, Whole
from cli.framework.settings import require_rules_10
from cli.framework.verb import App, Verb, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import FeeSchedule

RATES = ("maker_ppm", "taker_ppm", "auction_ppm")
FIXED = ("maker_per_unit", "taker_per_unit", "auction_per_unit", "per_order")

fees = noun("fees", "Manage maker and taker fees.")


@fees.command("set", cls=Verb)
@click.option(
    "--symbol", default="", help="Instrument. Default: all that have no fees of their own."
)
@click.option("--tier", type=Whole(0, 255), default=0, help="Member tier.")
@click.option("--maker-ppm", type=int, help="Fee of the resting order; negative for a rebate.")
@click.option("--taker-ppm", type=int, help="Fee of the incoming order.")
@click.option("--auction-ppm", type=int, help="Fee of each side in an auction.")
@click.option("--maker-per-unit", type=NUMBER, help="Maker fee per share or contract, on top.")
@click.option("--taker-per-unit", type=NUMBER, help="Taker fee per share or contract.")
@click.option("--auction-per-unit", type=NUMBER, help="Auction fee per share or contract.")
@click.option("--per-order", type=NUMBER, help="Fee on an order's first execution.")
@click.option(
    "--round",
    "rounding",
    type=click.Choice(["minor-unit", "none"]),
    help="minor-unit: round each fee towards zero to the currency's minor unit, such as cents.",
)
@request_id_option
@with_app
def set_fees(
    app: App, /, symbol: str, tier: int, rounding: str | None, request_id: str | None, **rates: Any
) -> None:
    """Change a fee schedule. Rates are millionths of the notional (100 = one basis point).

    Rates that are not given keep their current value.

    \b
    Example:
      exctl fees set --maker-ppm -20 --taker-ppm 30
      exctl fees set --symbol ABC --tier 1 --taker-ppm 10
      exctl fees set --taker-per-unit 0.003 --per-order 0.50 --round minor-unit
    """
    from exchange.client.messages import FeeSchedule

    given = {name: rate for name, rate in rates.items() if rate is not None}
    if rounding:
        given["round_to_minor_unit"] = rounding == "minor-unit"
    if not given:
        raise click.UsageError(
            "pass --maker-ppm, --taker-ppm or --auction-ppm, or another fee; see --help"
        )

    async def work(client: AsyncClient) -> None:
        if any(value for name, value in given.items() if name not in RATES):
            await require_rules_10(client, "a fixed or rounded fee")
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
        app.output.record(told, {**cells, **shown, **_extras(wanted)})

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
    used = dict.fromkeys(name for row in told.fee_schedules for name in _extras(row))
    app.output.rows(
        "fee_schedules",
        list(told.fee_schedules),
        {
            "symbol": lambda row: row.symbol or "(all)",
            "tier": lambda row: row.tier,
            "maker ppm": lambda row: row.maker_ppm,
            "taker ppm": lambda row: row.taker_ppm,
            "auction ppm": lambda row: row.auction_ppm,
            **{name: partial(_extra, name) for name in used},
        },
    )


def _extras(row: FeeSchedule) -> dict[str, str]:
    """The fixed fees, the asset and the rounding, where they are set."""
    cells = {name.replace("_", " "): getattr(row, name) for name in FIXED if getattr(row, name)}
    if row.in_received_asset:
        cells["paid in"] = "received asset"
    return cells | ({"round": "minor-unit"} if row.round_to_minor_unit else {})


def _extra(name: str, row: FeeSchedule) -> str:
    return _extras(row).get(name, "")
