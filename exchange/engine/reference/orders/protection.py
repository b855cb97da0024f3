"""R19.3, R19.4: check and limit an order against the valuation price."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.book.band_followers import can_join_call, keep_limit
from exchange.engine.reference.book.executable_qty import is_in_reach, price_taken
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.bands import dynamic_band
from exchange.engine.reference.control.trading_reference import call_edge
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.stale_orders import closable, covers_loss, is_on_credit
from exchange.engine.reference.risk.account_value.valuation import ExposureChange
from exchange.engine.reference.risk.order_checks.price_protection import tighter_limit
from exchange.engine.reference.risk.order_checks.rejection_details import price_text
from exchange.engine.reference.risk.prices.marks import (
    protection_price,
    valuation_price,
    valuation_source,
)
from exchange.engine.reference.state import Listing, State, is_parked
from exchange.model.command import NewOrder
from exchange.model.enums import CancelReason, OrderFlag, OrdType, Phase, Side, TimeInForce
from exchange.model.event import Restated
from exchange.model.market.dark import is_dark
from exchange.model.reject import RejectReason as R
from exchange.model.units import TEXT_MAX
from exchange.model.versions.rules_version import RULES_12

_SOURCES = (
    *("", "reference price", "trades and quotes", "supplied mark", "index price"),
    *("lapsed supplied mark", "guard price"),
)
"""By `PriceSource`."""


class Offer(NamedTuple):
    """An order's new open quantity and limit, for the price protection check.

    `former_qty` is what it has open now.
    """

    qty: int
    price: int
    former_qty: int = 0


def refuse_by_price(state: State, listing: Listing, order: NewOrder | Order, offer: Offer) -> int:
    """The reason why a new or replaced order that does not wait is refused, or 0."""
    if _opens_on_stale_price(state, listing, order, offer.qty):
        problem = "a margin account can only reduce its position until there is a current price"
        return _refusal(state, listing, R.STALE_PRICE, problem)
    bound = protection_price(listing, order.side)
    is_near = offer.price and is_in_reach(order.side, bound, offer.price)
    if not bound or is_near or not _is_lit_limit_or_market(order):
        return 0
    what = f"{'buy above' if order.side == Side.BUY else 'sale below'} {price_text(listing, bound)}"
    taken = _first_price(state, listing, order, offer)
    if taken and is_in_reach(order.side, bound, taken):
        return 0
    if taken and not (offer.price and _may_pass(state, listing, order, taken)):
        reason = _refusal(state, listing, R.PRICE_OUT_OF_BAND, f"price protection allows no {what}")
        return _with_remedy(state, reason, "a plain DAY or GTC limit order starts an auction")
    if offer.price and not _can_afford(state, listing, order, offer):
        problem = f"the account's margin does not cover the loss of this {what}"
        if order.account_id not in state.risk.margin_accounts:
            problem = f"the account is in debt and cannot bear the loss of this {what}"
        reason = _refusal(state, listing, R.PRICE_OUT_OF_BAND, problem)
        return _with_remedy(state, reason, "trade less, or wait until that moves")
    return 0


def _with_remedy(state: State, reason: int, remedy: str) -> int:
    if state.rules_version >= RULES_12:
        state.perpetuals.refusal = f"{state.perpetuals.refusal}; {remedy}"[:TEXT_MAX]
    return reason


def _may_pass(state: State, listing: Listing, order: NewOrder | Order, price: int) -> bool:
    """Whether a limit may go for a price beyond its protection price, by a call if need be."""
    if state.rules_version < RULES_12:
        return False
    if can_join_call(order):
        return True
    is_inside = listing.matching.within_band(order.side, price) == price
    is_inside = is_inside and dynamic_band(state, listing).holds(price)
    return is_inside and is_in_reach(order.side, call_edge(state, listing, order.side), price)


def _keeps_far_limit(state: State, listing: Listing, order: Order, bound: int) -> bool:
    """Whether an incoming limit meets an order beyond its protection price, and may go for it."""
    levels = listing.book.opposite(order.side).best_first()
    prices = (level.price for level in levels if level.auction_qty)
    far = next((price for price in prices if not is_in_reach(order.side, bound, price)), 0)
    if not far or not is_in_reach(order.side, order.price, far):
        return False
    if not _may_pass(state, listing, order, far):
        return False
    state.reserve(order)
    offer = Offer(order.leaves_qty, order.price, order.leaves_qty)
    return _can_afford(state, listing, order, offer)


def protect_incoming(state: State, out: Emitter, listing: Listing, order: Order) -> bool:
    """Limit an incoming order to its protection price; False = it is canceled."""
    if _opens_on_stale_price(state, listing, order, order.leaves_qty):
        cancel(state, out, order, CancelReason.STALE_PRICE)
        return False
    bound = protection_price(listing, order.side)
    if not bound or not _is_lit_limit_or_market(order):
        return True
    if not order.price:
        order.cap_price = tighter_limit(order.side, order.cap_price, bound)
    elif not is_in_reach(order.side, bound, order.price) and (
        order.terms.stop_price
        or order.terms.parent_cl_ord_id
        or _first_price(state, listing, order, Offer(order.leaves_qty, order.price))
    ):
        if is_parked(listing, order) and state.rules_version >= RULES_12:
            return True
        if _keeps_far_limit(state, listing, order, bound):
            bound = call_edge(state, listing, order.side)
            may_call = can_join_call(order) and state.now_ns >= listing.discovery.next_call_ns
            if may_call or is_in_reach(order.side, bound, order.price):
                return True
            keep_limit(state, listing, order)
        elif order.terms.stop_price:
            keep_limit(state, listing, order)
        order.price = bound
        state.reserve(order)
        out.emit(Restated(CancelReason.BAND_REPRICED.value, order.state()))
    return True


def _is_lit_limit_or_market(order: NewOrder | Order) -> bool:
    return not is_dark(order.flags) and order.ord_type != OrdType.PEGGED


def _first_price(state: State, listing: Listing, order: NewOrder | Order, offer: Offer) -> int:
    if listing.phase != Phase.CONTINUOUS or order.time_in_force == TimeInForce.AT_THE_CLOSE:
        return 0
    return price_taken(state, listing, order.side, offer.price, offer.qty)


def _opens_on_stale_price(
    state: State, listing: Listing, order: NewOrder | Order, qty: int
) -> bool:
    if not listing.guard.valuation.is_stale or order.flags & OrderFlag.REDUCE_ONLY:
        return False
    is_margin = order.account_id in state.risk.margin_accounts
    return is_margin and qty > closable(state, order.account_id, listing, order.side)


def _can_afford(state: State, listing: Listing, order: NewOrder | Order, offer: Offer) -> bool:
    """A far quote shows a real move. On credit it could also give away the venue's money."""
    if not is_on_credit(state, order.account_id):
        return True
    exposure = state.risk.exposures.of(order.account_id, order.instrument_id)
    others = (exposure.buy_qty if order.side == Side.BUY else exposure.sell_qty) - offer.former_qty
    qty, more = offer.qty + others, max(offer.qty - offer.former_qty, 0)
    change = ExposureChange(
        order.instrument_id, order.side, more, more * offer.price * listing.scale
    )
    loss = qty * abs(offer.price - valuation_price(listing))
    return covers_loss(state, order.account_id, change, qty, loss)


def _refusal(state: State, listing: Listing, reason: R, problem: str) -> int:
    price, source = (
        price_text(listing, valuation_price(listing)),
        _SOURCES[valuation_source(listing)[0]],
    )
    state.perpetuals.refusal = f"{problem}; the valuation price is {price}, from the {source}"
    return reason
