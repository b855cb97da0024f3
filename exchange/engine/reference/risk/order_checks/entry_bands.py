"""R7.1, R8.7: check the price of an order against the static band and its account's collar."""

from __future__ import annotations

from exchange.engine.reference.book.availability import is_in_reach
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.risk.order_checks.price_protection import beyond, collar_bp
from exchange.engine.reference.risk.order_checks.shortfall import price_text
from exchange.engine.reference.risk.prices.marks import anchor_of
from exchange.engine.reference.state import Listing, State
from exchange.model.command import NewOrder
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits
from exchange.model.units import TEXT_MAX
from exchange.model.versions.rules_version import RULES_12


def breaks_static_band(state: State, listing: Listing, price: int) -> bool:
    """Whether a limit is refused, which is then explained."""
    band = listing.static_band()
    if band.holds(price):
        return False
    if state.rules_version >= RULES_12:
        low, high, reference = (
            price_text(listing, one) for one in (*band, listing.instrument.reference_price)
        )
        state.perpetuals.refusal = (
            f"{price_text(listing, price)} is outside today's limits, {low} to {high}; they move "
            f"with the reference price {reference} at the day's end"
        )[:TEXT_MAX]
    return True


def breaks_collar(
    state: State, limits: AccountLimits, order: NewOrder | Order, price: int, stop_price: int
) -> bool:
    """The same for the collar. `stop_price` is that of a waiting stop, else 0."""
    listing, side, collar = state.listings[order.instrument_id], order.side, collar_bp(limits)
    if not collar or not price:
        return False
    anchor, is_buy = anchor_of(listing), side == Side.BUY
    if stop_price:
        # One that the last price has passed is triggered: it acts at once, from there.
        anchor = max(anchor, stop_price) if is_buy else min(anchor or stop_price, stop_price)
    if not anchor or is_in_reach(side, beyond(side, anchor, collar), price):
        return False
    if state.rules_version < RULES_12:
        return True
    remedy = "give a limit within it"
    if listing.guard.valuation.protection_bp and not (limits.collar_bp or stop_price):
        shown = listing.session.indicated.price or listing.book.opposite(side).best_price()
        is_near = shown and is_in_reach(side, beyond(side, shown, collar), price)
        if is_near and (listing.session.indicated.price or is_in_reach(side, price, shown)):
            return False
        if shown:
            remedy += f", or at the market's price {price_text(listing, shown)}"
    state.perpetuals.refusal = (
        f"the account's collar around {price_text(listing, anchor)} allows no "
        f"{'buy above' if is_buy else 'sale below'} "
        f"{price_text(listing, beyond(side, anchor, collar))}; {remedy}"
    )[:TEXT_MAX]
    return True
