"""R8.14: link the account MAIN.NAME to MAIN once the record of MAIN lists it.

Either can come first, as on a shard that the mirror fills. A link is permanent, so a damaged or
deleted record frees no account from its limits.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel_all
from exchange.engine.reference.risk.account_limits.limits_in_force import derive_limits
from exchange.engine.reference.risk.kill_switches.reduce_only_accounts import (
    trim_reduce_only_account,
)
from exchange.engine.reference.risk.kill_switches.runaway_counters import add_positions_to_pnl
from exchange.engine.reference.state import State
from exchange.model.enums import CancelReason, KillScope
from exchange.model.event import AccountChanged
from exchange.model.store.namespaces import SUB_ACCOUNTS
from exchange.model.versions.rules_version import RULES_11


def link_listed(state: State, out: Emitter, key: str, value: bytes) -> None:
    """Link the accounts that a record names. Its key is MEMBER/MAIN, its value a JSON list."""
    member_id = state.member_ids.get(key.partition("/")[0], 0)
    for name in value.decode("latin-1").split('"'):
        if account_id := state.account_ids.get((member_id, name)):
            link_account(state, out, account_id)


def link_account(state: State, out: Emitter, account_id: int) -> None:
    """Make an account a sub-account if it is listed as one. Families have one level."""
    account = state.accounts[account_id]
    if state.rules_version < RULES_11 or account.parent_id or account_id in state.sub_accounts:
        return
    main = account.name.rpartition(".")[0]
    main_id = state.account_ids.get((account.member_id, main))
    record = state.records.get((SUB_ACCOUNTS, f"{state.members[account.member_id].name}/{main}"))
    is_listed = record and f'"{account.name}"'.encode() in record.value
    if not (main_id and is_listed) or state.accounts[main_id].parent_id:
        return
    state.put_account(replace(account, parent_id=main_id))
    derive_limits(state, main_id)
    out.emit(AccountChanged(0, state.accounts[account_id]))
    for guard in state.risk.guards.get((KillScope.ACCOUNT, main_id), {}).values():
        add_positions_to_pnl(state, guard, account_id)
    if (KillScope.ACCOUNT, main_id) in state.kill_switches:
        orders = state.open_orders.select(account_id=account_id)
        cancel_all(state, out, orders, CancelReason.KILL_SWITCH)
    trim_reduce_only_account(state, out, account_id)
