"""R6.2, R6.4: the price at a call's end, with market orders as far as their funds go."""

from __future__ import annotations

from exchange.engine.reference.auctions.auction_price import Uncross
from exchange.engine.reference.auctions.calls import (
    NO_REACH,
    best_call_limit,
    market_reach,
    uncross_within,
)
from exchange.engine.reference.book.band_followers import is_market_stop
from exchange.engine.reference.book.executable_qty import is_in_reach
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.trading_reference import call_collar, has_moving_band
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.further_reach import FurtherReach
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.stale_positions import is_exit_order
from exchange.engine.reference.risk.account_value.valuation import ExposureChange, assume_mark
from exchange.engine.reference.risk.order_checks.price_protection import (
    OrderProtection,
    collar_limit,
)
from exchange.engine.reference.risk.prices.marks import (
    collar_reference,
    protection_width,
    valuation_price,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason
from exchange.model.market.band import Band
from exchange.model.versions.rules_version import RULES_12


def price_call(state: State, listing: Listing, *, is_final: bool) -> tuple[Uncross, bool]:
    """The uncross, and whether it may execute. If so, its market orders now reach its price."""
    found = uncross_within(state, listing, NO_REACH)
    if state.rules_version < RULES_12 or listing.perpetual:
        return found, True
    reach = market_reach(state, listing, found, is_final=is_final)
    extended: list[tuple[Order, OrderProtection]] = []
    if reach != NO_REACH:
        found = uncross_within(state, listing, reach)
        if not _extend_to(state, listing, found.price, reach, extended):
            found = uncross_within(state, listing, NO_REACH)
        for side in (listing.book.asks, listing.book.bids):
            if not found.volume:  # the funds may reach the best opposite limit
                _extend_to(state, listing, best_call_limit(side), reach, extended)
                found = uncross_within(state, listing, NO_REACH)
    has_collar = not is_final and (extended or has_moving_band(listing))
    is_allowed = not (found.price and has_collar) or call_collar(state, listing).holds(found.price)
    if not (is_allowed and found.volume):
        for order, former in reversed(extended):
            _set_reach(state, listing, order, former)
    return found, is_allowed


def _extend_to(
    state: State,
    listing: Listing,
    price: int,
    reach: Band,
    extended: list[tuple[Order, OrderProtection]],
) -> bool:
    """Let market orders reach a price, and note their former reach; say whether all could."""
    funds, is_complete = FurtherReach(state, listing, price), True
    for order in _short_of(listing, price, reach):
        if _fits_collar(state, listing, order, price) and funds.is_funded(order):
            extended.append((order, OrderProtection(order.worst_price, order.cap_price)))
            _set_reach(state, listing, order, OrderProtection(max(order.worst_price, price), price))
        else:
            is_complete = False
    return is_complete


def cancel_unfunded_sales(state: State, out: Emitter, listing: Listing, price: int) -> bool:
    """Cancel short sales that lack margin at this price; say whether there were any.

    Market orders, and limits more than a width below, were checked at a lower price.
    The last in the queue go first.
    """
    mark = valuation_price(listing)
    if state.rules_version < RULES_12 or listing.perpetual or price <= mark:
        return False
    sales, has_canceled = list(listing.book.asks.market.values()), False
    for level in listing.book.asks.best_first():
        if price - max(level.price, mark) <= protection_width(listing, mark):
            break
        sales += [*level.queue.values(), *level.dark.values()]
    for order in reversed(sales):
        owner = order.account_id
        if not order.is_resting or owner not in state.risk.margin_accounts:
            continue
        unchanged = ExposureChange(order.instrument_id, order.side, 0, 0)
        if is_exit_order(state, owner, unchanged, order.leaves_qty):
            continue
        with assume_mark(listing, price):
            worth = value_collateral(state, owner, listing.instrument.currency)
        if worth.spare(state.risk.account_limits[owner]) < 0:
            cancel(state, out, order, CancelReason.UNFUNDED)
            has_canceled = True
    return has_canceled


def _short_of(listing: Listing, price: int, reach: Band) -> list[Order]:
    """The market orders that count at the price, but whose own protection price is nearer."""
    orders: list[Order] = []
    if 0 < price <= reach.high:
        orders += listing.book.bids.market.values()
    if price and price >= reach.low:
        orders += listing.book.asks.market.values()
    return [order for order in orders if not is_in_reach(order.side, order.cap_price, price)]


def _fits_collar(state: State, listing: Listing, order: Order, price: int) -> bool:
    """A collar that was set for the account also holds in an auction, except for stops."""
    limits = state.risk.account_limits.get(order.account_id)
    if limits is None or not limits.collar_bp or is_market_stop(order):
        return True
    anchor = collar_reference(listing)
    end = collar_limit(order.side, anchor, limits.collar_bp)
    return anchor > 0 and is_in_reach(order.side, end, price)


def _set_reach(state: State, listing: Listing, order: Order, reach: OrderProtection) -> None:
    """The order keeps its place among the market orders."""
    side = listing.book.side(order.side)
    side.gather_market(order, -order.leaves_qty)
    order.worst_price, order.cap_price = reach
    side.gather_market(order, order.leaves_qty)
    state.reserve(order)
