"""Pre-trade checks of an order's price: the static band (R7.1) and the account's collar (R8.7)."""

from __future__ import annotations

from exchange.engine.reference.book.executable_qty import is_in_reach
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.risk.order_checks.price_protection import collar_bp, collar_limit
from exchange.engine.reference.risk.order_checks.rejection_details import price_text
from exchange.engine.reference.risk.prices.marks import collar_reference
from exchange.engine.reference.state import Listing, State
from exchange.model.command import NewOrder
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits
from exchange.model.units import TEXT_MAX
from exchange.model.versions.rules_version import RULES_12


def breaks_static_band(state: State, listing: Listing, price: int) -> bool:
    """Whether a limit price is outside the static band. If so, set the rejection's detail."""
    band = listing.static_band()
    if band.holds(price):
        return False
    if state.rules_version >= RULES_12:
        low = price_text(listing, band.low)
        high = price_text(listing, band.high)
        reference = price_text(listing, listing.instrument.reference_price)
        state.perpetuals.refusal = (
            f"{price_text(listing, price)} is outside today's limits, {low} to {high}; they move "
            f"with the reference price {reference} at the day's end"
        )[:TEXT_MAX]
    return True


def breaks_collar(
    state: State, limits: AccountLimits, order: NewOrder | Order, price: int, stop_price: int
) -> bool:
    """Whether a price is beyond the account's collar. If so, set the rejection's detail.

    `stop_price` is that of a waiting stop, and otherwise 0.
    """
    listing = state.listings[order.instrument_id]
    side = order.side
    collar = collar_bp(limits)
    if not collar or not price:
        return False
    reference = collar_reference(listing)
    is_buy = side == Side.BUY
    # A stop is measured from its stop price. If the market has passed that, the stop triggers at
    # once, so it is measured from the market.
    if stop_price and is_buy:
        reference = max(reference, stop_price)
    elif stop_price:
        reference = min(reference or stop_price, stop_price)
    if not reference or is_in_reach(side, collar_limit(side, reference, collar), price):
        return False
    if state.rules_version < RULES_12:
        return True
    remedy = "give a limit within it"
    if listing.guard.valuation.protection_bp and not (limits.collar_bp or stop_price):
        # The default retail collar also allows an order near the price that the market shows.
        indicative_price = listing.session.indicated.price
        market_price = indicative_price or listing.book.opposite(side).best_price()
        is_near = market_price and is_in_reach(
            side, collar_limit(side, market_price, collar), price
        )
        if is_near and (indicative_price or is_in_reach(side, price, market_price)):
            return False
        if market_price:
            remedy += f", or at the market's price {price_text(listing, market_price)}"
    state.perpetuals.refusal = (
        f"the account's collar around {price_text(listing, reference)} allows no "
        f"{'buy above' if is_buy else 'sale below'} "
        f"{price_text(listing, collar_limit(side, reference, collar))}; {remedy}"
    )[:TEXT_MAX]
    return True
