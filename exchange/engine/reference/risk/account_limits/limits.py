"""Setting limits, rates, fees and reference figures: the admin commands behind R8.

Judging and keeping the records of `exchange.model.money.risk`. New limits judge new orders only;
what is open or held stays, also where it is beyond them.
"""

from __future__ import annotations

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.account_limits.limits_in_force import put_account_limits
from exchange.engine.reference.risk.account_limits.rate import forget_buckets
from exchange.engine.reference.risk.margin_calls.sweep import schedule_sweep
from exchange.engine.reference.state import State
from exchange.model.money.risk import (
    DISPLAY_FLAGS,
    MARGIN_FLAGS,
    POSITION_MAX,
    AccountFlag,
    MemberLimits,
)
from exchange.model.money.risk_command import (
    SetAccountLimits,
    SetFeeSchedule,
    SetMemberLimits,
    SetRiskReference,
)
from exchange.model.money.risk_event import (
    AccountLimitsChanged,
    FeeScheduleChanged,
    MemberLimitsChanged,
    RiskReferenceChanged,
)
from exchange.model.reject import RejectReason as R
from exchange.model.versions.rules_version import RULES_9, RULES_10


def _judge_account(state: State, command: SetAccountLimits) -> Verdict:
    limits = command.limits
    if limits.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    too_new = DISPLAY_FLAGS * (state.rules_version < RULES_9)
    if limits.flags & (too_new | MARGIN_FLAGS * (state.rules_version < RULES_10)):
        return refuse(R.INVALID_FIELD, "flags")
    fault = limits.fault()
    if fault:
        return refuse(R.INVALID_FIELD, fault)
    former = state.risk.stated(limits.account_id)
    return refuse(R.NO_CHANGE) if limits == former else Verdict(target_id=limits.account_id)


def set_account_limits(state: State, out: Emitter, command: SetAccountLimits) -> None:
    """Replace the limits of an account."""
    limits = command.limits
    former = state.risk.stated(limits.account_id)
    is_same_unit = not (former.flags ^ limits.flags) & AccountFlag.DISPLAY_POSITION
    if former.max_position != limits.max_position or not is_same_unit:
        state.risk.position_limits.pop(limits.account_id, None)
    put_account_limits(state, limits)
    out.emit(AccountLimitsChanged(limits))
    schedule_sweep(state)


def _judge_member(state: State, command: SetMemberLimits) -> Verdict:
    limits = command.limits
    if limits.member_id not in state.members:
        return refuse(R.UNKNOWN_MEMBER)
    fault = limits.fault()
    if fault:
        return refuse(R.INVALID_FIELD, fault)
    former = state.risk.member_limits.get(limits.member_id, MemberLimits(limits.member_id))
    return refuse(R.NO_CHANGE) if limits == former else Verdict(target_id=limits.member_id)


def _set_member(state: State, out: Emitter, command: SetMemberLimits) -> None:
    limits = command.limits
    if limits.is_empty():
        del state.risk.member_limits[limits.member_id]
    else:
        state.risk.member_limits[limits.member_id] = limits
    forget_buckets(state, limits.member_id)
    out.emit(MemberLimitsChanged(limits))


def _judge_fees(state: State, command: SetFeeSchedule) -> Verdict:
    schedule = command.schedule
    if schedule.instrument_id and schedule.instrument_id not in state.listings:
        return refuse(R.UNKNOWN_SYMBOL)
    fault = schedule.fault()
    if fault:
        return refuse(R.INVALID_FIELD, fault)
    if state.risk.fees.get((schedule.instrument_id, schedule.tier)) == schedule:
        return refuse(R.NO_CHANGE)
    return Verdict(target_id=schedule.instrument_id)


def _set_fees(state: State, out: Emitter, command: SetFeeSchedule) -> None:
    """A schedule of zeros is kept: it frees an instrument from the general one."""
    schedule = command.schedule
    state.risk.fees[schedule.instrument_id, schedule.tier] = schedule
    out.emit(FeeScheduleChanged(schedule))


def _judge_reference(state: State, command: SetRiskReference) -> Verdict:
    reference = command.reference
    if reference.instrument_id not in state.listings:
        return refuse(R.UNKNOWN_SYMBOL)
    if not 0 <= reference.adv_qty <= POSITION_MAX:
        return refuse(R.INVALID_FIELD, "adv_qty")
    if state.risk.adv_qty.get(reference.instrument_id, 0) == reference.adv_qty:
        return refuse(R.NO_CHANGE)
    return Verdict(target_id=reference.instrument_id)


def _set_reference(state: State, out: Emitter, command: SetRiskReference) -> None:
    reference = command.reference
    if reference.adv_qty:
        state.risk.adv_qty[reference.instrument_id] = reference.adv_qty
    else:
        del state.risk.adv_qty[reference.instrument_id]
    out.emit(RiskReferenceChanged(reference))


LIMIT_RULES: dict[type, AdminRule] = {
    SetAccountLimits: AdminRule(_judge_account, set_account_limits),
    SetMemberLimits: AdminRule(_judge_member, _set_member),
    SetFeeSchedule: AdminRule(_judge_fees, _set_fees),
    SetRiskReference: AdminRule(_judge_reference, _set_reference),
}
