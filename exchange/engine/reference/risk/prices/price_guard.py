"""R19.2, R19.4: move the guard price, which follows a real move but no single trade."""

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
from exchange.engine.reference.risk.margin_calls.sweep import expire_supplied, schedule_sweep
from exchange.engine.reference.risk.prices.confirming_volume import (
    confirming_qty,
    has_depth,
    is_broad,
)
from exchange.engine.reference.risk.prices.latest_prices import (
    FEED_DELAY_NS,
    forget_evidence,
    forget_far_trades,
    forget_reached_trades,
    former_price,
)
from exchange.engine.reference.risk.prices.lending_price import store_lending_price
from exchange.engine.reference.risk.prices.marks import mark_of, quoted_mark, width_at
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


def publish(state: State, out: Emitter, listing: Listing, valuation: ValuationChanged) -> None:
    """Keep and report a valuation, if it is new."""
    if valuation != listing.guard.valuation:
        listing.guard.valuation = valuation
        out.emit(valuation)
        forget_reached_trades(listing)
        revisit_orders(state, listing)
        state.note_quotes(listing)
        schedule_sweep(state)


def revisit_orders(state: State, listing: Listing) -> None:
    """Have pegs, dark orders and those that follow the band looked at again."""
    if listing.pegs:
        listing.peg_reference = (-1, -1)  # they are priced again after this command
    if listing.pegs or listing.dark.places:
        listing.book.touch()
    state.follow_band_soon(listing)


def centered(listing: Listing, price: int) -> ValuationChanged:
    """The valuation with a range of one step around a trustworthy guard price; 0 = none."""
    step = max(width_at(listing, price) // GUARD_STEPS, listing.instrument.tick_at(price))
    low, high = (max(price - step, 1), min(price + step, PRICE_MAX)) if price else (0, 0)
    return replace(listing.guard.valuation, price=price, low=low, high=high, is_stale=0)


def pinned(listing: Listing, price: int, *, is_stale: bool) -> ValuationChanged:
    """The valuation at one price, until the market confirms another."""
    valuation = listing.guard.valuation
    return replace(valuation, price=price, low=price, high=price, is_stale=int(is_stale))


def covering(listing: Listing, price: int) -> ValuationChanged:
    """The valuation with a trustworthy price in range. Without price protection, the guard ends."""
    valuation = listing.guard.valuation
    if not valuation.protection_bp:
        return centered(listing, 0)
    return valuation if valuation.low < price < valuation.high else centered(listing, price)


def follow_price(state: State, out: Emitter, listing: Listing, price: int) -> None:
    """Bring the range and the lending price to a price from outside."""
    listing.discovery.lending_price = 0
    publish(state, out, listing, covering(listing, price))


def follow_book(state: State, out: Emitter, listing: Listing, valuation: ValuationChanged) -> None:
    """Publish a valuation that rests on the venue's own book. The lending price stays behind."""
    if state.rules_version >= RULES_12:
        store_lending_price(state, listing)
    publish(state, out, listing, valuation)
    trim_unsecured_orders(state, out, listing)


def restart_guard(state: State, out: Emitter, listing: Listing, price: int) -> None:
    """Start again from an operator's price, or from one in new units."""
    guard = listing.guard
    guard.strays, guard.scenarios = 0, ()
    forget_evidence(listing)
    listing.discovery.former_price = listing.discovery.lending_price = 0
    valuation = centered(listing, price if guard.valuation.protection_bp else 0)
    if listing.perpetual or not listing.is_active:
        valuation = ValuationChanged(valuation.instrument_id)
    publish(state, out, listing, replace(valuation, withheld_price=0))


def convert_guard(
    state: State,
    out: Emitter,
    listing: Listing,
    price: int,
    convert: Callable[[int], int] | None = None,
) -> None:
    """Go on after a split or dividend. A stale price stays stale.

    `convert` restates the other remembered prices; by default they keep their ratio to `price`.
    """
    former, before = listing.guard.valuation.price, copy(listing.discovery)
    convert = convert or (lambda far: min(far * price // former, PRICE_MAX))
    if listing.guard.valuation.is_stale:
        publish(state, out, listing, pinned(listing, price, is_stale=True))
    else:
        restart_guard(state, out, listing, price)
    if former:
        seen = listing.discovery
        seen.low, seen.high, seen.former_price, seen.lending_price = (
            max(convert(far), 1) if far else 0
            for far in (before.low, before.high, before.former_price, before.lending_price)
        )
        seen.doubt_qty, seen.traded_ns = before.doubt_qty, before.traded_ns
        forget_reached_trades(listing)


def take_auction(state: State, out: Emitter, listing: Listing, price: int, volume: int) -> None:
    """An auction has traded. With enough volume, it restarts the guard price."""
    seen, confirmed = listing.discovery, listing.guard.valuation.price
    seen.pause_price = seen.collar_price = seen.called_id = 0
    if state.rules_version < RULES_12 or not listing.is_guarded:
        return
    is_supplied = listing.supplied.mark.mark_price or near_index(listing, price) != price
    if abs(price - seen.run_price) <= width_at(listing, price) // GUARD_STEPS:
        volume = max(volume, seen.run_qty)
    can_confirm = not (is_supplied or listing.hours.extended_from)
    if not can_confirm or not is_broad(state, listing, price, volume):
        seen.collar_price = price
        return
    if abs(price - confirmed) > width_at(listing, confirmed):
        seen.former_price = former_price(state, listing) or confirmed
        seen.former_until_ns = 0
    listing.guard.strays = 0
    forget_evidence(listing)
    follow_book(state, out, listing, covering(listing, price))


def take_supplied(state: State, out: Emitter, listing: Listing) -> None:
    """Prices were supplied or removed."""
    if state.rules_version >= RULES_12:
        revisit_orders(state, listing)
    if listing.perpetual or state.rules_version < RULES_11:
        return
    guard = listing.guard
    guard.supplied_ns, guard.scenarios = state.now_ns, ()
    price = listing.supplied.mark.mark_price or near_index(listing, guard.valuation.price)
    publish(state, out, listing, covering(listing, price))
    forget_reached_trades(listing)
    if listing.supplied.until_ts_ns and state.now_ns >= listing.discovery.traded_ns + FEED_DELAY_NS:
        forget_far_trades(listing)
    supplied = listing.supplied.mark
    if supplied.mark_price:
        listing.discovery.former_price = 0
    if supplied.mark_price or (supplied.index_price and not listing.underlying):
        listing.discovery.lending_price = 0


def lapse_supplied(state: State, out: Emitter, instrument_id: int) -> None:
    """Timer MARK_EXPIRY: the last supplied mark stays until the market has a price of its own."""
    listing = state.listings[instrument_id]
    is_settling = listing.is_future and listing.is_expired(state.now_ns)
    if is_settling and instrument_id in state.fences.accounts:
        return  # it is settled at the mark of its due time
    last = listing.supplied.mark
    expire_supplied(state, out, instrument_id)
    if listing.perpetual or state.rules_version < RULES_11:
        return
    listing.guard.strays, listing.guard.scenarios = 0, last.scenarios
    state.note_quotes(listing)
    if last.mark_price:
        publish(state, out, listing, lapsed(listing, last.mark_price))


def lapsed(listing: Listing, mark: int) -> ValuationChanged:
    """The valuation once a supplied mark has ended."""
    is_stale = listing.phase == Phase.CONTINUOUS and not _is_quoted(listing)
    return pinned(listing, mark, is_stale=is_stale)


def review_guard(state: State, out: Emitter, instrument_id: int) -> None:
    """Timer GUARD_REVIEW: take one step towards repeated trades or tight quotes."""
    listing = state.listings[instrument_id]
    guard, seen = listing.guard, listing.discovery
    step = next_step(state, listing)
    guard.review_ns, guard.strays = 0, min(guard.strays, 1)
    if step is None:
        _follow_thin_quotes(state, out, listing)
        return
    seen.thin_step_ns = 0
    price, needed = step
    seen.run_qty = max(seen.run_qty - needed // GUARD_STEPS, 0)
    seen.doubt_qty = min(seen.doubt_qty, max(needed, listing.instrument.lot_size + 1))
    follow_book(state, out, listing, centered(listing, price))


def _follow_thin_quotes(state: State, out: Emitter, listing: Listing) -> None:
    """Quotes with a tenth of the confirming volume must stand for a minute before each step."""
    seen, target = listing.discovery, _thin_target(state, listing)
    if target is None:
        seen.thin_step_ns = 0
        return
    if not seen.thin_step_ns:
        seen.thin_step_ns = later(state.now_ns, THIN_STEP_NS)
    elif seen.thin_step_ns <= state.now_ns:
        seen.thin_step_ns = 0
        follow_book(state, out, listing, centered(listing, listing.guard.valuation.held(target)))
    state.review_guard_soon(listing)


def _thin_target(state: State, listing: Listing) -> int | None:
    if state.rules_version < RULES_12 or listing.hours.extended_from:
        return None
    if not listing.is_guarded or listing.supplied.mark.mark_price:
        return None
    target = _target(listing, has_traded=False, is_quoted=_is_quoted(listing))
    if target is None:
        return None
    least = max(confirming_qty(state, listing) // GUARD_STEPS, listing.instrument.lot_size + 1)
    return target if has_depth(listing, least) else None


def next_step(state: State, listing: Listing) -> tuple[int, int] | None:
    """The guard price that a review would set, and the volume needed for it; None = it stays."""
    guard, valuation = listing.guard, listing.guard.valuation
    if not listing.is_guarded or listing.supplied.mark.mark_price:
        return None
    has_traded = guard.strays > bool(valuation.price) and not valuation.is_stale
    is_quoted = _is_quoted(listing)
    target, needed = _target(listing, has_traded=has_traded, is_quoted=is_quoted), 0
    if target is not None and state.rules_version >= RULES_12 and valuation.low < valuation.high:
        if listing.hours.extended_from:
            return None
        needed = confirming_qty(state, listing)
        has_traded = has_traded and listing.discovery.run_qty >= needed
        is_quoted = is_quoted and has_depth(listing, needed)
        target = _target(listing, has_traded=has_traded, is_quoted=is_quoted)
    if target is None:
        return None
    return centered(listing, valuation.price).held(target), needed


def _target(listing: Listing, *, has_traded: bool, is_quoted: bool) -> int | None:
    """Where the trades and quotes that count lead; None if that is within the range."""
    valuation = listing.guard.valuation
    target = (has_traded and mark_of(listing)) or valuation.price
    bid, _, ask, _ = listing.book.bbo() if listing.phase == Phase.CONTINUOUS else (0, 0, 0, 0)
    if is_quoted:
        target = max(bid, min(target, ask))
    elif has_traded:  # a lone quote can only contradict the trades
        target = max(min(bid, valuation.price), min(target, max(ask or target, valuation.price)))
    else:
        return None
    target = near_index(listing, target)
    return None if valuation.low < target < valuation.high else target


def _is_quoted(listing: Listing) -> bool:
    bid, _, ask, _ = listing.book.bbo()
    return listing.phase == Phase.CONTINUOUS and 0 < bid < ask <= bid + width_at(listing, bid)


def near_index(listing: Listing, price: int) -> int:
    """A current index price decides, but a future has a basis."""
    index = listing.supplied.mark.index_price
    if not index or listing.underlying:
        return price
    width = width_at(listing, index) if listing.is_future and price else 0
    return max(index - width, min(price, index + width))


def take_edition(state: State, out: Emitter, listing: Listing) -> None:
    """Give an instrument the edition's price protection, unless it has its own."""
    if listing.is_active and not (listing.perpetual or listing.guard.valuation.is_explicit):
        _protect(state, out, listing, (_default_bp(state), 0))


def follow_edition(state: State, out: Emitter) -> None:
    """The edition or the rules version has changed."""
    for listing in state.listings.values():
        take_edition(state, out, listing)


def _default_bp(state: State) -> int:
    return PROTECTION_BP if has_edition(state, PROTECTING_EDITIONS) else 0


def _protect(state: State, out: Emitter, listing: Listing, setting: tuple[int, int]) -> None:
    former, (bp, is_explicit) = listing.guard.valuation, setting
    if setting == (former.protection_bp, former.is_explicit):
        return
    valuation = replace(former, protection_bp=bp, is_explicit=is_explicit)
    if not former.is_stale:
        listing.guard.valuation = valuation  # the range follows from the new width
        valuation = centered(listing, bp and (former.price or quoted_mark(listing)))
        listing.guard.valuation = former
    publish(state, out, listing, valuation)


def _setting(state: State, command: SetPriceProtection) -> tuple[int, int]:
    return (command.protection_bp, 1) if command.is_explicit else (_default_bp(state), 0)


def _judge(state: State, command: SetPriceProtection) -> Verdict:
    if (verdict := refuse_listing(state, command.instrument_id)).reason:
        return verdict
    listing = state.listings[command.instrument_id]
    if listing.perpetual:
        return refuse(R.INVALID_FIELD, "a perpetual is protected by the price_band of its terms")
    if command.protection_bp > PROTECTION_MAX_BP:
        return refuse(R.INVALID_FIELD, "protection_bp")
    present = (listing.guard.valuation.protection_bp, listing.guard.valuation.is_explicit)
    return refuse(R.NO_CHANGE) if _setting(state, command) == present else verdict


def _set(state: State, out: Emitter, command: SetPriceProtection) -> None:
    _protect(state, out, state.listings[command.instrument_id], _setting(state, command))


GUARD_RULES: dict[type, AdminRule] = {SetPriceProtection: AdminRule(_judge, _set)}
