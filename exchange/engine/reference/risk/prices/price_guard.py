"""The guard price (R19.2, R19.4), which follows a real market move but no single trade.

Without a supplied mark, the valuation price stays within the *guard range*, one step either side of
the guard price. A `ValuationChanged` record holds both. This module moves them after trades,
quotes, auctions and supplied prices, and has the command that sets price protection.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy

from msgspec.structs import replace

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.scope import refuse_listing
from exchange.engine.reference.control.timers import later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.unsecured_orders import trim_unsecured_orders
from exchange.engine.reference.risk.edition import has_edition
from exchange.engine.reference.risk.margin_calls.sweep_timer import expire_supplied, schedule_sweep
from exchange.engine.reference.risk.prices.confirming_volume import (
    auction_confirms_price,
    confirming_qty,
    has_depth,
)
from exchange.engine.reference.risk.prices.latest_prices import (
    FEED_DELAY_NS,
    forget_far_trades,
    forget_reached_trades,
    former_price,
    reset_price_evidence,
)
from exchange.engine.reference.risk.prices.lending_price import store_lending_price
from exchange.engine.reference.risk.prices.marks import (
    last_or_reference_price,
    protection_width,
    valuation_price,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase
from exchange.model.money.valuation import (
    GUARD_STEPS,
    PROTECTION_BP,
    PROTECTION_MAX_BP,
    SetPriceProtection,
    ValuationChanged,
)
from exchange.model.reject import RejectReason as R
from exchange.model.units import NS_PER_S, PRICE_MAX
from exchange.model.venue.editions import PROTECTING_EDITIONS
from exchange.model.versions.rules_version import RULES_11, RULES_12

THIN_STEP_NS = 60 * NS_PER_S
"""How long thin quotes must stand before they move the guard price by one step."""


def publish_guard(
    state: State, out: Emitter, listing: Listing, valuation: ValuationChanged
) -> None:
    """Store and publish an instrument's guard price and range, if they have changed."""
    if valuation != listing.guard.valuation:
        listing.guard.valuation = valuation
        out.emit(valuation)
        forget_reached_trades(listing)
        schedule_repricing(state, listing)
        state.note_quotes(listing)
        schedule_sweep(state)


def schedule_repricing(state: State, listing: Listing) -> None:
    """Have pegs, dark orders and orders that follow the band priced again after this command."""
    if listing.pegs:
        listing.peg_reference = (-1, -1)  # they are priced again after this command
    if listing.pegs or listing.dark.places:
        listing.book.touch()
    state.follow_band_soon(listing)


def centered_guard(listing: Listing, price: int) -> ValuationChanged:
    """A guard range of one step either side of a trusted price. A price of 0 means no guard."""
    step = max(protection_width(listing, price) // GUARD_STEPS, listing.instrument.tick_at(price))
    low = max(price - step, 1) if price else 0
    high = min(price + step, PRICE_MAX) if price else 0
    return replace(listing.guard.valuation, price=price, low=low, high=high, is_stale=0)


def pinned_guard(listing: Listing, price: int, *, is_stale: bool) -> ValuationChanged:
    """A guard range of a single price, which holds until the market confirms another."""
    valuation = listing.guard.valuation
    return replace(valuation, price=price, low=price, high=price, is_stale=int(is_stale))


def covering_guard(listing: Listing, price: int) -> ValuationChanged:
    """A guard range with a trusted price inside it. Without price protection there is no guard."""
    valuation = listing.guard.valuation
    if not valuation.protection_bp:
        return centered_guard(listing, 0)
    return valuation if valuation.low < price < valuation.high else centered_guard(listing, price)


def follow_external_price(state: State, out: Emitter, listing: Listing, price: int) -> None:
    """Move the guard range and the lending price to a price from outside the venue's book."""
    listing.discovery.lending_price = 0
    publish_guard(state, out, listing, covering_guard(listing, price))


def follow_book_price(
    state: State, out: Emitter, listing: Listing, valuation: ValuationChanged
) -> None:
    """Publish a guard price that comes from the venue's own book. The lending price lags it."""
    if state.rules_version >= RULES_12:
        store_lending_price(state, listing)
    publish_guard(state, out, listing, valuation)
    trim_unsecured_orders(state, out, listing)


def restart_guard(state: State, out: Emitter, listing: Listing, price: int) -> None:
    """Restart the guard and lending prices from an operator's price, or from one in new units."""
    guard = listing.guard
    guard.strays = 0
    guard.scenarios = ()
    reset_price_evidence(listing)
    listing.discovery.former_price = listing.discovery.lending_price = 0
    valuation = centered_guard(listing, price if guard.valuation.protection_bp else 0)
    if listing.perpetual or not listing.is_active:
        valuation = ValuationChanged(valuation.instrument_id)
    publish_guard(state, out, listing, replace(valuation, withheld_price=0))


def convert_guard(
    state: State,
    out: Emitter,
    listing: Listing,
    price: int,
    convert: Callable[[int], int] | None = None,
) -> None:
    """Restate the guard price as `price` after a split or dividend. A stale price stays stale.

    `convert` restates the other remembered prices. By default they keep their ratio to the guard.
    """
    old_guard_price = listing.guard.valuation.price
    before = copy(listing.discovery)
    if listing.guard.valuation.is_stale:
        publish_guard(state, out, listing, pinned_guard(listing, price, is_stale=True))
    else:
        restart_guard(state, out, listing, price)
    if not old_guard_price:
        return

    def restate(old_price: int) -> int:
        if not old_price:
            return 0
        if convert:
            return max(convert(old_price), 1)
        return max(min(old_price * price // old_guard_price, PRICE_MAX), 1)

    discovery = listing.discovery
    discovery.low = restate(before.low)
    discovery.high = restate(before.high)
    discovery.former_price = restate(before.former_price)
    discovery.lending_price = restate(before.lending_price)
    discovery.doubt_qty = before.doubt_qty
    discovery.traded_ns = before.traded_ns
    forget_reached_trades(listing)


def follow_auction_price(
    state: State, out: Emitter, listing: Listing, price: int, volume: int
) -> None:
    """Move the guard price to the price of an uncross, if that had enough volume."""
    discovery = listing.discovery
    guard_price = listing.guard.valuation.price
    discovery.pause_price = discovery.collar_price = discovery.called_id = 0
    if state.rules_version < RULES_12 or not listing.is_guarded:
        return
    is_overruled = listing.supplied.mark.mark_price or clamp_to_index(listing, price) != price
    if abs(price - discovery.run_price) <= protection_width(listing, price) // GUARD_STEPS:
        volume = max(volume, discovery.run_qty)
    can_confirm = not (is_overruled or listing.hours.extended_from)
    if not can_confirm or not auction_confirms_price(state, listing, price, volume):
        discovery.collar_price = price
        return
    if abs(price - guard_price) > protection_width(listing, guard_price):
        discovery.former_price = former_price(state, listing) or guard_price
        discovery.former_until_ns = 0
    listing.guard.strays = 0
    reset_price_evidence(listing)
    follow_book_price(state, out, listing, covering_guard(listing, price))


def follow_supplied_prices(state: State, out: Emitter, listing: Listing) -> None:
    """Update the guard and lending prices after a mark or index price was supplied or removed."""
    if state.rules_version >= RULES_12:
        schedule_repricing(state, listing)
    if listing.perpetual or state.rules_version < RULES_11:
        return
    guard = listing.guard
    guard.supplied_ns = state.now_ns
    guard.scenarios = ()
    price = listing.supplied.mark.mark_price or clamp_to_index(listing, guard.valuation.price)
    publish_guard(state, out, listing, covering_guard(listing, price))
    forget_reached_trades(listing)
    if listing.supplied.until_ts_ns and state.now_ns >= listing.discovery.traded_ns + FEED_DELAY_NS:
        forget_far_trades(listing)
    supplied = listing.supplied.mark
    if supplied.mark_price:
        listing.discovery.former_price = 0
    if supplied.mark_price or (supplied.index_price and not listing.underlying):
        listing.discovery.lending_price = 0


def lapse_supplied_prices(state: State, out: Emitter, instrument_id: int) -> None:
    """Handle the timer MARK_EXPIRY: the last supplied mark becomes the guard price (R19.4)."""
    listing = state.listings[instrument_id]
    is_settling = listing.is_future and listing.is_expired(state.now_ns)
    if is_settling and instrument_id in state.fences.accounts:
        return  # a fenced future is settled at the mark of its due time (R20.4)
    last_supplied = listing.supplied.mark
    expire_supplied(state, out, instrument_id)
    if listing.perpetual or state.rules_version < RULES_11:
        return
    listing.guard.strays = 0
    listing.guard.scenarios = last_supplied.scenarios
    state.note_quotes(listing)
    if last_supplied.mark_price:
        publish_guard(state, out, listing, lapsed_guard(listing, last_supplied.mark_price))


def lapsed_guard(listing: Listing, mark: int) -> ValuationChanged:
    """The guard pinned at a lapsed mark. It is stale in continuous trading without tight quotes."""
    is_stale = listing.phase == Phase.CONTINUOUS and not _has_tight_quotes(listing)
    return pinned_guard(listing, mark, is_stale=is_stale)


def review_guard(state: State, out: Emitter, instrument_id: int) -> None:
    """Handle the timer GUARD_REVIEW: move one step towards repeated trades or tight quotes."""
    listing = state.listings[instrument_id]
    guard = listing.guard
    discovery = listing.discovery
    step = next_guard_step(state, listing)
    guard.review_ns = 0
    guard.strays = min(guard.strays, 1)  # another step towards the trades needs another trade
    if step is None:
        _follow_thin_quotes(state, out, listing)
        return
    discovery.thin_step_ns = 0
    price, needed_qty = step
    discovery.run_qty = max(discovery.run_qty - needed_qty // GUARD_STEPS, 0)
    discovery.doubt_qty = min(discovery.doubt_qty, max(needed_qty, listing.instrument.lot_size + 1))
    follow_book_price(state, out, listing, centered_guard(listing, price))


def _follow_thin_quotes(state: State, out: Emitter, listing: Listing) -> None:
    """Move one step for each minute that quotes with a tenth of the confirming volume stand."""
    discovery = listing.discovery
    target = _thin_target(state, listing)
    if target is None:
        discovery.thin_step_ns = 0
        return
    if not discovery.thin_step_ns:
        discovery.thin_step_ns = later(state.now_ns, THIN_STEP_NS)
    elif discovery.thin_step_ns <= state.now_ns:
        discovery.thin_step_ns = 0
        price = listing.guard.valuation.held(target)
        follow_book_price(state, out, listing, centered_guard(listing, price))
    state.review_guard_soon(listing)


def _thin_target(state: State, listing: Listing) -> int | None:
    """The price to which tight quotes with a tenth of the confirming volume lead, if any."""
    if state.rules_version < RULES_12 or listing.hours.extended_from:
        return None
    if not listing.is_guarded or listing.supplied.mark.mark_price:
        return None
    target = _guard_target(listing, has_traded=False, has_quotes=_has_tight_quotes(listing))
    if target is None:
        return None
    min_qty = max(confirming_qty(state, listing) // GUARD_STEPS, listing.instrument.lot_size + 1)
    return target if has_depth(listing, min_qty) else None


def next_guard_step(state: State, listing: Listing) -> tuple[int, int] | None:
    """The guard price that a review would set, and the volume needed for it; None = it stays."""
    guard = listing.guard
    valuation = guard.valuation
    if not listing.is_guarded or listing.supplied.mark.mark_price:
        return None
    # One trade can set the first guard price, but it takes two in a row to move one.
    strays_needed = 2 if valuation.price else 1
    has_traded = guard.strays >= strays_needed and not valuation.is_stale
    has_quotes = _has_tight_quotes(listing)
    target = _guard_target(listing, has_traded=has_traded, has_quotes=has_quotes)
    needed_qty = 0
    if target is not None and state.rules_version >= RULES_12 and valuation.low < valuation.high:
        if listing.hours.extended_from:
            return None
        needed_qty = confirming_qty(state, listing)
        has_traded = has_traded and listing.discovery.run_qty >= needed_qty
        has_quotes = has_quotes and has_depth(listing, needed_qty)
        target = _guard_target(listing, has_traded=has_traded, has_quotes=has_quotes)
    if target is None:
        return None
    return centered_guard(listing, valuation.price).held(target), needed_qty


def _guard_target(listing: Listing, *, has_traded: bool, has_quotes: bool) -> int | None:
    """The price to which the trades and quotes lead; None if it is inside the guard range."""
    valuation = listing.guard.valuation
    target = valuation.price
    if has_traded:
        target = last_or_reference_price(listing) or valuation.price
    bid = ask = 0
    if listing.phase == Phase.CONTINUOUS:
        bid, _, ask, _ = listing.book.bbo()
    if has_quotes:
        target = max(bid, min(target, ask))
    elif has_traded:
        # A lone quote can hold the trades back, but cannot move the guard price by itself.
        floor = min(bid, valuation.price)
        ceiling = max(ask or target, valuation.price)
        target = max(floor, min(target, ceiling))
    else:
        return None
    target = clamp_to_index(listing, target)
    return None if valuation.low < target < valuation.high else target


def _has_tight_quotes(listing: Listing) -> bool:
    """Whether continuous trading has a bid and an offer at most a protection width apart."""
    bid, _, ask, _ = listing.book.bbo()
    return listing.phase == Phase.CONTINUOUS and 0 < bid < ask <= bid + protection_width(
        listing, bid
    )


def clamp_to_index(listing: Listing, price: int) -> int:
    """Replace a price by the current index price, if there is one. An option ignores the index.

    A future has a basis, so its price is only clamped to within a protection width of the index.
    """
    index = listing.supplied.mark.index_price
    if not index or listing.underlying:
        return price
    width = protection_width(listing, index) if listing.is_future and price else 0
    return max(index - width, min(price, index + width))


def apply_default_protection(state: State, out: Emitter, listing: Listing) -> None:
    """Give an instrument the edition's price protection, unless an operator has set its own."""
    if listing.is_active and not (listing.perpetual or listing.guard.valuation.is_explicit):
        _set_protection(state, out, listing, (_default_bp(state), 0))


def reapply_default_protection(state: State, out: Emitter) -> None:
    """Update all instruments' price protection after the edition or rules version has changed."""
    for listing in state.listings.values():
        apply_default_protection(state, out, listing)


def _default_bp(state: State) -> int:
    return PROTECTION_BP if has_edition(state, PROTECTING_EDITIONS) else 0


def _set_protection(state: State, out: Emitter, listing: Listing, setting: tuple[int, int]) -> None:
    """Publish a new `protection_bp` and `is_explicit`, with the guard range that follows."""
    previous = listing.guard.valuation
    if setting == (previous.protection_bp, previous.is_explicit):
        return
    protection_bp, is_explicit = setting
    valuation = replace(previous, protection_bp=protection_bp, is_explicit=is_explicit)
    if not previous.is_stale:
        # The range is computed from the listing's width, so the listing gets the new one briefly.
        listing.guard.valuation = valuation
        price = (previous.price or valuation_price(listing)) if protection_bp else 0
        valuation = centered_guard(listing, price)
        listing.guard.valuation = previous
    publish_guard(state, out, listing, valuation)


def _requested_setting(state: State, command: SetPriceProtection) -> tuple[int, int]:
    return (command.protection_bp, 1) if command.is_explicit else (_default_bp(state), 0)


def _validate_protection(state: State, command: SetPriceProtection) -> Verdict:
    verdict = refuse_listing(state, command.instrument_id)
    if verdict.reason:
        return verdict
    listing = state.listings[command.instrument_id]
    if listing.perpetual:
        return refuse(R.INVALID_FIELD, "a perpetual is protected by the price_band of its terms")
    if command.protection_bp > PROTECTION_MAX_BP:
        return refuse(R.INVALID_FIELD, "protection_bp")
    current = (listing.guard.valuation.protection_bp, listing.guard.valuation.is_explicit)
    return refuse(R.NO_CHANGE) if _requested_setting(state, command) == current else verdict


def _apply_protection(state: State, out: Emitter, command: SetPriceProtection) -> None:
    listing = state.listings[command.instrument_id]
    _set_protection(state, out, listing, _requested_setting(state, command))


GUARD_RULES: dict[type, AdminRule] = {
    SetPriceProtection: AdminRule(_validate_protection, _apply_protection)
}
