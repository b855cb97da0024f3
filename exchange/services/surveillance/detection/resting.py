"""Long-resting layers: large orders kept out of reach while their owner trades against them."""

from __future__ import annotations

from collections.abc import Iterable

from exchange.model.enums import Side
from exchange.model.units import NS_PER_S
from exchange.services.surveillance.detection.relatives import RelatedTrader, foreign
from exchange.services.surveillance.detection.state import (
    BUY,
    KEPT,
    Finding,
    Layers,
    Market,
    Order,
    Trader,
)
from exchange.services.surveillance.thresholds import Thresholds

MOVES_MIN = FILLS_MIN = 3
HIT_SHARE_MAX = 0.05


def close_minute(
    limits: Thresholds, market: Market, trader: Trader, relatives: Iterable[RelatedTrader], seq: int
) -> Finding | None:
    """Follow an owner's layers at the end of an active minute, whose last event is `seq`."""
    orders = _layered(limits, market, trader)
    if not orders:
        trader.layers = None
        return None
    side, layers = orders[0].entry.side, trader.layers
    if layers is None or layers.side != side:
        trader.layers = Layers(side, min(order.entry.ts_ns for order in orders), seq)
        return None
    for one in (RelatedTrader(market, trader, is_inverse=False), *relatives):
        for fill in (fill for fill in one.trader.fills if fill.seq > layers.seen_seq):
            if one.side(fill.side) != side:
                layers.fills = [*layers.fills[-KEPT:], foreign(fill, one.market, market)]
            elif one.trader is trader and fill.is_passive:
                layers.hit_qty += fill.qty
    layers.moves += any(order.entry.seq > layers.seen_seq for order in orders)
    layers.seen_seq, size = seq, sum(order.leaves for order in orders)
    if layers.hit_qty > HIT_SHARE_MAX * size:
        trader.layers = None
        return None
    rested_s = (trader.active_ns - layers.start_ns) / NS_PER_S
    if rested_s < limits.resting_s or layers.moves < MOVES_MIN or len(layers.fills) < FILLS_MIN:
        return None
    return Finding(
        "layering",
        size / orders[0].typical / max(limits.bait_size, 1),
        f"Kept {market.qty(size)} behind the best {'bid' if side == BUY else 'offer'} for "
        f"{rested_s / 60:.0f} minutes, moving the orders in {layers.moves} of them. "
        f"{market.qty(layers.hit_qty)} of it traded, while {len(layers.fills)} fills went the "
        "opposite way.",
        [*(order.entry for order in orders), *layers.fills],
    )


def _layered(limits: Thresholds, market: Market, trader: Trader) -> list[Order]:
    """Orders at several prices behind the best one that dwarf the owner's other side."""
    if len(trader.orders) < limits.layering_levels:
        return []
    for side, best in ((BUY, market.bid), (Side.SELL, market.ask)):
        own = [order for order in trader.orders.values() if not order.is_agency]
        behind = [
            order
            for order in own
            if order.is_near
            and order.entry.side == side
            and market.move_bp(side, order.entry.price, best) > 0
        ]
        size = sum(order.leaves for order in behind)
        opposite = sum(order.leaves for order in own if order.entry.side != side)
        if len({order.entry.price for order in behind}) >= limits.layering_levels and size >= max(
            limits.bait_size * behind[0].typical, limits.bait_ratio * opposite
        ):
            return behind
    return []
