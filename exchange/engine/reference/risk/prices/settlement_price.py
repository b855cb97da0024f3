"""R19.5: the price at which a dated future is settled, and whether it can be trusted."""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from exchange.engine.reference.auctions.call_end import closing_price, final_price
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.prices.confirming_volume import confirming_qty, open_interest_of
from exchange.engine.reference.risk.prices.marks import mark_of, width_at
from exchange.engine.reference.risk.prices.price_guard import (
    covering,
    follow_book,
    pinned,
    publish,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.money.valuation import THIN_VOLUME
from exchange.model.units import PRICE_MAX
from exchange.model.versions.rules_version import RULES_11, RULES_12


class Settlement(NamedTuple):
    """A price; unless `doubted_by` is 0, it is stale or too far from that one to be paid."""

    price: int
    doubted_by: int = 0


def settlement_of(state: State, listing: Listing) -> Settlement:
    """The settlement of a dated future as of now."""
    instrument, valuation, price = listing.instrument, listing.guard.valuation, final_price(listing)
    if state.rules_version < RULES_11 or listing.guard.is_stated:
        return Settlement(price)
    if listing.supplied.mark.mark_price:
        return Settlement(listing.supplied.mark.mark_price)
    interest = open_interest_of(state, listing)
    is_thin = sum(row.qty for row in listing.session.late) * THIN_VOLUME < interest
    if is_thin or not listing.session.auction_close:
        price = valuation.held(price)
    index = listing.supplied.mark.index_price
    lapsed = valuation.price if valuation.low == valuation.high else 0
    anchor = index or lapsed or instrument.reference_price or _far_entry(state, listing, price)
    is_far = abs(price - anchor) > width_at(listing, anchor)
    is_doubted = valuation.is_stale or (is_far and (index or valuation.price or is_thin))
    if interest and not (is_doubted or valuation.price or listing.session.auction_close):
        return Settlement(price, _outdated_by(listing, price, interest))
    return Settlement(price, anchor if price and interest and is_doubted else 0)


def _far_entry(state: State, listing: Listing, price: int) -> int:
    """`price`, unless a quarter of all contracts cost far from it: then the largest such entry."""
    number, total, far = listing.instrument.instrument_id, 0, []
    for owner, held in state.positions.items():
        if qty := abs(held.get(number, 0)):
            entry = abs(state.risk.cost(owner, number)) // (qty * listing.scale)
            entry, total = max(min(entry, PRICE_MAX), 1), total + qty
            if abs(price - entry) > width_at(listing, entry):
                far.append((qty, entry))
    return max(far)[1] if far and 4 * sum(qty for qty, _ in far) >= total else price


def _outdated_by(listing: Listing, price: int, interest: int) -> int:
    """The average of the fewest last minutes that are not thin, if `price` lags it; else 0."""
    qty = value = 0
    for row in reversed(listing.session.late):
        qty, value = qty + row.qty, value + row.value
        if qty * THIN_VOLUME >= interest:
            latest = value // qty
            return latest if abs(price - latest) > width_at(listing, latest) // 2 else 0
    return 0


def close_valuation(state: State, out: Emitter, listing: Listing) -> int:
    """End an instrument's day; returns its next reference price, or 0 to keep the present one."""
    price, valuation = closing_price(listing)[0], listing.guard.valuation
    if state.rules_version < RULES_11 or listing.perpetual or not listing.is_active:
        return price
    if listing.is_future:
        return _close_future(state, out, listing)
    if valuation.price and not (valuation.is_stale or listing.supplied.until_ts_ns):
        # An instrument that seldom trades would otherwise never catch up with its market.
        most = width_at(listing, valuation.price) // 2 * listing.session.has_traded
        target = max(valuation.price - most, min(price, valuation.price + most))
        if state.rules_version >= RULES_12:
            target = _supported(state, listing, target)
        follow_book(state, out, listing, covering(listing, target))
    return price


def _supported(state: State, listing: Listing, target: int) -> int:
    """A closing price, as far as the last trades lead there and are not thin."""
    confirmed, volume = listing.guard.valuation.price, listing.discovery.run_qty
    if target == confirmed or not volume or volume < confirming_qty(state, listing):
        return confirmed
    return sorted((confirmed, target, mark_of(listing) or confirmed))[1]


def _close_future(state: State, out: Emitter, listing: Listing) -> int:
    (price, doubted_by), valuation = settlement_of(state, listing), listing.guard.valuation
    listing.guard.is_stated = 0
    if doubted_by and not valuation.price:
        valuation = pinned(listing, doubted_by, is_stale=True)
    publish(state, out, listing, replace(valuation, withheld_price=price if doubted_by else 0))
    if doubted_by:
        return 0
    follow_book(state, out, listing, covering(listing, price))
    return price
