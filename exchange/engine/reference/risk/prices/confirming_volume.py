"""The confirming volume (R19.2): how much must trade or be quoted to move the guard price.

It grows with the positions that the price values.
"""

from __future__ import annotations

from itertools import islice

from exchange.engine.reference.risk.account_value.valuation import held_qty
from exchange.engine.reference.risk.margin_requirements.offsets import (
    delivery_weight,
    underlying_weight,
)
from exchange.engine.reference.risk.prices.marks import protection_width, valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import POSITION_MAX
from exchange.model.money.valuation import THIN_VOLUME

DEPTH_LEVELS_MAX = 100
WIDTHS_MAX = 50
"""An auction that is further away than this many protection widths needs no further volume."""


def confirming_qty(state: State, listing: Listing) -> int:
    """1 % of the leveraged positions in an instrument and its options, rounded up."""
    if listing.is_future or listing.underlying:
        leveraged_qty = open_interest_of(state, listing)
    else:
        leveraged_qty = sum(
            abs(held_qty(state, account_id, listing)) for account_id in state.risk.margin_accounts
        )
    options_weight = sum(
        open_interest_of(state, option) * delivery_weight(option, listing)
        for option in listing.options.values()
    )
    leveraged_qty += options_weight // underlying_weight(listing)
    return -(-min(leveraged_qty, POSITION_MAX) // THIN_VOLUME)


def is_confirming_volume(state: State, listing: Listing, volume: int) -> bool:
    """Whether a volume reaches the confirming volume and is more than one lot."""
    return volume > listing.instrument.lot_size and volume >= confirming_qty(state, listing)


def open_interest_of(state: State, listing: Listing) -> int:
    """The sum of all long positions in an instrument."""
    instrument_id = listing.instrument.instrument_id
    return sum(max(positions.get(instrument_id, 0), 0) for positions in state.positions.values())


def has_depth(listing: Listing, qty: int) -> bool:
    """Whether each side of the book displays `qty` within a protection width of its best price."""
    for side in (listing.book.bids, listing.book.asks):
        best_price = side.best_price()
        width = protection_width(listing, best_price)
        levels = islice(side.best_first(), DEPTH_LEVELS_MAX)
        depth = sum(level.qty for level in levels if abs(level.price - best_price) <= width)
        if depth < qty:
            return False
    return True


def auction_confirms_price(state: State, listing: Listing, price: int, volume: int) -> bool:
    """Whether an auction has the confirming volume for each protection width that it moved."""
    if volume <= listing.instrument.lot_size or volume < listing.session.rules.min_closing_qty:
        return False
    confirmed_price = listing.guard.valuation.price or valuation_price(listing) or price
    widths = abs(price - confirmed_price) // protection_width(listing, min(price, confirmed_price))
    return volume >= confirming_qty(state, listing) * max(1, min(widths, WIDTHS_MAX))
