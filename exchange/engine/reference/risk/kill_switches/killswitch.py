"""R9.1, R9.2: kill switches, and the operator's mass cancel.

Engaging and releasing; that new orders are refused meanwhile is left to validation. Engaging
cancels all open orders in scope by order_id. A switch stays engaged until it is released, also when
the session it names has ended.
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


def _targets(state: State, scope: int) -> Container[int]:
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


def _ended_by_switch(state: State, command: EngageKillSwitch) -> list[Order]:
    target_id = command.target_id
    match command.scope:
        case KillScope.SESSION:
            return state.open_orders.of_session(target_id)
        case KillScope.ACCOUNT:
            lists = (state.open_orders.select(account_id=x) for x in state.covered_by(target_id))
            return sorted((x for some in lists for x in some), key=lambda order: order.order_id)
        case KillScope.MEMBER:
            return state.open_orders.select(member_id=target_id)
        case KillScope.INSTRUMENT:
            return state.open_orders.select(instrument_id=target_id)
        case _:
            return state.open_orders.select()


def _judge(state: State, command: EngageKillSwitch | ReleaseKillSwitch) -> Verdict:
    engaging = isinstance(command, EngageKillSwitch)
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if not is_number_of(KillScope, command.scope):
        return refuse(R.INVALID_FIELD, "scope")
    engaged = (command.scope, command.target_id) in state.kill_switches
    if not engaged and command.target_id not in _targets(state, command.scope):
        return refuse(R.UNKNOWN_TARGET)
    if command.scope == KillScope.INSTRUMENT and state.is_moved(command.target_id):
        return refuse(R.SYMBOL_MOVED)
    if engaged and engaging:
        return refuse(R.ALREADY_ENGAGED)
    if not engaged and not engaging:
        return refuse(R.NOT_ENGAGED)
    return Verdict(target_id=command.target_id)


def engage(state: State, out: Emitter, command: EngageKillSwitch) -> None:
    """Engage a switch and cancel the orders in its scope."""
    scope, target_id = command.scope, command.target_id
    operator, reason = command.operator, command.reason
    switch = KillSwitchView(scope, target_id, operator, reason, state.now_ns)
    state.kill_switches[scope, target_id] = switch
    out.emit(KillSwitchChanged(scope, target_id, 1, operator, reason))
    cancel_all(state, out, _ended_by_switch(state, command), CancelReason.KILL_SWITCH)


def release(state: State, out: Emitter, command: ReleaseKillSwitch) -> None:
    """Release an engaged switch."""
    scope, target_id = command.scope, command.target_id
    del state.kill_switches[scope, target_id]
    if scope == KillScope.MARKET:
        state.risk.is_emergency = 0
    for guard in state.risk.guards.get((scope, target_id), {}).values():
        start_window(state, guard)
    out.emit(KillSwitchChanged(scope, target_id, 0, command.operator, command.reason))


def _judge_operator_cancel(state: State, command: OperatorCancel) -> Verdict:
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if command.side and not is_number_of(Side, command.side):
        return refuse(R.INVALID_SIDE, "side")
    filters: tuple[tuple[str, int, Container[int]], ...] = (
        ("member", command.member_id, state.members),
        ("account", command.account_id, state.accounts),
        ("instrument", command.instrument_id, state.listings),
    )
    for name, target_id, known in filters:
        if target_id and target_id not in known:
            return refuse(R.UNKNOWN_TARGET, name)
    return refuse(R.SYMBOL_MOVED) if state.is_moved(command.instrument_id) else Verdict()


def _ended_by_operator(state: State, command: OperatorCancel) -> list[Order]:
    return state.open_orders.select(
        member_id=command.member_id,
        account_id=command.account_id,
        instrument_id=command.instrument_id,
        side=command.side,
    )


def _operator_cancel(state: State, out: Emitter, command: OperatorCancel) -> None:
    orders = _ended_by_operator(state, command)
    cancel_all(state, out, orders, CancelReason.CANCELED_BY_OPERATOR)
    note_mass_cancel(state, command)


KILL_SWITCH_RULES: dict[type, AdminRule] = {
    EngageKillSwitch: AdminRule(_judge, engage, _ended_by_switch),
    ReleaseKillSwitch: AdminRule(_judge, release),
    OperatorCancel: AdminRule(_judge_operator_cancel, _operator_cancel, _ended_by_operator),
}
