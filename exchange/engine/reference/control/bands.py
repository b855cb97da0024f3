"""R7.2: the dynamic band and the volatility interruption.

The dynamic reference is the price of the last trade at or before `dynamic_window_ns` of log time
ago. Where no trade is that old it is the price of the last auction, else the instrument's reference
price; where there is none of these there is no band. An auction starts the trail again, so that
trading goes on around the price that it found. New trading rules keep the reference; a band that is
switched on begins at the last trade of the day. The ends of the band are inside.
"""

from __future__ import annotations

from exchange.engine.reference.auctions.calls import begin_call
from exchange.engine.reference.control.phase_change import BY_ENGINE
from exchange.engine.reference.control.session_state import SessionState
from exchange.engine.reference.control.timers import later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase
from exchange.model.market.auction_event import VolatilityInterrupted
from exchange.model.market.band import NO_BAND, Band, band_around


def dynamic_reference(state: State, listing: Listing) -> int:
    """Price around which the dynamic band lies now; 0 = there is none."""
    session = listing.session
    return _trailed(state, session) or session.dynamic_base or listing.instrument.reference_price


def keep_reference(state: State, listing: Listing) -> None:
    """Before new trading rules: what counts where, under them, no trade is old enough."""
    session = listing.session
    if session.rules.dynamic_band_bp:
        session.dynamic_base = _trailed(state, session) or session.dynamic_base
    else:
        session.dynamic_base = listing.last_price if session.has_traded else 0


def dynamic_band(state: State, listing: Listing) -> Band:
    """The prices that may print now."""
    band_bp = listing.session.rules.dynamic_band_bp
    return band_around(dynamic_reference(state, listing), band_bp) if band_bp else NO_BAND


def interrupts(state: State, out: Emitter, listing: Listing, price: int) -> bool:
    """Whether a trade at `price` must not print; then the volatility call has begun."""
    if dynamic_band(state, listing).holds(price):
        return False
    length_ns = listing.session.rules.volatility_call_ns
    instrument_id = listing.instrument.instrument_id
    reference = dynamic_reference(state, listing)
    until_ns = later(state.now_ns, length_ns)
    out.emit(VolatilityInterrupted(instrument_id, price, reference, until_ns))
    why = (BY_ENGINE, "dynamic band")
    begin_call(state, out, listing, Phase.VOLATILITY_AUCTION, why, length_ns=length_ns)
    return True


def _trailed(state: State, session: SessionState) -> int:
    old = state.now_ns - session.rules.dynamic_window_ns
    found = 0
    for ts_ns, price in session.trail:
        if ts_ns > old:
            break
        found = price
    return found
