"""At the activation of rules 11, replace copies of a main account's controls with the link to it.

A copy that stayed would outlast its original. Gateways marked theirs in records, except those of
account limits, which are known by their equal values.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.control.sub_accounts import link_account
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.account_limits.limit_commands import set_account_limits
from exchange.engine.reference.risk.account_limits.restricted_list import unrestrict
from exchange.engine.reference.risk.kill_switches.killswitch import release_kill_switch
from exchange.engine.reference.risk.kill_switches.runaway_limits import set_runaway_limits
from exchange.engine.reference.state import State
from exchange.model.command import ReleaseKillSwitch
from exchange.model.enums import KillScope, Standing
from exchange.model.event import AccountChanged
from exchange.model.market.corporate_action import PositionLimitAdjusted
from exchange.model.market.instrument import Account
from exchange.model.market.runaway import RunawayLimits, SetRunawayLimits
from exchange.model.money.risk import AccountFlag
from exchange.model.money.risk_command import SetAccountLimits, Unrestrict
from exchange.model.store.namespaces import INHERITED

_BY = ("", "", "covered by the main account")
_ACCOUNT = KillScope.ACCOUNT.value
_COPIED = {  # with the flag of its unit
    "credit_limit": 0,
    "max_position": AccountFlag.DISPLAY_POSITION.value,
    "max_order_qty": AccountFlag.DISPLAY_ORDER_QTY.value,
    "max_order_notional": 0,
    "collar_bp": 0,
    "concentration_bp": 0,
    "adv_bp": 0,
}


def adopt_sub_accounts(state: State, out: Emitter) -> None:
    """Link the existing sub-accounts, and drop each copy whose original is in force."""
    for account_id in list(state.accounts):
        link_account(state, out, account_id)
        if (account := state.accounts[account_id]).parent_id:
            _drop_stops(state, out, account)
            _drop_runaway_limits(state, out, account)
            _drop_limits(state, out, account)
    for row in sorted(state.risk.restrictions):
        if row.account_id and _is_copy(state, f"restricted/{row.account_id}/{row.instrument_id}"):
            main_id = state.accounts[row.account_id].parent_id
            if main_id and replace(row, account_id=main_id) in state.risk.restrictions:
                unrestrict(state, out, Unrestrict(row, *_BY))


def _is_copy(state: State, key: str) -> bool:
    record = state.records.get((INHERITED, key))
    return record is not None and record.value == b"true"


def _drop_stops(state: State, out: Emitter, account: Account) -> None:
    name = f"{state.members[account.member_id].name}/{account.name}"
    both = account.account_id, account.parent_id
    are_disabled = all(state.accounts[x].standing == Standing.DISABLED for x in both)
    if are_disabled and _is_copy(state, f"disabled/{name}"):
        state.put_account(replace(account, standing=Standing.ACTIVE.value))
        out.emit(AccountChanged(0, state.accounts[account.account_id]))
    are_killed = all((_ACCOUNT, x) in state.kill_switches for x in both)
    if are_killed and _is_copy(state, f"killed/{name}"):
        release_kill_switch(state, out, ReleaseKillSwitch(_ACCOUNT, account.account_id, *_BY))


def _drop_runaway_limits(state: State, out: Emitter, account: Account) -> None:
    guards, account_id = state.risk.guards, account.account_id
    for currency in sorted(guards.get((_ACCOUNT, account.parent_id), ())):
        has_own = currency in guards.get((_ACCOUNT, account_id), ())
        if has_own and _is_copy(state, f"runaway/{account_id}/{currency}"):
            none = RunawayLimits(_ACCOUNT, account_id, currency=currency)
            set_runaway_limits(state, out, SetRunawayLimits(none, "", ""))


def _drop_limits(state: State, out: Emitter, account: Account) -> None:
    own, main = state.risk.stated(account.account_id), state.risk.stated(account.parent_id)
    kept = replace(own, flags=own.flags & ~(main.flags & AccountFlag.RETAIL.value))
    for field, unit in _COPIED.items():
        if getattr(own, field) == getattr(main, field) and not (own.flags ^ main.flags) & unit:
            kept = replace(kept, flags=kept.flags & ~unit, **{field: 0})
    if own.max_position and not kept.max_position:  # a split may have converted only the copy
        for number, most in sorted(state.risk.position_limits.get(own.account_id, {}).items()):
            converted = state.risk.position_limits.setdefault(main.account_id, {})
            if number not in converted:
                converted[number] = most
                out.emit(PositionLimitAdjusted(main.account_id, number, most))
    if kept != own:
        set_account_limits(state, out, SetAccountLimits(kept, "", ""))
