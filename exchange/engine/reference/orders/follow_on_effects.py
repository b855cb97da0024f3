"""R4.6-R4.8: the follow-on effects of a command, before its book events are published.

Reduce-only orders of positions that moved without a trade of this book (a bust, an adjustment) are
brought into line (R3.3). Then, for each instrument that the command touched, in CONTINUOUS:

1. the prints are shown to the stops, the price band is reviewed (R7.6), bracket exits take up the
   fills of their entries (R3.7), and the triggered stops are released (R4.7);
2. else all-or-none orders are tried again (R4.8);
3. else, if the reference has changed, pegs are repriced (R4.6);
4. else, if the midpoint or the dark book has changed, dark orders are tried again;

and again from 1 until nothing happens. It ends: a stop is released once, an all-or-none order that
executes is done, the reference changes only by what those two do, and a dark order that something
happens to becomes smaller or is done. In any other phase pegs leave the book. Last, the indications
of interest of dark books are reported.
"""

from __future__ import annotations

from exchange.engine.reference.book.all_or_none import retry_all_or_none
from exchange.engine.reference.control.halts import follow_underlyings
from exchange.engine.reference.control.price_bands import review_band
from exchange.engine.reference.dark.dark_interest import publish_interest
from exchange.engine.reference.dark.dark_matching import retry_dark
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.brackets import follow_brackets
from exchange.engine.reference.orders.pegs import reprice_pegs
from exchange.engine.reference.orders.quotes import pull_tripped_quotes
from exchange.engine.reference.orders.reduce_only import trim
from exchange.engine.reference.orders.stops import release_stops, take_prints
from exchange.engine.reference.perpetuals.review import review_pools
from exchange.engine.reference.risk.kill_switches.reduce_only_accounts import (
    trim_reduce_only_account,
)
from exchange.engine.reference.risk.kill_switches.runaway_limits import review_runaway_counts
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase
from exchange.model.versions.rules_version import RULES_10

_CONTINUOUS = Phase.CONTINUOUS.value


def follow(state: State, out: Emitter) -> None:
    """Carry out the after-effects of the running command."""
    for account_id, instrument_id in sorted(state.moved):
        trim(state, out, account_id, instrument_id)
        trim_reduce_only_account(state, out, account_id, instrument_id)
        state.calls_touched.add(instrument_id)
    _protect(state, out)
    again = _follow_books(state, out)
    while again or state.brackets.touched or _needs_protection(state):
        _protect(state, out)
        follow_brackets(state, out)
        again = _follow_books(state, out)
    state.moved.clear()
    if state.dark_touched:
        publish_interest(state, out)


def _needs_protection(state: State) -> bool:
    touched = state.risk.guards_touched or state.halts_touched or state.perpetuals.touched
    return bool(state.quotes.tripped or touched)


def _protect(state: State, out: Emitter) -> None:
    pull_tripped_quotes(state, out)
    review_runaway_counts(state, out)
    follow_underlyings(state, out)
    if state.perpetuals.touched:
        review_pools(state, out)


def _follow_books(state: State, out: Emitter) -> bool:
    """Return whether brackets were followed, which may have touched any book."""
    touched = state.dirty.keys() | state.dark_touched.keys() | out.moved_instruments()
    again = False
    for instrument_id in sorted(touched):
        again |= _follow(state, out, state.listings[instrument_id])
    return again


def _follow(state: State, out: Emitter, listing: Listing) -> bool:
    again = False
    if listing.underlying:
        schedule_sweep(state)  # its mark follows its quotes
    state.follow_band_soon(listing)
    take_prints(state, out, listing)
    review_band(state, out, listing)
    while listing.phase == _CONTINUOUS:
        if state.brackets.touched and state.rules_version >= RULES_10:
            follow_brackets(state, out)
            again = True
        elif not (
            release_stops(state, out, listing)
            or retry_all_or_none(state, out, listing)
            or reprice_pegs(state, out, listing)
            or retry_dark(state, out, listing)
        ):
            return again
        take_prints(state, out, listing)
        review_band(state, out, listing)
    reprice_pegs(state, out, listing)
    return again
