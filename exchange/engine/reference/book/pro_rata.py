"""R4.10: sharing an incoming order among the displayed orders of one price by size."""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.order_book import Level
from exchange.engine.reference.book.self_trade import is_prevented
from exchange.engine.reference.book.trade import Print, execute
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import State
from exchange.model.enums import OrderFlag, Side, TimeInForce


def share_level(state: State, out: Emitter, incoming: Order, level: Level, qty: int) -> bool:
    """Execute each order's share of `qty`, in whole lots; say whether anything traded.

    What rounding leaves over is matched in time priority by the caller.
    """
    others = [order for order in level.queue.values() if not is_prevented(incoming, order)]
    total = sum(order.meets_qty() for order in others)
    if qty >= total or (_must_fill(incoming) and any(map(_may_vanish, others))):
        return False
    lot, before = state.listings[incoming.instrument_id].instrument.lot_size, incoming.cum_qty
    shares = [qty * order.meets_qty() // total // lot * lot for order in others]
    for order, share in zip(others, shares, strict=True):
        if traded := min(share, order.meets_qty(), incoming.leaves_qty):
            buy, sell = (incoming, order) if incoming.side == Side.BUY else (order, incoming)
            execute(state, out, Print(buy, sell, level.price, traded, incoming.side))
    return incoming.cum_qty > before


def _must_fill(order: Order) -> bool:
    is_whole = order.time_in_force == TimeInForce.FOK or order.flags & OrderFlag.ALL_OR_NONE
    return bool(is_whole or order.terms.min_qty)


def _may_vanish(order: Order) -> bool:
    """Whether another execution can cancel it, which would void the trial in time priority."""
    return bool(order.linked_id or order.flags & OrderFlag.REDUCE_ONLY)
