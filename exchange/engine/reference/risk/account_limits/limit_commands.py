"""The admin commands that set account and member limits, fee schedules and daily volumes (R8).

They validate and store the records of `exchange.model.money.risk`. New limits apply only to new
orders. Open orders and positions stay, even if they exceed them.
"""

from __future__ import annotations

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.account_limits.limits_in_force import put_account_limits
from exchange.engine.reference.risk.account_limits.order_rate import refill_buckets
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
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


def _validate_account_limits(state: State, command: SetAccountLimits) -> Verdict:
    limits = command.limits
    if limits.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    unsupported_flags = 0
    if state.rules_version < RULES_9:
        unsupported_flags |= DISPLAY_FLAGS
    if state.rules_version < RULES_10:
        unsupported_flags |= MARGIN_FLAGS
    if limits.flags & unsupported_flags:
        return refuse(R.INVALID_FIELD, "flags")
    if bad_field := limits.fault():
        return refuse(R.INVALID_FIELD, bad_field)
    previous = state.risk.stated(limits.account_id)
    return refuse(R.NO_CHANGE) if limits == previous else Verdict(target_id=limits.account_id)


def set_account_limits(state: State, out: Emitter, command: SetAccountLimits) -> None:
    """Replace an account's limits. A new position limit ends its conversions for splits (R1.2)."""
    limits = command.limits
    previous = state.risk.stated(limits.account_id)
    is_same_unit = not (previous.flags ^ limits.flags) & AccountFlag.DISPLAY_POSITION
    if previous.max_position != limits.max_position or not is_same_unit:
        state.risk.position_limits.pop(limits.account_id, None)
    put_account_limits(state, limits)
    out.emit(AccountLimitsChanged(limits))
    schedule_sweep(state)


def _validate_member_limits(state: State, command: SetMemberLimits) -> Verdict:
    limits = command.limits
    if limits.member_id not in state.members:
        return refuse(R.UNKNOWN_MEMBER)
    if bad_field := limits.fault():
        return refuse(R.INVALID_FIELD, bad_field)
    previous = state.risk.member_limits.get(limits.member_id, MemberLimits(limits.member_id))
    return refuse(R.NO_CHANGE) if limits == previous else Verdict(target_id=limits.member_id)


def _set_member_limits(state: State, out: Emitter, command: SetMemberLimits) -> None:
    limits = command.limits
    if limits.is_empty():
        del state.risk.member_limits[limits.member_id]
    else:
        state.risk.member_limits[limits.member_id] = limits
    refill_buckets(state, limits.member_id)
    out.emit(MemberLimitsChanged(limits))


def _validate_fees(state: State, command: SetFeeSchedule) -> Verdict:
    schedule = command.schedule
    if schedule.instrument_id and schedule.instrument_id not in state.listings:
        return refuse(R.UNKNOWN_SYMBOL)
    if bad_field := schedule.fault():
        return refuse(R.INVALID_FIELD, bad_field)
    if state.risk.fees.get((schedule.instrument_id, schedule.tier)) == schedule:
        return refuse(R.NO_CHANGE)
    return Verdict(target_id=schedule.instrument_id)


def _set_fees(state: State, out: Emitter, command: SetFeeSchedule) -> None:
    """Store a fee schedule, even one of zeros: that exempts an instrument from the default."""
    schedule = command.schedule
    state.risk.fees[schedule.instrument_id, schedule.tier] = schedule
    out.emit(FeeScheduleChanged(schedule))


def _validate_reference(state: State, command: SetRiskReference) -> Verdict:
    reference = command.reference
    if reference.instrument_id not in state.listings:
        return refuse(R.UNKNOWN_SYMBOL)
    if not 0 <= reference.adv_qty <= POSITION_MAX:
        return refuse(R.INVALID_FIELD, "adv_qty")
    if state.risk.adv_qty.get(reference.instrument_id, 0) == reference.adv_qty:
        return refuse(R.NO_CHANGE)
    return Verdict(target_id=reference.instrument_id)


def _set_reference(state: State, out: Emitter, command: SetRiskReference) -> None:
    """Store or remove an instrument's average daily volume (R8.10)."""
    reference = command.reference
    if reference.adv_qty:
        state.risk.adv_qty[reference.instrument_id] = reference.adv_qty
    else:
        del state.risk.adv_qty[reference.instrument_id]
    out.emit(RiskReferenceChanged(reference))


LIMIT_RULES: dict[type, AdminRule] = {
    SetAccountLimits: AdminRule(_validate_account_limits, set_account_limits),
    SetMemberLimits: AdminRule(_validate_member_limits, _set_member_limits),
    SetFeeSchedule: AdminRule(_validate_fees, _set_fees),
    SetRiskReference: AdminRule(_validate_reference, _set_reference),
}
