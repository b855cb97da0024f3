"""`exctl margin risk`: who is nearest to liquidation, and what a price move would cost."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

import click

from cli.framework.output import CSV, Columns, warn
from cli.framework.params import NUMBER, Whole
from cli.framework.verb import App, Verb, with_app
from cli.inspection.valuations import valuations
from exchange.model.venue.findings import some_of

_TOTALS: Columns[Any] = {
    "currency": lambda row: row.currency,
    "liquidations": lambda row: row.liquidations,
    "their value": lambda row: Decimal(row.liquidated_value),
    "fund": lambda row: Decimal(row.fund),
    "fund loss": lambda row: Decimal(row.fund_loss),
    "uncovered": lambda row: Decimal(row.uncovered_loss),
    "margin calls": lambda row: row.margin_calls,
    "their deficit": lambda row: Decimal(row.margin_deficit),
}
_POOLS: Columns[Any] = {
    "account": lambda row: f"{row.member}/{row.account}",
    "pool": lambda row: f"{row.kind} {row.symbol}".strip(),
    "currency": lambda row: row.currency,
    "value": lambda row: Decimal(row.gross_value),
    "equity": lambda row: Decimal(row.equity),
    "maintenance": lambda row: Decimal(row.maintenance_margin),
    "distance %": lambda row: round(Decimal(row.distance_percent), 2),
}


@click.command("risk", cls=Verb)
@click.argument("symbols", nargs=-1, metavar="[SYMBOL]...")
@click.option("--move", metavar="PERCENT", help="Suppose this move of the symbols, or of all.")
@click.option("--price", type=NUMBER, help="Suppose this mark for the one symbol.")
@click.option("--limit", type=Whole(1), default=20, show_default=True, help="Rows, up to 1000.")
@with_app
def risk(app: App, symbols: tuple[str, ...], move: str | None, price: str, limit: int) -> None:
    """Show pools and margin accounts by distance to liquidation, and the insurance fund's loss.

    Distance is equity less maintenance margin, in percent of the positions' value.

    \b
    Examples:
      exctl margin risk
      exctl margin risk --move -20
      exctl margin risk BTC-PERP --price 42000
    """
    if price and (move or len(symbols) != 1):
        raise click.UsageError("--price takes exactly one SYMBOL, and no --move")
    if symbols and not (price or move):
        raise click.UsageError("a SYMBOL names what moves: add --move or --price")
    if price:
        mark = {"symbol": symbols[0], "mark_price": price, "index_price": price}
        report = app.call("GetRiskReport", marks=[mark], max_pools=limit)
    else:
        report = app.call("GetRiskReport", symbols=symbols, move_bp=_bp(move), max_pools=limit)
    if stale := [row.symbol for row in app.run(valuations) if row.is_stale]:
        warn(
            f"stale prices, which these figures may use: {some_of(stale)}; see `exctl band prices`"
        )
    if not app.output.is_table:
        app.output.record(report, {})
        return
    is_sharded = any(row.shard for row in (*report.totals, *report.pools))
    shard: Columns[Any] = {"shard": lambda row: row.shard} if is_sharded else {}
    if report.totals and app.output.form != CSV:
        app.output.rows("totals", report.totals, {**shard, **_TOTALS})
        app.output.note("")
    app.output.rows("pools", report.pools, {**shard, **_POOLS})


def _bp(percent: str | None) -> int:
    from exchange.engine.stress_views import MOVES_BP

    bp = Decimal(NUMBER((percent or "0").removesuffix("%"))) * 100
    if bp != int(bp) or int(bp) not in MOVES_BP:
        ends = f"{MOVES_BP[0] // 100} to {MOVES_BP[-1] // 100}"
        raise click.UsageError(f"--move {percent} must be {ends} percent, in steps of 0.01")
    return int(bp)
