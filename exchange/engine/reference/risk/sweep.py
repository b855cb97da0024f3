"""Schedule the margin sweep one second after a trade, cash movement or limit change."""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.state import State

SWEEP_DELAY_NS = 1_000_000_000


def schedule_sweep(state: State) -> None:
    """Have the margin accounts judged soon, if there are any."""
    risk = state.risk
    if risk.sweep_ts_ns or not (risk.margin_accounts or risk.calls):
        return
    risk.sweep_ts_ns = state.now_ns + SWEEP_DELAY_NS
    state.timers.add(risk.sweep_ts_ns, TimerKind.MARGIN_SWEEP, 0)
