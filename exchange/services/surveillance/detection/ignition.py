"""Momentum ignition: push the price with a run of orders, then unwind into those who follow."""

from __future__ import annotations

from exchange.model.units import NS_PER_S
from exchange.services.surveillance.detection.state import (
    KEPT,
    Act,
    Finding,
    Market,
    Run,
    Trader,
    average_price,
    since,
    total,
    traded,
)
from exchange.services.surveillance.thresholds import Thresholds


def on_fill(limits: Thresholds, market: Market, trader: Trader, fill: Act) -> Finding | None:
    """Extend a run, unwind it, or start a new one."""
    if run := trader.run:
        first, last = run.fills[0], run.fills[-1]
        if fill.side == first.side:
            if not fill.is_passive:
                start_ns = fill.ts_ns - int(limits.ignition_run_s * NS_PER_S)
                trader.run = Run([*since(run.fills[-KEPT:], start_ns), fill])
            return None
        move_bp = market.move_bp(first.side, first.price, last.price)
        if (
            move_bp >= limits.ignition_move_bp
            and fill.ts_ns - last.ts_ns <= limits.ignition_exit_s * NS_PER_S
            and (orders := len({one.order_id for one in run.fills})) >= limits.ignition_orders
        ):
            run.exits = [*run.exits[-KEPT:], fill]
            gain_bp = market.move_bp(first.side, average_price(run.fills), average_price(run.exits))
            if 2 * total(run.exits) < total(run.fills) or gain_bp <= 0:
                return None
            trader.run = None
            return Finding(
                "momentum_ignition",
                move_bp / max(limits.ignition_move_bp, 1),
                f"{traded(first.side).title()} {market.qty(total(run.fills))} with {orders} "
                f"aggressive orders that moved the price {move_bp:.0f} bp, then "
                f"{traded(fill.side)} {market.qty(total(run.exits))} and gained {gain_bp:.0f} bp.",
                run.fills + run.exits,
            )
    trader.run = None if fill.is_passive else Run([fill])
    return None
