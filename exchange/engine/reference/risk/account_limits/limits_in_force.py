"""An account's effective limits: its own, inherited (R8.14), and divided among shards (R8.15)."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.risk.edition import has_edition
from exchange.engine.reference.state import Listing, State
from exchange.model.money.inherited_limits import within_main
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.store.namespaces import MAP
from exchange.model.store.shards import shard_share
from exchange.model.venue.editions import DIVIDING_EDITIONS


def put_account_limits(state: State, limits: AccountLimits) -> None:
    """Store an account's stated limits, or remove empty ones, and derive the limits in force."""
    risk = state.risk
    account_id = limits.account_id
    if limits.is_empty():
        risk.stated_limits.pop(account_id, None)
    else:
        risk.stated_limits[account_id] = limits
    if limits.account_type == AccountType.MARGIN:
        risk.margin_accounts.add(account_id)
    else:
        risk.margin_accounts.discard(account_id)
    derive_limits(state, account_id)


def derive_limits(state: State, account_id: int) -> None:
    """Update the limits in force of an account and its sub-accounts."""
    for covered_id in state.covered_by(account_id):
        _derive_account(state, covered_id)


def derive_all_limits(state: State) -> None:
    """Update all limits in force after the shards, the edition or the rules version changed."""
    state.risk.shard_count = 1
    if has_edition(state, DIVIDING_EDITIONS):
        shard_keys = list(state.records.irange((MAP,), (MAP + "\0",)))
        state.risk.shard_count = len(shard_keys) or 1
    for account_id in state.accounts:
        _derive_account(state, account_id)


def position_limit(state: State, limits: AccountLimits, listing: Listing) -> int:
    """An account's `max_position` in base units of an instrument, adjusted for its splits."""
    instrument = listing.instrument
    adjusted = state.risk.position_limits.get(limits.account_id, {}).get(instrument.instrument_id)
    return limits.position_limit(instrument.qty_decimals) if adjusted is None else adjusted


def _derive_account(state: State, account_id: int) -> None:
    risk = state.risk
    account = state.accounts[account_id]
    limits = risk.stated(account_id)
    if account.parent_id:
        limits = within_main(limits, risk.stated(account.parent_id))
    if account.reduce_only or state.main_account(account_id).reduce_only:
        risk.reduce_only_accounts.add(account_id)
    else:
        risk.reduce_only_accounts.discard(account_id)
    # The pre-trade checks skip accounts without an entry, so these two kinds always get one.
    if account.parent_id or account.reduce_only or not limits.is_empty():
        credit_limit = shard_share(limits.credit_limit, risk.shard_count)
        risk.account_limits[account_id] = replace(limits, credit_limit=credit_limit)
    else:
        risk.account_limits.pop(account_id, None)
