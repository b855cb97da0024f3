"""Front running: a member trades for itself just ahead of a large client order."""

from __future__ import annotations

from exchange.model.units import NS_PER_S
from exchange.services.surveillance.detection.state import (
    MOST,
    Act,
    Finding,
    Market,
    Order,
    average_price,
    net,
    since,
    total,
    traded,
)
from exchange.services.surveillance.thresholds import Thresholds


def on_client_fill(
    limits: Thresholds, market: Market, own: list[Act], order: Order, fill: Act
) -> Finding | None:
    """A finding if the member's own fills were one-sided, and at better prices."""
    entry, least = order.entry, max(limits.front_size * order.typical, 1)
    if entry.qty < least:
        return None
    start_ns = entry.ts_ns - int(limits.front_window_s * NS_PER_S)
    ahead = [act for act in since(own, start_ns) if act.seq < entry.seq]
    if not ahead or (qty := net(ahead, fill.side)) < MOST * total(ahead):
        return None
    if (gain_bp := market.move_bp(fill.side, average_price(ahead), fill.price)) <= 0:
        return None
    own.clear()
    return Finding(
        "front_running",
        entry.qty / least,
        f"The member {traded(fill.side)} {market.qty(qty)} as principal "
        f"{(entry.ts_ns - ahead[-1].ts_ns) / NS_PER_S:.1f} s before entering a client's order for "
        f"{market.qty(entry.qty)} on the same side, which traded {gain_bp:.1f} bp worse.",
        [*ahead, entry, fill],
        sorted({act.account for act in ahead}),
    )
