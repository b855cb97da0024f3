"""Spoofing and layering: show size on one side, trade on the other, then cancel."""

from __future__ import annotations

from collections.abc import Iterable

from exchange.model.units import NS_PER_S
from exchange.services.surveillance.detection.relatives import RelatedTrader, foreign
from exchange.services.surveillance.detection.state import (
    HORIZON_NS,
    MOST,
    Act,
    Bait,
    Finding,
    Market,
    Order,
    Trader,
    total,
    traded,
)
from exchange.services.surveillance.thresholds import Thresholds


def on_fill(limits: Thresholds, market: Market, trader: Trader, fill: Act) -> Finding | None:
    """Note large opposite orders, also those that self-trade prevention has just removed."""
    flipped = [
        (order, cancel)
        for order, cancel in trader.flipped
        if fill.ts_ns - cancel.ts_ns < NS_PER_S and cancel.side != fill.side
    ]
    orders = (*(order for order, _ in flipped), *trader.orders.values())
    ratio = 0 if flipped else limits.bait_ratio
    shown = _bait(limits, trader, orders, (fill.side, fill.qty, fill.ts_ns), ratio)
    if not shown:
        return None
    size = sum(order.leaves for order in shown)
    trader.flipped = []
    trader.bait = Bait({one.entry.order_id: one.entry for one in shown}, fill, size)
    findings = (on_cancel(limits, market, trader, cancel) for _, cancel in flipped)
    return next(filter(None, findings), None)


def on_related_fill(
    limits: Thresholds, market: Market, fill: Act, relatives: Iterable[RelatedTrader]
) -> None:
    """Note large opposite orders in the party's other accounts and instruments."""
    for relative in relatives:
        there, trader = relative.market, relative.trader
        orders = [order for order in trader.orders.values() if not order.is_agency]
        trade = relative.side(fill.side), market.exposure(fill.qty) / there.exposure(1), fill.ts_ns
        shown = _bait(limits, trader, orders, trade, limits.bait_ratio)
        if shown and not _is_hedge(shown, trade[1]):
            entries = {order.entry.order_id: order.entry for order in shown}
            size, evidence = sum(order.leaves for order in shown), foreign(fill, market, there)
            trader.bait = Bait(entries, evidence, size, related_qty=trade[1])


def _is_hedge(orders: list[Order], qty: float) -> bool:
    """Whether the orders have traded about as much as their owner then traded against them."""
    return sum(order.entry.qty - order.leaves for order in orders) >= MOST * qty


def _bait(
    limits: Thresholds,
    trader: Trader,
    orders: Iterable[Order],
    trade: tuple[int, float, int],
    ratio: float,
) -> list[Order]:
    """The orders opposite a trade (side, quantity, time), if they are large enough for bait."""
    side, genuine, ts_ns = trade
    shown, size, oldest_ns = [], 0, ts_ns - int(limits.bait_age_s * NS_PER_S)
    for order in orders:
        if order.entry.side == side:
            genuine += order.leaves
        elif order.is_near and order.entry.ts_ns >= oldest_ns:
            shown.append(order)
            size += order.leaves
    if (
        not shown
        or size < ratio * genuine
        or size < limits.bait_size * shown[0].typical
        or size < limits.bait_share * max(trader.volume - genuine, shown[0].volume_before + size)
    ):
        return []
    return shown


def on_cancel(limits: Thresholds, market: Market, trader: Trader, cancel: Act) -> Finding | None:
    """A finding once most of the noted orders are withdrawn."""
    bait = trader.bait
    if bait is None or cancel.order_id not in bait.orders:
        return None
    delay_s = max(cancel.ts_ns - bait.fill.ts_ns, 0) / NS_PER_S
    last_ns = max(one.ts_ns for one in (bait.fill, *bait.cancels))  # by hand it takes a while
    if cancel.ts_ns - last_ns > limits.bait_cancel_s * NS_PER_S:
        trader.bait = None
        return None
    bait.cancels.append(cancel)
    if (canceled := total(bait.cancels)) < MOST * bait.qty:
        return None
    trader.bait = None
    if bait.related_qty:  # once can be chance, since the accounts may act apart
        previous_ns, trader.related_bait_ns = trader.related_bait_ns, cancel.ts_ns
        if cancel.ts_ns - previous_ns > HORIZON_NS:
            return None
    trade = f"{traded(bait.fill.side)} {market.qty(bait.fill.qty)} on the opposite side"
    if bait.fill.instrument_id:
        trade = f"{traded(bait.fill.side)} a related instrument, to the opposite effect"
    elif bait.related_qty:
        trade += " in another account"
    levels = len({order.price for order in bait.orders.values()})
    return Finding(
        "layering" if levels >= limits.layering_levels else "spoofing",
        bait.qty / (bait.related_qty or bait.fill.qty) / max(limits.bait_ratio, 1),
        f"Showed {market.qty(bait.qty)} at {levels} price{'s' * (levels > 1)}, "
        f"{trade}, and withdrew {market.qty(canceled)} within {delay_s:.2f} s of that fill.",
        [*bait.orders.values(), bait.fill, *bait.cancels],
    )
