"""R2, R6.1: auction calls: their beginning, their timed end, what is indicated meanwhile.

The call itself; `call_end.py` ends it. A call that an operator began has no end of its own. A timed
call ends `length_ns` after it began, and then once more by a random extension of at most
`random_end_max_ns`, so that nobody can aim an order at its last moment. The extension is drawn when
the length has passed (`timers.drawn_after`).

The indicative uncross is published when it has changed, once for each entry of the log: all
commands of an entry are acknowledged together, so nobody can act on what lies between them, and a
storm of cancels costs one price determination an entry.
"""

from __future__ import annotations

from exchange.engine.reference.auctions.auction import Uncross, find_uncross
from exchange.engine.reference.auctions.auction_curve import AuctionCurve
from exchange.engine.reference.auctions.overlap import overlap
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.order_book import BookSide
from exchange.engine.reference.control.phase_change import Why, move, stop_call_timers
from exchange.engine.reference.control.phase_table import CALL_PHASES
from exchange.engine.reference.control.timers import TimerKind, drawn_after, later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.marks import mark_of
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase
from exchange.model.market.auction_event import AuctionExtended, Indicative
from exchange.model.versions.rules_version import RULES_9, RULES_10


def begin_call(
    state: State, out: Emitter, listing: Listing, phase: Phase, why: Why, *, length_ns: int = 0
) -> None:
    """Begin a call; `length_ns` 0 = until an operator or the schedule moves on."""
    if listing.matching.is_ipo:  # R6.7: only its release ends the opening call
        if listing.phase == Phase.OPENING_AUCTION:
            return
        phase, length_ns = Phase.OPENING_AUCTION, 0
    move(state, out, listing, phase, why)
    state.calls_touched.add(listing.instrument.instrument_id)
    if length_ns:
        time_call(state, listing, length_ns)


def time_call(state: State, listing: Listing, length_ns: int) -> None:
    """Let the running call end `length_ns` from now, before its random extension."""
    session = listing.session
    session.call_length_ns = length_ns
    session.call_end_ns = later(state.now_ns, length_ns)
    instrument_id = listing.instrument.instrument_id
    state.timers.add(session.call_end_ns, TimerKind.CALL_END, instrument_id)


def prolong_calls(state: State, out: Emitter, until_ns: int) -> None:
    """Let timed calls that would end before a time begin anew and end then; it is told."""
    for listing in state.listings.values():
        session = listing.session
        end_ns = session.uncross_ns or session.call_end_ns
        if 0 < end_ns < until_ns:
            next_phase = session.next_phase
            stop_call_timers(state, listing)
            time_call(state, listing, until_ns - state.now_ns)
            session.next_phase = next_phase
            out.emit(AuctionExtended(listing.instrument.instrument_id, 0, until_ns))


def draw_random_end(state: State, listing: Listing) -> None:
    """The length of the call has passed: draw how much longer it lasts."""
    session = listing.session
    instrument_id = listing.instrument.instrument_id
    longest_ns = session.rules.random_end_max_ns
    session.uncross_ns = drawn_after(
        session.call_end_ns, longest_ns, state.entry_hash, instrument_id
    )
    session.call_end_ns = 0
    state.timers.add(session.uncross_ns, TimerKind.CALL_UNCROSS, instrument_id)


def indicated(state: State, listing: Listing) -> Uncross:
    """What an uncross would do now (R6.2); the mark is the reference for ties."""
    bids, asks = listing.book.bids, listing.book.asks
    tick_size = listing.instrument.tick_size
    curves = (_curve(bids, tick_size), _curve(asks, tick_size))
    idle = list(overlap(state, listing))
    _gather(listing, idle, -1)
    found = find_uncross(
        *curves,
        lambda price: (bids.market_within(price), asks.market_within(price)),
        mark_of(listing),
        listing.instrument.band(),
        on_tick_table=listing.instrument.on_tick_table if state.rules_version >= RULES_9 else None,
        follows_surplus=state.rules_version >= RULES_10,
    )
    _gather(listing, idle, 1)
    return found


def publish_indicative(state: State, out: Emitter) -> None:
    """R6.1: one event for each call whose indicative uncross the entry changed."""
    for instrument_id in sorted(state.calls_touched):
        listing = state.listings[instrument_id]
        if listing.phase in CALL_PHASES:
            now = indicated(state, listing)
            if now != listing.session.indicated:
                listing.session.indicated = now
                out.emit(Indicative(instrument_id, *now))
    state.calls_touched.clear()


def _gather(listing: Listing, some: list[tuple[Order, int]], sign: int) -> None:
    for order, qty in some:
        side = listing.book.side(order.side)
        if not order.price:
            side.gather_market(order, sign * qty)
        elif side.curve is not None:
            side.curve.add(order.price, sign * qty)


def _curve(side: BookSide, tick_size: int) -> AuctionCurve:
    """The curve of a side, which the book keeps in step from now until phase or tick change."""
    if side.curve is None or side.curve.tick_size != tick_size:
        quotes = ((x.price, x.auction_qty) for x in side.levels.values() if x.auction_qty)
        side.curve = AuctionCurve(tick_size, quotes)
    return side.curve
