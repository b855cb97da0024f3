"""R7.3: the circuit breaker: declines of 7, 13 and 20 % below the reference price.

Judging a decline and halting what is in scope: the instrument itself, or the whole market if the
instrument is its index. Levels 1 and 2 halt for `breaker_halt_ns`, once a day each, but not in the
last `breaker_cutoff_ns` before the scheduled end of continuous trading, nor after it (not after
15:25 where that is at 16:00; so the core needs no time zone). Level 3 halts at any time and until
the next trading day: everything in scope is barred from opening before. A decline that reaches a
level counts for the levels below it too. What is closed when the market is halted is held as long
(`hold_back` in `phase_change.py`). The look is taken when an incoming order has finished, at the
lowest of its trades, after an uncross, and at a new index value.
"""

from __future__ import annotations

import itertools

from exchange.engine.reference.control.phase_change import BY_ENGINE, forget_reopening, move
from exchange.engine.reference.control.phase_table import OPEN_PHASES
from exchange.engine.reference.control.timers import TimerKind, later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.edition import has_trading_edition
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import BreakerScope, HaltScope, InstrumentStatus, Phase
from exchange.model.market.auction_event import BreakerTripped
from exchange.model.market.trading_rules import BREAKER_LEVELS
from exchange.model.units import NS_PER_S
from exchange.model.venue.editions import COLLECTING_EDITIONS
from exchange.model.versions.rules_version import RULES_9, RULES_12

_NONE = BreakerScope.NONE.value
BREAK_MAX_NS = 4 * 3_600 * NS_PER_S
"""A scheduled CLOSED that lasts no longer is a midday break, not the close."""
_AFTER_CONTINUOUS = frozenset({Phase.CLOSING_AUCTION.value, Phase.POST_CLOSE.value})


def watch_decline(state: State, out: Emitter, listing: Listing, price: int) -> None:
    """Trip the breaker if `price` is low enough for a level that did not trip today."""
    rules = listing.session.rules
    reference = listing.instrument.reference_price
    if rules.breaker_scope == _NONE or price >= reference or is_off_hours(state, listing):
        return
    levels = (rules.breaker_1_bp, rules.breaker_2_bp, rules.breaker_3_bp)
    decline = (reference - price) * 10_000
    level = sum(decline >= reference * level_bp for level_bp in levels)
    if not level or listing.session.levels_tripped >> level:
        return
    if level < BREAKER_LEVELS and _is_after_cutoff(state, listing):
        return
    listing.session.levels_tripped = (2 << level) - 1
    reopen_ns = later(state.now_ns, rules.breaker_halt_ns) if level < BREAKER_LEVELS else 0
    tripped = BreakerTripped(
        rules.instrument_id, level, rules.breaker_scope, price, reference, reopen_ns
    )
    out.emit(tripped)
    for affected in _in_scope(state, listing):
        _halt(state, out, affected, tripped)


def is_off_hours(state: State, listing: Listing) -> bool:
    """Whether the session is extended, or the schedule has not opened the regular one."""
    if listing.hours.extended_from:
        return True
    if state.rules_version < RULES_12 or not listing.session.schedule:
        return False
    return listing.phase in {Phase.CLOSED, Phase.PRE_OPEN, Phase.OPENING_AUCTION}


def _is_after_cutoff(state: State, listing: Listing) -> bool:
    session = listing.session
    if listing.phase in _AFTER_CONTINUOUS:
        return True
    horizon_ns = state.now_ns + session.rules.breaker_cutoff_ns
    if any(one.is_extended for one in listing.hours.planned if one.ts_ns <= horizon_ns):
        return True
    if state.rules_version >= RULES_9:
        for step, following in itertools.zip_longest(
            session.schedule, itertools.islice(session.schedule, 1, None)
        ):
            if state.now_ns < step.ts_ns - session.rules.breaker_cutoff_ns:
                break
            is_break = following is not None and following.ts_ns - step.ts_ns <= BREAK_MAX_NS
            if step.phase in _AFTER_CONTINUOUS or (step.phase == Phase.CLOSED and not is_break):
                return True
        return False
    if listing.phase != Phase.CONTINUOUS or not session.schedule:
        return False
    return state.now_ns >= session.schedule[0].ts_ns - session.rules.breaker_cutoff_ns


def _in_scope(state: State, listing: Listing) -> list[Listing]:
    if listing.session.rules.breaker_scope == BreakerScope.INSTRUMENT:
        return [listing]
    return [
        other
        for other in state.listings.values()
        if other.instrument.status == InstrumentStatus.ACTIVE
    ]


def _halt(state: State, out: Emitter, listing: Listing, tripped: BreakerTripped) -> None:
    session = listing.session
    instrument_id = listing.instrument.instrument_id
    reopen_ns = tripped.reopen_ts_ns
    if listing.phase in OPEN_PHASES:
        why = (BY_ENGINE, f"circuit breaker level {tripped.level}")
        move(state, out, listing, Phase.HALTED, why)
    forget_reopening(state, listing)
    state.note_halt(listing)
    if reopen_ns:
        call_ns = session.rules.volatility_call_ns
        if reopen_ns - call_ns > state.now_ns and has_trading_edition(state, COLLECTING_EDITIONS):
            reopen_ns -= call_ns  # the reopening call is the last part of the halt
        session.reopen_ns = reopen_ns
        state.timers.add(reopen_ns, TimerKind.REOPENING, instrument_id)
        is_alone = tripped.scope == BreakerScope.INSTRUMENT
        session.holds |= HaltScope.BREAKER if is_alone else HaltScope.MARKET_BREAKER
    else:
        session.is_barred = True
