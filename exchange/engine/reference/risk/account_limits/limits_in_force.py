"""R8.14, R8.15: derive an account's limits from its own, its main account's and the shard count."""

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
    """Keep the limits of an account, or none where they bound nothing."""
    risk, account_id = state.risk, limits.account_id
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
    """Update what is in force for an account and its sub-accounts."""
    for covered in state.covered_by(account_id):
        _derive(state, covered)


def derive_all_limits(state: State) -> None:
    """The shards, the edition or the rules version may have changed."""
    state.risk.shares = 1
    if has_edition(state, DIVIDING_EDITIONS):
        state.risk.shares = len(list(state.records.irange((MAP,), (MAP + "\0",)))) or 1
    for account_id in state.accounts:
        _derive(state, account_id)


def position_limit(state: State, limits: AccountLimits, listing: Listing) -> int:
    """An account's `max_position` in base units of an instrument, adjusted for its splits."""
    instrument = listing.instrument
    adjusted = state.risk.position_limits.get(limits.account_id, {}).get(instrument.instrument_id)
    return limits.position_limit(instrument.qty_decimals) if adjusted is None else adjusted


def _derive(state: State, account_id: int) -> None:
    risk, account = state.risk, state.accounts[account_id]
    limits = risk.stated(account_id)
    if account.parent_id:
        limits = within_main(limits, risk.stated(account.parent_id))
    if account.reduce_only or state.main_account(account_id).reduce_only:
        risk.reducing.add(account_id)
    else:
        risk.reducing.discard(account_id)
    if account.parent_id or account.reduce_only or not limits.is_empty():
        credit = shard_share(limits.credit_limit, risk.shares)
        risk.account_limits[account_id] = replace(limits, credit_limit=credit)
    else:
        risk.account_limits.pop(account_id, None)
