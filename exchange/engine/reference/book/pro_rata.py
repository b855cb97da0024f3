"""R4.10: pro-rata allocation of an incoming order among the displayed orders of one price."""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.order_book import Level
from exchange.engine.reference.book.self_trade import is_prevented
from exchange.engine.reference.book.trade import MatchedTrade, execute
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import OrderFlag, Phase, Side, TimeInForce
from exchange.model.money.risk import BASIS_POINTS


def note_top_order(listing: Listing, order: Order) -> None:
    """Make an order that is about to rest the top order, if it improves its side's price."""
    rules = listing.matching.rules
    top = listing.matching.top(order.side)
    if not rules.top_order:
        return
    if top.order_id == order.order_id:
        top.order_id = 0
        top.allowance = 0
    is_parked = order.time_in_force == TimeInForce.AT_THE_CLOSE
    if listing.phase != Phase.CONTINUOUS or is_parked or order.is_dark():
        return
    best_price = listing.book.side(order.side).best_price()
    is_better = order.price > best_price if order.side == Side.BUY else order.price < best_price
    if best_price and not is_better:
        return
    shown_qty = min(order.terms.display_qty or order.leaves_qty, order.leaves_qty)
    if shown_qty >= rules.top_min_qty:
        top.order_id = order.order_id
        top.allowance = min(shown_qty, rules.top_max_qty or shown_qty)
    else:
        # An order too small for priority still ends that of the order whose price it betters.
        top.order_id = 0
        top.allowance = 0


def share_level(state: State, out: Emitter, incoming: Order, level: Level, qty: int) -> bool:
    """Execute each order's share of `qty`, in whole lots. Returns whether anything traded.

    The caller matches in time priority what rounding leaves over.
    """
    orders = [order for order in level.queue.values() if not is_prevented(incoming, order)]
    level_qty = sum(order.meets_qty() for order in orders)
    listing = state.listings[incoming.instrument_id]
    filled_before = incoming.cum_qty
    # This also uses up the top order's allowance, so it runs even if time priority takes over.
    shares = _allocate(listing, orders, min(qty, level_qty))
    if qty >= level_qty:
        return False
    if _must_fill(incoming) and any(map(_may_vanish, orders)):
        return False
    for order, share in zip(orders, shares, strict=True):
        trade_qty = min(share, order.meets_qty(), incoming.leaves_qty)
        if trade_qty:
            buy, sell = (incoming, order) if incoming.side == Side.BUY else (order, incoming)
            execute(state, out, MatchedTrade(buy, sell, level.price, trade_qty, incoming.side))
    return incoming.cum_qty > filled_before


def _allocate(listing: Listing, orders: list[Order], qty: int) -> list[int]:
    """Each order's share of `qty`: first the top order, then the lead market maker, then by size.

    The lead market maker's orders are served in time priority.
    """
    rules = listing.matching.rules
    lot = listing.instrument.lot_size
    shares = [0] * len(orders)
    for index, order in enumerate(orders):
        top = listing.matching.top(order.side)
        if order.order_id == top.order_id:
            top_share = min(qty, order.meets_qty(), top.allowance) // lot * lot
            shares[index] = top_share
            top.allowance -= top_share
            qty -= top_share
    lead_qty = qty * rules.lead_bp // BASIS_POINTS // lot * lot
    for index, order in enumerate(orders):
        if order.member_id == rules.lead_member_id:
            lead_share = min(lead_qty, order.meets_qty() - shares[index])
            shares[index] += lead_share
            lead_qty -= lead_share
            qty -= lead_share
    unallocated_qty = sum(order.meets_qty() for order in orders) - sum(shares)
    if not unallocated_qty:
        return shares
    for index, order in enumerate(orders):
        open_qty = order.meets_qty() - shares[index]
        pro_rata_share = qty * open_qty // unallocated_qty // lot * lot
        if pro_rata_share >= rules.min_allocation_qty:
            shares[index] += pro_rata_share
    return shares


def _must_fill(order: Order) -> bool:
    """Whether a dry run has promised the order a certain quantity (`executable_qty.py`)."""
    is_whole = order.time_in_force == TimeInForce.FOK or order.flags & OrderFlag.ALL_OR_NONE
    return bool(is_whole or order.terms.min_qty)


def _may_vanish(order: Order) -> bool:
    """Whether another execution can cancel the order. The dry run assumed time priority."""
    return bool(order.linked_id or order.flags & OrderFlag.REDUCE_ONLY)
