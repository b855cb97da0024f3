"""Spoofing and layering: show size on one side, trade on the other, then cancel."""

from __future__ import annotations

from exchange.model.units import NS_PER_S
from exchange.services.surveillance.detection.state import (
    MOST,
    Act,
    Bait,
    Finding,
    Market,
    Trader,
    total,
    traded,
)
from exchange.services.surveillance.thresholds import Thresholds


def on_fill(limits: Thresholds, market: Market, trader: Trader, fill: Act) -> Finding | None:
    """Note large opposite orders, also those that self-trade prevention has just removed."""
    oldest_ns, side = fill.ts_ns - int(limits.bait_age_s * NS_PER_S), fill.side
    flipped = [
        (order, cancel)
        for order, cancel in trader.flipped
        if fill.ts_ns - cancel.ts_ns < NS_PER_S and cancel.side != side
    ]
    shown, size, genuine = [], 0, fill.qty
    for order in (*(order for order, _ in flipped), *trader.orders.values()):
        if order.entry.side == side:
            genuine += order.leaves
        elif order.is_near and order.entry.ts_ns >= oldest_ns:
            shown.append(order)
            size += order.leaves
    if (
        not shown
        or (size < limits.bait_ratio * genuine and not flipped)
        or size < limits.bait_size * shown[0].typical
        or size < limits.bait_share * max(trader.volume - genuine, shown[0].volume_before + size)
    ):
        return None
    trader.flipped = []
    trader.bait = Bait({one.entry.order_id: one.entry for one in shown}, fill, size)
    findings = (on_cancel(limits, market, trader, cancel) for _, cancel in flipped)
    return next(filter(None, findings), None)


def on_cancel(limits: Thresholds, market: Market, trader: Trader, cancel: Act) -> Finding | None:
    """A finding once most of the noted orders are withdrawn."""
    bait = trader.bait
    if bait is None or cancel.order_id not in bait.orders:
        return None
    delay_s = max(cancel.ts_ns - bait.fill.ts_ns, 0) / NS_PER_S
    if delay_s > limits.bait_cancel_s:
        trader.bait = None
        return None
    bait.cancels.append(cancel)
    if (canceled := total(bait.cancels)) < MOST * bait.qty:
        return None
    trader.bait = None
    levels = len({order.price for order in bait.orders.values()})
    return Finding(
        "layering" if levels >= limits.layering_levels else "spoofing",
        bait.qty / bait.fill.qty / max(limits.bait_ratio, 1),
        f"Showed {market.qty(bait.qty)} at {levels} price{'s' * (levels > 1)}, "
        f"{traded(bait.fill.side)} {market.qty(bait.fill.qty)} on the opposite side, and "
        f"withdrew {market.qty(canceled)} within {delay_s:.2f} s of that fill.",
        [*bait.orders.values(), bait.fill, *bait.cancels],
    )
