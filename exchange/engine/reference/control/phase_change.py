"""R2: the step from one phase to another, and what always goes with it.

The only place that assigns a phase. It updates call and breaker timers, schedules dark crossing
sessions in CONTINUOUS, and keeps AT_THE_CLOSE orders in the book only during the closing call or a
halt of it. `call_end.py` does the uncross.

The phase is the new one at once; PhaseChanged stands last among the command's events (R11.1).
"""

from __future__ import annotations

from exchange.engine.reference.control.phase_table import CALL_PHASES, OPEN_PHASES
from exchange.engine.reference.control.session_state import BREAKERS, NOTHING_INDICATED
from exchange.engine.reference.control.timers import TimerKind, later
from exchange.engine.reference.dark.dark_agenda import begin_crossings
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.prices.latest_prices import update_former_price_expiry
from exchange.engine.reference.risk.prices.marks import keep_option_quote
from exchange.engine.reference.state import Listing, State, is_in_closing_call, is_parked
from exchange.model.enums import Phase, TimeInForce
from exchange.model.event import PhaseChanged
from exchange.model.market.trading_rules import BREAKER_LEVELS
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import RULES_9, RULES_12

BY_ENGINE = ""
"""Operator of a phase change that nobody asked for: bands, breaker, the end of a timed call."""

BY_SCHEDULE = "schedule"
"""Operator of a phase change that the schedule asked for."""

CALL_GAP_NS = 60 * NS_PER_S
"""Between protection calls, trading and liquidation get at least this much time."""

Why = tuple[str, str]
"""Operator and reason of a phase change."""


def move(state: State, out: Emitter, listing: Listing, phase: Phase, why: Why) -> None:
    """Put an instrument into a phase."""
    previous = listing.phase
    was_closing = is_in_closing_call(listing)
    session = listing.session
    instrument_id = listing.instrument.instrument_id
    if listing.underlying and previous == Phase.CONTINUOUS:
        keep_option_quote(listing)
    state.note_halt(listing)
    stop_call_timers(state, listing)
    session.indicated = NOTHING_INDICATED
    session.is_extended = False
    listing.book.bids.curve = listing.book.asks.curve = None
    if phase in OPEN_PHASES:
        forget_reopening(state, listing)
    if phase != Phase.HALTED:
        session.halted_from = 0
    elif previous != Phase.HALTED:
        session.halted_from = previous
    listing.phase = phase.value
    _note_close(state, listing, phase)
    _note_discovery(state, listing, previous)
    if phase in OPEN_PHASES:
        listing.guard.is_stated = 0
        state.note_quotes(listing)
    if phase == Phase.CONTINUOUS and state.brackets.exits:
        for order in state.open_orders.by_instrument.get(instrument_id, {}).values():
            state.brackets.note(order)
    if Phase.CONTINUOUS in (phase, previous):
        begin_crossings(state, listing)
    _park_or_gather(state, out, listing, was_closing=was_closing)
    out.emit_last(PhaseChanged(instrument_id, phase.value, previous, *why))


def _note_discovery(state: State, listing: Listing, previous: int) -> None:
    """A call inherits the collar of one that it takes over. Trading tests a far auction's price."""
    seen = listing.discovery
    if listing.phase not in CALL_PHASES or previous not in CALL_PHASES:
        seen.widenings = 0
    if listing.phase not in {Phase.CONTINUOUS, Phase.VOLATILITY_AUCTION}:
        seen.called_id = 0
    if listing.phase != Phase.CONTINUOUS:
        seen.pause_price = 0
    elif previous == Phase.VOLATILITY_AUCTION and state.rules_version >= RULES_12:
        seen.next_call_ns = later(state.now_ns, CALL_GAP_NS)
    update_former_price_expiry(state, listing)


def _note_close(state: State, listing: Listing, phase: int) -> None:
    """R7.3: once the close has begun, breaker levels 1 and 2 are spent for the day."""
    is_close = phase in {Phase.CLOSING_AUCTION, Phase.POST_CLOSE}
    if is_close and state.rules_version >= RULES_9 and listing.session.rules.breaker_cutoff_ns:
        listing.session.levels_tripped |= (1 << BREAKER_LEVELS) - 1


def forget_reopening(state: State, listing: Listing) -> None:
    """The breaker's halt holds an instrument no longer."""
    session = listing.session
    if session.reopen_ns:
        instrument_id = listing.instrument.instrument_id
        state.timers.discard(session.reopen_ns, TimerKind.REOPENING, instrument_id)
        session.reopen_ns = 0
        session.holds &= ~BREAKERS
        state.note_halt(listing)


def lead_to(state: State, out: Emitter, listing: Listing, phase: int) -> None:
    """Let the reopening of a halted instrument lead to another phase."""
    was_closing = is_in_closing_call(listing)
    listing.session.halted_from = phase
    _note_close(state, listing, phase)
    _park_or_gather(state, out, listing, was_closing=was_closing)


def hold_back(state: State, out: Emitter, listing: Listing, phase: Phase, operator: str) -> None:
    """Halt a closed instrument in the moment in which it would open into this phase (R7.4)."""
    move(state, out, listing, Phase.HALTED, (operator, "halted while closed"))
    lead_to(state, out, listing, phase.value)


def _park_or_gather(state: State, out: Emitter, listing: Listing, *, was_closing: bool) -> None:
    is_closing = is_in_closing_call(listing)
    if is_closing == was_closing:
        return
    book = listing.book
    if is_closing:
        for order in [x for x in book.parked.values() if not is_parked(listing, x)]:
            book.remove(order)
            book.add(order)
            out.requeued(order)
        return
    for order in state.open_orders.select(instrument_id=listing.instrument.instrument_id):
        if order.time_in_force == TimeInForce.AT_THE_CLOSE:
            book.remove(order)
            book.park(order)
            out.requeued(order, is_parked=True)


def stop_call_timers(state: State, listing: Listing) -> None:
    """Forget when the running call was to end."""
    session = listing.session
    instrument_id = listing.instrument.instrument_id
    state.timers.discard(session.call_end_ns, TimerKind.CALL_END, instrument_id)
    state.timers.discard(session.uncross_ns, TimerKind.CALL_UNCROSS, instrument_id)
    session.call_length_ns = session.call_end_ns = session.uncross_ns = session.next_phase = 0
