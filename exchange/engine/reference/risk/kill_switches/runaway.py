"""R9.5: runaway limits raise a warning, and then engage the kill switch of their target."""

from __future__ import annotations

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.kill_switches.killswitch import engage
from exchange.engine.reference.risk.kill_switches.runaway_counters import measures, start_window
from exchange.engine.reference.risk.risk_books import RunawayCounts, RunawayGuard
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


def review_touched(state: State, out: Emitter) -> None:
    """Review the targets whose counts the running command has changed."""
    touched, state.risk.guards_touched = state.risk.guards_touched, set()
    for key in sorted(touched):
        for _, guard in sorted(state.risk.guards[key].items()):
            _review(state, out, guard)


def review_losses(state: State, out: Emitter) -> None:
    """With the margin sweep: others' trades move the marks, and so the losses."""
    for _, guards in sorted(state.risk.guards.items()):
        for _, guard in sorted(guards.items()):
            if guard.counts.limits.max_loss:
                _review(state, out, guard)
                if guard.counts.window_end_ns <= state.now_ns:
                    start_window(state, guard)


def _review(state: State, out: Emitter, guard: RunawayGuard) -> None:
    counts, limits = guard.counts, guard.counts.limits
    scope, target_id = limits.scope, limits.target_id
    if (scope, target_id) in state.kill_switches:
        return
    member_id = target_id if scope == KillScope.MEMBER else state.accounts[target_id].member_id
    who = (scope, target_id, member_id)
    maxima = [shard_share(most, state.risk.shares) for most in limits.maxima()]
    for measure, value, most in zip(RunawayMeasure, measures(state, guard), maxima, strict=True):
        if not most or value * BASIS_POINTS < most * (limits.warning_bp or WARNING_BP):
            continue
        if not counts.warned >> measure & 1:
            counts.warned |= 1 << measure
            out.emit(RunawayAlert(*who, measure.value, 0, value, most, limits.currency))
        if value >= most:
            out.emit(RunawayAlert(*who, measure.value, 1, value, most, limits.currency))
            reason = f"the limit on {measure.name.lower()} was reached"
            engage(state, out, EngageKillSwitch(scope, target_id, "", OPERATOR, reason))
            return


def _judge(state: State, command: SetRunawayLimits) -> Verdict:
    limits = command.limits
    if fault := limits.fault():
        return refuse(R.INVALID_FIELD, fault)
    if limits.scope == KillScope.MEMBER and limits.target_id not in state.members:
        return refuse(R.UNKNOWN_MEMBER)
    if limits.scope == KillScope.ACCOUNT and limits.target_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    guard = state.risk.guards.get((limits.scope, limits.target_id), {}).get(limits.currency)
    is_same = guard.counts.limits == limits if guard else not any(limits.maxima())
    return refuse(R.NO_CHANGE) if is_same else Verdict(target_id=limits.target_id)


def set_runaway_limits(state: State, out: Emitter, command: SetRunawayLimits) -> None:
    """Replace or remove a set of limits."""
    limits = command.limits
    key = (limits.scope, limits.target_id)
    guards = state.risk.guards.setdefault(key, {})
    if any(limits.maxima()):
        guards[limits.currency] = RunawayGuard(RunawayCounts(limits), {})
        start_window(state, guards[limits.currency])
    else:
        del guards[limits.currency]
    if not guards:
        del state.risk.guards[key]
    out.emit(RunawayLimitsChanged(limits))


RUNAWAY_RULES: dict[type, AdminRule] = {SetRunawayLimits: AdminRule(_judge, set_runaway_limits)}
