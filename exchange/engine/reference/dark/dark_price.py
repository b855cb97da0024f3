"""The price of the dark book: the midpoint of the displayed lit best bid and offer.

Prices are whole units of 1e-9, so the midpoint is exact wherever bid + offer is even in those, also
between two ticks; where it is odd it is rounded down. It is then never beyond a limit: a limit is a
whole unit itself.

There is none outside CONTINUOUS, while a side of the display is empty, and where the lit market
itself could not print it: outside the static band (R7.1), the dynamic one (R7.2) or the price
protection (R19.3), or on a stale price. Dark orders then wait; nothing is interrupted.
"""

from __future__ import annotations

from exchange.engine.reference.control.bands import dynamic_band
from exchange.engine.reference.risk.prices.marks import protection_width, valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase

_CONTINUOUS = Phase.CONTINUOUS.value
NO_PRICE = 0


def midpoint(state: State, listing: Listing) -> int:
    """The price at which dark orders trade now, 1e-9 quote units, or NO_PRICE."""
    if listing.phase != _CONTINUOUS or listing.hours.extended_from:
        return NO_PRICE
    bid, offer = listing.book.bids.best_price(), listing.book.asks.best_price()
    if not bid or not offer:
        return NO_PRICE
    price = (bid + offer) // 2
    valuation, mark = listing.guard.valuation, valuation_price(listing)
    is_far = (
        valuation.protection_bp and mark and abs(price - mark) > protection_width(listing, mark)
    )
    if valuation.is_stale or is_far:
        return NO_PRICE
    limits = listing.matching.band
    if limits.high and not limits.low <= price <= limits.high:
        return NO_PRICE
    bands = (listing.static_band(), dynamic_band(state, listing))
    return price if all(band.holds(price) for band in bands) else NO_PRICE
