"""R2: change between regular and extended sessions."""

from __future__ import annotations

from exchange.engine.reference.auctions.calls import begin_call
from exchange.engine.reference.auctions.uncross import crossing_pair
from exchange.engine.reference.control.breaker import BREAK_MAX_NS
from exchange.engine.reference.control.phase_change import BY_SCHEDULE
from exchange.engine.reference.control.price_bands import move_inside
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.prices.latest_prices import update_former_price_expiry
from exchange.engine.reference.risk.prices.price_guard import schedule_repricing
from exchange.engine.reference.state import Listing, State, is_parked
from exchange.model.enums import Phase
from exchange.model.event import Requeued
from exchange.model.market.trading_rules import SessionStep


def begin_session(state: State, out: Emitter, listing: Listing, session: SessionStep) -> None:
    """Apply a session's terms, and move the orders that do not opt in out of the book or back."""
    hours = listing.hours
    former, hours.current = hours.current, session
    if session.band_percent != former.band_percent:
        listing.book.touch()
    if session.is_extended == former.is_extended:
        return
    hours.extended_from = state.last_trade_id + 1 if session.is_extended else 0
    if not session.is_extended:
        listing.session.late.clear()
    book = listing.book
    for order in [state.orders[order_id] for order_id in book.queued_ids()]:
        waits = is_parked(listing, order)
        if waits != (order.order_id in book.parked):
            state.withdraw(order)
            state.rest(order)
            out.emit(Requeued(order.instrument_id, order.order_id, int(waits)))
    book.touch()
    schedule_repricing(state, listing)
    state.expect_followers(listing)
    state.note_quotes(listing)
    update_former_price_expiry(state, listing)
    if listing.phase == Phase.CONTINUOUS and (crossing_pair(book) or book.has_market_orders()):
        why, length_ns = (BY_SCHEDULE, "regular session"), listing.session.rules.volatility_call_ns
        begin_call(state, out, listing, Phase.OPENING_AUCTION, why, length_ns=length_ns)
    elif listing.phase == Phase.CONTINUOUS and listing.matching.band.high:
        move_inside(state, out, listing, listing.matching.band)


def goes_on_after_hours(state: State, listing: Listing) -> bool:
    """Whether an extended session follows the regular one after a short break."""
    hours, steps = listing.hours, listing.session.schedule
    if hours.extended_from or not steps or steps[0].ts_ns > state.now_ns + BREAK_MAX_NS:
        return False
    return any(one.is_extended for one in hours.planned if one.ts_ns <= steps[0].ts_ns)
