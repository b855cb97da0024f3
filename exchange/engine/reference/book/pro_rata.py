"""R4.10: sharing an incoming order among the displayed orders of one price by size."""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.order_book import Level
from exchange.engine.reference.book.self_trade import is_prevented
from exchange.engine.reference.book.trade import Print, execute
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import OrderFlag, Phase, Side, TimeInForce
from exchange.model.money.risk import BASIS_POINTS


def note_top_order(listing: Listing, order: Order) -> None:
    """An order is about to rest. If it improves its side's price, it is the top order."""
    rules, top = listing.matching.rules, listing.matching.top(order.side)
    if not rules.top_order:
        return
    if top.order_id == order.order_id:
        top.order_id = top.allowance = 0
    is_parked = order.time_in_force == TimeInForce.AT_THE_CLOSE
    if listing.phase != Phase.CONTINUOUS or is_parked or order.is_dark():
        return
    best = listing.book.side(order.side).best_price()
    if not best or (order.price > best if order.side == Side.BUY else order.price < best):
        shown = min(order.terms.display_qty or order.leaves_qty, order.leaves_qty)
        top.order_id = order.order_id if shown >= rules.top_min_qty else 0
        top.allowance = min(shown, rules.top_max_qty or shown) if top.order_id else 0


def share_level(state: State, out: Emitter, incoming: Order, level: Level, qty: int) -> bool:
    """Execute each order's share of `qty`, in whole lots; say whether anything traded.

    What rounding leaves over is matched in time priority by the caller.
    """
    others = [order for order in level.queue.values() if not is_prevented(incoming, order)]
    total = sum(order.meets_qty() for order in others)
    listing, before = state.listings[incoming.instrument_id], incoming.cum_qty
    shares = _shares(listing, others, min(qty, total))
    if qty >= total or (_must_fill(incoming) and any(map(_may_vanish, others))):
        return False
    for order, share in zip(others, shares, strict=True):
        if traded := min(share, order.meets_qty(), incoming.leaves_qty):
            buy, sell = (incoming, order) if incoming.side == Side.BUY else (order, incoming)
            execute(state, out, Print(buy, sell, level.price, traded, incoming.side))
    return incoming.cum_qty > before


def _shares(listing: Listing, orders: list[Order], qty: int) -> list[int]:
    """First the top order, then the lead market maker in time priority, then all by size."""
    rules, lot = listing.matching.rules, listing.instrument.lot_size
    shares = [0] * len(orders)
    for at, order in enumerate(orders):
        top = listing.matching.top(order.side)
        if order.order_id == top.order_id:
            shares[at] = min(qty, order.meets_qty(), top.allowance) // lot * lot
            top.allowance -= shares[at]
            qty -= shares[at]
    lead_qty = qty * rules.lead_bp // BASIS_POINTS // lot * lot
    for at, order in enumerate(orders):
        if order.member_id == rules.lead_member_id:
            more = min(lead_qty, order.meets_qty() - shares[at])
            shares[at] += more
            lead_qty -= more
            qty -= more
    total = sum(order.meets_qty() for order in orders) - sum(shares)
    for at, order in enumerate(orders if total else ()):
        more = qty * (order.meets_qty() - shares[at]) // total // lot * lot
        shares[at] += more if more >= rules.min_allocation_qty else 0
    return shares


def _must_fill(order: Order) -> bool:
    is_whole = order.time_in_force == TimeInForce.FOK or order.flags & OrderFlag.ALL_OR_NONE
    return bool(is_whole or order.terms.min_qty)


def _may_vanish(order: Order) -> bool:
    """Whether another execution can cancel it, which would void the trial in time priority."""
    return bool(order.linked_id or order.flags & OrderFlag.REDUCE_ONLY)
