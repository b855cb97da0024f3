"""The restricted list (R8.3), which bars members and accounts from trading instruments.

A row names a member, an account, an instrument, or an instrument with one of the other two. It
rejects new orders, and replaces that do more than reduce. Open orders stay: a mass cancel or a kill
switch removes them. An index is restricted without a row.
"""

from __future__ import annotations

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import State
from exchange.model.enums import BreakerScope
from exchange.model.money.risk import Restriction
from exchange.model.money.risk_command import Restrict, Unrestrict
from exchange.model.money.risk_event import RestrictionChanged
from exchange.model.reject import RejectReason as R

_MARKET = BreakerScope.MARKET.value


def is_restricted(state: State, member_id: int, account_id: int, instrument_id: int) -> bool:
    """Whether any row covers an order of this member, account and instrument.

    Nobody may trade an index, because one lot of it could halt the whole market (R7.3).
    """
    if state.listings[instrument_id].session.rules.breaker_scope == _MARKET:
        return True
    restrictions = state.risk.restrictions
    if not restrictions:
        return False
    main_id = state.main_account(account_id).account_id
    return (
        Restriction(member_id, 0, 0) in restrictions
        or Restriction(0, account_id, 0) in restrictions
        or Restriction(0, 0, instrument_id) in restrictions
        or Restriction(member_id, 0, instrument_id) in restrictions
        or Restriction(0, account_id, instrument_id) in restrictions
        or Restriction(0, main_id, 0) in restrictions
        or Restriction(0, main_id, instrument_id) in restrictions
    )


def _validate_restriction(state: State, command: Restrict | Unrestrict) -> Verdict:
    row = command.restriction
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if row.member_id and row.account_id:
        return refuse(R.INVALID_FIELD, "account")
    if not (row.member_id or row.account_id or row.instrument_id):
        return refuse(R.INVALID_FIELD, "member")
    if row.member_id and row.member_id not in state.members:
        return refuse(R.UNKNOWN_TARGET, "member")
    if row.account_id and row.account_id not in state.accounts:
        return refuse(R.UNKNOWN_TARGET, "account")
    if row.instrument_id and row.instrument_id not in state.listings:
        return refuse(R.UNKNOWN_TARGET, "instrument")
    if state.is_moved(row.instrument_id):
        return refuse(R.SYMBOL_MOVED)
    is_listed = row in state.risk.restrictions
    if isinstance(command, Restrict):
        return refuse(R.ALREADY_RESTRICTED) if is_listed else Verdict()
    return Verdict() if is_listed else refuse(R.NOT_RESTRICTED)


def _restrict(state: State, out: Emitter, command: Restrict) -> None:
    state.risk.restrictions.add(command.restriction)
    out.emit(RestrictionChanged(1, command.restriction, command.operator, command.reason))


def unrestrict(state: State, out: Emitter, command: Unrestrict) -> None:
    """Remove a row from the restricted list. The row must be on it."""
    state.risk.restrictions.remove(command.restriction)
    out.emit(RestrictionChanged(0, command.restriction, command.operator, command.reason))


RESTRICT_RULES: dict[type, AdminRule] = {
    Restrict: AdminRule(_validate_restriction, _restrict),
    Unrestrict: AdminRule(_validate_restriction, unrestrict),
}
