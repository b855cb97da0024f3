"""When the next crossing session of a dark book is held.

A session is delayed at random, by at most `random_end_max_ns` and less than the interval. Otherwise
one displayed lot, timed just before it, could move the midpoint.
"""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind, drawn_after, later
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase

_CONTINUOUS = Phase.CONTINUOUS.value


def begin_crossings(state: State, listing: Listing) -> None:
    """Forget the session on the agenda; the next is due one interval from now, if there are any."""
    dark = listing.dark
    if dark.cross_ns:
        state.timers.discard(dark.cross_ns, TimerKind.DARK_CROSS, dark.instrument_id)
    if dark.held_ns:
        state.timers.discard(dark.held_ns, TimerKind.DARK_HOLD, dark.instrument_id)
    dark.cross_ns = dark.held_ns = 0
    if listing.phase == _CONTINUOUS and dark.rules.is_open and dark.rules.cross_interval_ns:
        _set(state, listing, later(state.now_ns, dark.rules.cross_interval_ns))


def draw_session(state: State, listing: Listing) -> None:
    """Timer DARK_CROSS, a session is due: draw how much later it is held."""
    dark = listing.dark
    longest = min(listing.session.rules.random_end_max_ns, dark.rules.cross_interval_ns - 1)
    dark.held_ns = drawn_after(dark.cross_ns, longest, state.entry_hash, dark.instrument_id)
    state.timers.add(dark.held_ns, TimerKind.DARK_HOLD, dark.instrument_id)


def set_next_crossing(state: State, listing: Listing) -> None:
    """After a session: whole intervals after it was due, the first that is still to come."""
    dark, interval = listing.dark, listing.dark.rules.cross_interval_ns
    dark.held_ns = 0
    passed = (state.now_ns - dark.cross_ns) // interval + 1
    _set(state, listing, later(dark.cross_ns, passed * interval))


def _set(state: State, listing: Listing, ts_ns: int) -> None:
    listing.dark.cross_ns = ts_ns
    state.timers.add(ts_ns, TimerKind.DARK_CROSS, listing.dark.instrument_id)
