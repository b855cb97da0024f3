"""Runaway limits (R9.5) on an account's or member's loss, notional, executions and rejections.

Near a limit there is a warning, and at the limit the target's kill switch engages.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.kill_switches.killswitch import engage_kill_switch
from exchange.engine.reference.risk.kill_switches.runaway_counters import (
    runaway_measures,
    start_window,
)
from exchange.engine.reference.risk.risk_state import RunawayCounts, RunawayGuard
from exchange.engine.reference.state import State
from exchange.model.command import EngageKillSwitch
from exchange.model.enums import KillScope
from exchange.model.market.runaway import (
    RUNAWAY_OPERATOR,
    WARNING_BP,
    RunawayAlert,
    RunawayLimitsChanged,
    RunawayMeasure,
    SetRunawayLimits,
)
from exchange.model.money.risk import BASIS_POINTS
from exchange.model.reject import RejectReason as R
from exchange.model.store.shards import shard_share

OPERATOR = RUNAWAY_OPERATOR


def review_runaway_counts(state: State, out: Emitter) -> None:
    """Check the runaway limits whose counters the running command has changed."""
    targets = state.risk.guards_touched
    state.risk.guards_touched = set()
    for target in sorted(targets):
        for _, guard in sorted(state.risk.guards[target].items()):
            _check_limits(state, out, guard)


def review_runaway_losses(state: State, out: Emitter) -> None:
    """Check all loss limits. The margin sweep calls this, since others' trades move the marks."""
    for _, guards in sorted(state.risk.guards.items()):
        for _, guard in sorted(guards.items()):
            if guard.counts.limits.max_loss:
                _check_limits(state, out, guard)
                if guard.counts.window_end_ns <= state.now_ns:
                    start_window(state, guard)


def _check_limits(state: State, out: Emitter, guard: RunawayGuard) -> None:
    """Warn once per window and measure, and engage the kill switch at the first limit reached."""
    counts = guard.counts
    limits = counts.limits
    scope = limits.scope
    target_id = limits.target_id
    if (scope, target_id) in state.kill_switches:
        return
    member_id = target_id if scope == KillScope.MEMBER else state.accounts[target_id].member_id
    maxima = [shard_share(limit, state.risk.shard_count) for limit in limits.maxima()]
    for measure, value, limit in zip(
        RunawayMeasure, runaway_measures(state, guard), maxima, strict=True
    ):
        if not limit or value * BASIS_POINTS < limit * (limits.warning_bp or WARNING_BP):
            continue
        warning = RunawayAlert(
            scope, target_id, member_id, measure.value, 0, value, limit, limits.currency
        )
        measure_bit = 1 << measure
        if not counts.warned & measure_bit:
            counts.warned |= measure_bit
            out.emit(warning)
        if value >= limit:
            out.emit(replace(warning, tripped=1))
            reason = f"the limit on {measure.name.lower()} was reached"
            engage_kill_switch(state, out, EngageKillSwitch(scope, target_id, "", OPERATOR, reason))
            return


def _validate_limits(state: State, command: SetRunawayLimits) -> Verdict:
    limits = command.limits
    if bad_field := limits.fault():
        return refuse(R.INVALID_FIELD, bad_field)
    if limits.scope == KillScope.MEMBER and limits.target_id not in state.members:
        return refuse(R.UNKNOWN_MEMBER)
    if limits.scope == KillScope.ACCOUNT and limits.target_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    guard = state.risk.guards.get((limits.scope, limits.target_id), {}).get(limits.currency)
    is_unchanged = guard.counts.limits == limits if guard else not any(limits.maxima())
    return refuse(R.NO_CHANGE) if is_unchanged else Verdict(target_id=limits.target_id)


def set_runaway_limits(state: State, out: Emitter, command: SetRunawayLimits) -> None:
    """Replace a target's runaway limits in one currency. Limits of zero remove them."""
    limits = command.limits
    target = (limits.scope, limits.target_id)
    guards = state.risk.guards.setdefault(target, {})
    if any(limits.maxima()):
        guards[limits.currency] = RunawayGuard(RunawayCounts(limits), {})
        start_window(state, guards[limits.currency])
    else:
        del guards[limits.currency]
    if not guards:
        del state.risk.guards[target]
    out.emit(RunawayLimitsChanged(limits))


RUNAWAY_RULES: dict[type, AdminRule] = {
    SetRunawayLimits: AdminRule(_validate_limits, set_runaway_limits)
}
