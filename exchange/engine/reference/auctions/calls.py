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

from exchange.engine.reference.auctions.auction_curve import AuctionCurve
from exchange.engine.reference.auctions.auction_price import Uncross, find_uncross
from exchange.engine.reference.auctions.overlap import overlap
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.order_book import BookSide
from exchange.engine.reference.control.phase_change import Why, move, stop_call_timers
from exchange.engine.reference.control.phase_table import CALL_PHASES
from exchange.engine.reference.control.timers import TimerKind, drawn_after, later
from exchange.engine.reference.control.trading_reference import (
    call_collar,
    has_moving_band,
    protected_price,
    trading_reference,
)
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.prices.confirming_volume import (
    auction_confirms_price,
    is_confirming_volume,
)
from exchange.engine.reference.risk.prices.marks import last_or_reference_price, protection_range
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase
from exchange.model.market.auction_event import AuctionExtended, Indicative
from exchange.model.market.band import Band
from exchange.model.units import PRICE_MAX
from exchange.model.versions.rules_version import RULES_9, RULES_10, RULES_12

NO_REACH = Band(PRICE_MAX + 1, 0)
"""Every market order keeps to its own protection price."""
LEAD_RATIO = 10
"""Crossing limits lead market orders of up to this many times their volume to any price."""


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
    """Restart the timed calls that would end before a time, so that they end then. Report it."""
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


def lone_reach(state: State, listing: Listing) -> Band:
    """How far market orders go where no limits cross. Beyond that, an order is a stub quote."""
    price = protected_price(listing)
    last = last_or_reference_price(listing) or price
    nearer = max(price // 2, min(last, 2 * price))
    if nearer != last and not is_confirming_volume(state, listing, listing.discovery.doubt_qty):
        last = nearer
    low, high = sorted((price, last))
    return Band(low // 2, min(2 * high, PRICE_MAX)) if price else NO_REACH


def market_reach(state: State, listing: Listing, plain: Uncross, *, is_final: bool) -> Band:
    """R6.2: the prices at which market orders count, whatever their own protection prices.

    Args:
        state: the market.
        listing: the instrument.
        plain: the uncross with each of them held to its own.
        is_final: whether the call ends without regard to its collar.
    """
    book = listing.book
    if state.rules_version < RULES_12 or listing.perpetual or not book.has_market_orders():
        return NO_REACH
    reach = _reach_by_book(state, listing, plain, is_final=is_final)
    supplied = listing.supplied.mark.mark_price
    return _narrowed(reach, protection_range(listing, supplied)) if supplied else reach


def _reach_by_book(state: State, listing: Listing, plain: Uncross, *, is_final: bool) -> Band:
    book, lone = listing.book, lone_reach(state, listing)
    bid, ask = (best_call_limit(side) for side in (book.bids, book.asks))
    is_pause = listing.phase == Phase.VOLATILITY_AUCTION
    if plain.volume and 0 < ask <= bid:
        near = protection_range(listing, plain.price)
        leads = plain.volume * LEAD_RATIO >= max(book.bids.market_qty, book.asks.market_qty)
        if listing.discovery.is_unbanded:
            return near
        if not is_final:
            is_far = not lone.holds(plain.price)
            goes_far = is_far and leads and is_confirming_volume(state, listing, plain.volume)
            return near if goes_far else _narrowed(near, lone)
        if (
            leads
            and not is_pause
            and auction_confirms_price(state, listing, plain.price, plain.volume)
        ):
            is_scheduled = listing.session.call_length_ns or listing.session.schedule
            is_unattended = is_scheduled and listing.phase == Phase.CLOSING_AUCTION
            return _narrowed(near, call_collar(state, listing)) if is_unattended else near
    if not (is_pause or has_moving_band(listing)) or not trading_reference(state, listing):
        return NO_REACH
    return _narrowed(call_collar(state, listing), lone) if plain.volume or is_final else lone


def _narrowed(reach: Band, bounds: Band) -> Band:
    return Band(max(reach.low, bounds.low), min(reach.high, bounds.high))


def best_call_limit(side: BookSide) -> int:
    """The best limit of a side that takes part in auctions; 0 = none."""
    return next((level.price for level in side.best_first() if level.auction_qty), 0)


def indicated(state: State, listing: Listing) -> Uncross:
    """What an uncross would do now (R6.2), if every market order is funded."""
    plain = uncross_within(state, listing, NO_REACH)
    reach = market_reach(state, listing, plain, is_final=False)
    return plain if reach == NO_REACH else uncross_within(state, listing, reach)


def uncross_within(state: State, listing: Listing, reach: Band) -> Uncross:
    """The uncross if market orders also count within `reach`; the mark decides ties."""
    bids, asks = listing.book.bids, listing.book.asks

    def market(price: int) -> tuple[int, int]:
        buys = bids.market_qty if price <= reach.high else bids.market_within(price)
        sells = asks.market_qty if price >= reach.low else asks.market_within(price)
        return buys, sells

    tick_size = listing.instrument.tick_size
    curves = (_curve(bids, tick_size), _curve(asks, tick_size))
    idle = list(overlap(state, listing))
    _gather(listing, idle, -1)
    found = find_uncross(
        *curves,
        market,
        last_or_reference_price(listing),
        listing.static_band(),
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
