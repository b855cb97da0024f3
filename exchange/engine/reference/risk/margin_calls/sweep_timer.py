"""The timer of the margin sweep, which runs one second after a change of marks, cash or limits."""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import State

SWEEP_DELAY_NS = 1_000_000_000


def schedule_sweep(state: State) -> None:
    """Set the sweep's timer, unless it is set or there is no account or limit to check."""
    risk = state.risk
    if risk.sweep_ts_ns or not (risk.margin_accounts or risk.calls or risk.guards):
        return
    risk.sweep_ts_ns = state.now_ns + SWEEP_DELAY_NS
    state.timers.add(risk.sweep_ts_ns, TimerKind.MARGIN_SWEEP, 0)


def expire_supplied(state: State, out: Emitter, instrument_id: int) -> None:
    """Drop an instrument's supplied prices, because they have lapsed or its units have changed."""
    listing = state.listings[instrument_id]
    if listing.supplied.until_ts_ns:
        state.drop_supplied(listing)
        out.emit(listing.supplied)
        schedule_sweep(state)
