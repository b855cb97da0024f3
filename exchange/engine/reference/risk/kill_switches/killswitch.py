"""The admin commands for kill switches (R9.1) and for the operator's mass cancel (R9.2).

Engaging a switch cancels all open orders in its scope, in the order of their ids. Order validation
then rejects new ones. A switch stays engaged until it is released, even if its session has ended.
"""

from __future__ import annotations

from collections.abc import Container

from exchange.engine.port import KillSwitchView
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.missed_cancels import note_mass_cancel
from exchange.engine.reference.orders.removal import cancel_all
from exchange.engine.reference.risk.kill_switches.runaway_counters import start_window
from exchange.engine.reference.state import State
from exchange.model.command import EngageKillSwitch, OperatorCancel, ReleaseKillSwitch
from exchange.model.enums import CancelReason, KillScope, Side, is_number_of
from exchange.model.event import KillSwitchChanged
from exchange.model.reject import RejectReason as R


def _valid_targets(state: State, scope: int) -> Container[int]:
    match scope:
        case KillScope.SESSION:
            return state.sessions
        case KillScope.ACCOUNT:
            return state.accounts
        case KillScope.MEMBER:
            return state.members
        case KillScope.INSTRUMENT:
            return state.listings
        case _:
            return (0,)


def _orders_in_scope(state: State, command: EngageKillSwitch) -> list[Order]:
    """The open orders that a kill switch cancels. An account's includes its sub-accounts'."""
    target_id = command.target_id
    match command.scope:
        case KillScope.SESSION:
            return state.open_orders.of_session(target_id)
        case KillScope.ACCOUNT:
            orders = []
            for account_id in state.covered_by(target_id):
                orders += state.open_orders.select(account_id=account_id)
            return sorted(orders, key=lambda order: order.order_id)
        case KillScope.MEMBER:
            return state.open_orders.select(member_id=target_id)
        case KillScope.INSTRUMENT:
            return state.open_orders.select(instrument_id=target_id)
        case _:
            return state.open_orders.select()


def _validate_switch(state: State, command: EngageKillSwitch | ReleaseKillSwitch) -> Verdict:
    is_engaging = isinstance(command, EngageKillSwitch)
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if not is_number_of(KillScope, command.scope):
        return refuse(R.INVALID_FIELD, "scope")
    is_engaged = (command.scope, command.target_id) in state.kill_switches
    if not is_engaged and command.target_id not in _valid_targets(state, command.scope):
        return refuse(R.UNKNOWN_TARGET)
    if command.scope == KillScope.INSTRUMENT and state.is_moved(command.target_id):
        return refuse(R.SYMBOL_MOVED)
    if is_engaged and is_engaging:
        return refuse(R.ALREADY_ENGAGED)
    if not is_engaged and not is_engaging:
        return refuse(R.NOT_ENGAGED)
    return Verdict(target_id=command.target_id)


def engage_kill_switch(state: State, out: Emitter, command: EngageKillSwitch) -> None:
    """Engage a kill switch, and cancel the orders in its scope."""
    scope = command.scope
    target_id = command.target_id
    switch = KillSwitchView(scope, target_id, command.operator, command.reason, state.now_ns)
    state.kill_switches[scope, target_id] = switch
    out.emit(KillSwitchChanged(scope, target_id, 1, command.operator, command.reason))
    cancel_all(state, out, _orders_in_scope(state, command), CancelReason.KILL_SWITCH)


def release_kill_switch(state: State, out: Emitter, command: ReleaseKillSwitch) -> None:
    """Release an engaged kill switch, and start new windows for its target's runaway limits."""
    scope = command.scope
    target_id = command.target_id
    del state.kill_switches[scope, target_id]
    if scope == KillScope.MARKET:
        state.risk.is_emergency = 0
    for guard in state.risk.guards.get((scope, target_id), {}).values():
        start_window(state, guard)
    out.emit(KillSwitchChanged(scope, target_id, 0, command.operator, command.reason))


def _validate_operator_cancel(state: State, command: OperatorCancel) -> Verdict:
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if command.side and not is_number_of(Side, command.side):
        return refuse(R.INVALID_SIDE, "side")
    if command.member_id and command.member_id not in state.members:
        return refuse(R.UNKNOWN_TARGET, "member")
    if command.account_id and command.account_id not in state.accounts:
        return refuse(R.UNKNOWN_TARGET, "account")
    if command.instrument_id and command.instrument_id not in state.listings:
        return refuse(R.UNKNOWN_TARGET, "instrument")
    return refuse(R.SYMBOL_MOVED) if state.is_moved(command.instrument_id) else Verdict()


def _orders_in_filter(state: State, command: OperatorCancel) -> list[Order]:
    return state.open_orders.select(
        member_id=command.member_id,
        account_id=command.account_id,
        instrument_id=command.instrument_id,
        side=command.side,
    )


def _operator_cancel(state: State, out: Emitter, command: OperatorCancel) -> None:
    orders = _orders_in_filter(state, command)
    cancel_all(state, out, orders, CancelReason.CANCELED_BY_OPERATOR)
    note_mass_cancel(state, command)


KILL_SWITCH_RULES: dict[type, AdminRule] = {
    EngageKillSwitch: AdminRule(_validate_switch, engage_kill_switch, _orders_in_scope),
    ReleaseKillSwitch: AdminRule(_validate_switch, release_kill_switch),
    OperatorCancel: AdminRule(_validate_operator_cancel, _operator_cancel, _orders_in_filter),
}
