"""R19.2: how much volume confirms a price. It grows with the positions that the price values."""

from __future__ import annotations

from itertools import islice

from exchange.engine.reference.risk.account_value.valuation import held_qty
from exchange.engine.reference.risk.margin_requirements.offsets import weight_in, weight_of
from exchange.engine.reference.risk.prices.marks import quoted_mark, width_at
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import POSITION_MAX
from exchange.model.money.valuation import THIN_VOLUME

DEPTH_LEVELS_MAX = 100
WIDTHS_MAX = 50
"""However far an auction's price is, it needs no more volume than at this many widths."""


def confirming_qty(state: State, listing: Listing) -> int:
    """A hundredth of the leveraged positions in an instrument, rounded up."""
    if listing.is_future or listing.underlying:
        leveraged = open_interest_of(state, listing)
    else:
        owners = state.risk.margin_accounts
        leveraged = sum(abs(held_qty(state, owner, listing)) for owner in owners)
    options = listing.options.values()
    weight = sum(open_interest_of(state, x) * weight_in(x, listing) for x in options)
    leveraged += weight // weight_of(listing)
    return -(-min(leveraged, POSITION_MAX) // THIN_VOLUME)


def is_confirming(state: State, listing: Listing, volume: int) -> bool:
    """Whether a volume reaches that quantity, and is more than one lot."""
    return volume > listing.instrument.lot_size and volume >= confirming_qty(state, listing)


def open_interest_of(state: State, listing: Listing) -> int:
    """The sum of the long positions."""
    number = listing.instrument.instrument_id
    return sum(max(held.get(number, 0), 0) for held in state.positions.values())


def has_depth(listing: Listing, qty: int) -> bool:
    """Whether each side displays a quantity within the protection width of its best price."""
    for side in (listing.book.bids, listing.book.asks):
        best = side.best_price()
        width = width_at(listing, best)
        levels = islice(side.best_first(), DEPTH_LEVELS_MAX)
        if sum(level.qty for level in levels if abs(level.price - best) <= width) < qty:
            return False
    return True


def is_broad(state: State, listing: Listing, price: int, volume: int) -> bool:
    """Whether an auction confirms its price. Each width of distance needs that quantity again."""
    if volume <= listing.instrument.lot_size or volume < listing.session.rules.min_closing_qty:
        return False
    confirmed = listing.guard.valuation.price or quoted_mark(listing) or price
    widths = abs(price - confirmed) // width_at(listing, min(price, confirmed))
    return volume >= confirming_qty(state, listing) * max(1, min(widths, WIDTHS_MAX))
