"""R4.8: retry resting all-or-none orders when the book has changed.

After each command that touched the book, each marketable all-or-none order that can fill completely
acts as an incoming order, oldest first. Each attempt examines a bounded number of resting orders.
"""

from __future__ import annotations

from exchange.engine.reference.book.executable_qty import executable_qty
from exchange.engine.reference.book.matching import match
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.stale_orders import drop_crossing_orders
from exchange.engine.reference.state import Listing, State, is_parked
from exchange.errors import check
from exchange.model.enums import Phase

MET_AGAIN_MAX = 100
"""A resting all-or-none order executes against at most this many orders."""


def retry_all_or_none(state: State, out: Emitter, listing: Listing) -> bool:
    """Try each marketable all-or-none order once. Returns whether any executed."""
    has_executed = False
    if listing.is_guarded and (listing.whole_bids or listing.whole_asks):
        drop_crossing_orders(state, out, listing)
    for order_id in sorted(_marketable_ids(listing)):
        order = state.orders[order_id]
        if not order.is_resting or is_parked(listing, order):
            continue
        if executable_qty(state, listing, order, MET_AGAIN_MAX) < order.leaves_qty:
            continue
        state.withdraw(order)
        match(state, out, listing, order)
        if order.leaves_qty:
            # The dry run found enough quantity, so only a change of phase can end the match early.
            check(listing.phase != Phase.CONTINUOUS, "all_or_none_is_whole", order_id=order_id)
            state.rest(order)
        has_executed = True
    return has_executed


def _marketable_ids(listing: Listing) -> list[int]:
    """The ids of the all-or-none orders whose limit reaches the best opposite price."""
    book = listing.book
    order_ids = []
    if listing.whole_bids and book.asks.prices:
        best_ask = book.asks.prices[0]
        bids = listing.whole_bids.irange((best_ask, 0), None)
        order_ids += [order_id for _, order_id in bids]
    if listing.whole_asks and book.bids.prices:
        best_bid = book.bids.prices[-1]
        asks = listing.whole_asks.irange(None, (best_bid + 1, 0))
        order_ids += [order_id for _, order_id in asks]
    return order_ids
