"""Position and credit limits that a main account shares with its sub-accounts (R8.14).

Together they form a *family*. Nothing is netted between its accounts, since each can close its side
without the others. The position limit on each side in hedge mode (R18.13) is checked here too.
"""

from __future__ import annotations

from exchange.engine.reference.risk.account_limits.limits_in_force import position_limit
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.lagging_positions import price_lag_charge
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    ExposureChange,
    open_quantities,
    position_for_side,
    value_account,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountFlag
from exchange.model.notation.decimals import decimal_text
from exchange.model.store.shards import shard_share
from exchange.model.units import TEXT_MAX


def worst_case_position(state: State, account_id: int, listing: Listing, side: int) -> int:
    """The position in a side's direction if all open orders of that side execute."""
    buy_qty, sell_qty = open_quantities(state, account_id, listing.instrument.instrument_id)
    position = position_for_side(state, account_id, listing, side)
    return position + buy_qty if side == Side.BUY else sell_qty - position


def exceeds_main_order_qty(state: State, account_id: int, listing: Listing, qty: int) -> bool:
    """Whether an order exceeds the main account's maximum quantity, if that has another unit.

    A maximum in the same unit is already part of the sub-account's limits in force.
    """
    main_limits = state.risk.stated(state.main_account(account_id).account_id)
    differing_flags = main_limits.flags ^ state.risk.account_limits[account_id].flags
    is_too_large = main_limits.is_order_too_large(qty, listing.instrument.qty_decimals)
    return is_too_large and bool(differing_flags & AccountFlag.DISPLAY_ORDER_QTY)


def family_position_breach(state: State, account_id: int, listing: Listing, more: int) -> str:
    """The rejection detail if buying a signed quantity could break the family limit, or ""."""
    main = state.main_account(account_id)
    relatives = state.relatives(account_id)
    limits = state.risk.stated(main.account_id)
    side = Side.BUY if more > 0 else Side.SELL
    if not (more and relatives and limits.max_position):
        return ""
    own_qty = worst_case_position(state, account_id, listing, side) + abs(more)
    total = own_qty + sum(
        max(worst_case_position(state, other, listing, side), 0) for other in relatives
    )
    limit = position_limit(state, limits, listing)
    decimals = listing.instrument.qty_decimals
    if own_qty <= 0 or total <= limit:
        return ""
    return (
        f"{main.name} and its sub-accounts may hold {decimal_text(limit, decimals)} "
        f"{listing.instrument.symbol}, positions and orders come to {decimal_text(total, decimals)}"
    )[:TEXT_MAX]


def hedge_side_breach(state: State, account_id: int, listing: Listing, more: int) -> str:
    """The rejection detail if buying `more` takes a side in hedge mode past the limit, or ""."""
    limits = state.risk.account_limits[account_id]
    instrument = listing.instrument
    if not (more and limits.max_position and state.is_hedged(account_id, instrument.instrument_id)):
        return ""
    side = Side.BUY if more > 0 else Side.SELL
    total = worst_case_position(state, account_id, listing, side) + abs(more)
    limit = position_limit(state, limits, listing)
    decimals = instrument.qty_decimals
    if total <= limit:
        return ""
    return (
        f"the {'long' if more > 0 else 'short'} may be {decimal_text(limit, decimals)} "
        f"{instrument.symbol}, position and orders come to {decimal_text(total, decimals)}"
    )[:TEXT_MAX]


def family_credit(state: State, account_id: int, listing: Listing) -> tuple[int, int]:
    """The credit that a family's other accounts use, and its limit here; zeros without a limit."""
    limit = state.risk.stated(state.main_account(account_id).account_id).credit_limit
    relatives = state.relatives(account_id) if limit else []
    used = 0
    for relative_id in relatives:
        exposure, loss = _exposure_and_loss(state, relative_id, listing)
        used += exposure + loss
    return used, shard_share(limit, state.risk.shard_count)


def is_over_family_credit(
    state: State, account_id: int, listing: Listing, change: ExposureChange
) -> bool:
    """Whether a change adds risk for which the family's other accounts leave no credit."""
    if listing.perpetual:
        return False
    used_by_relatives, limit = family_credit(state, account_id, listing)
    if not used_by_relatives:
        return False
    exposure, loss = _exposure_and_loss(state, account_id, listing, change)
    closable_qty = max(-worst_case_position(state, account_id, listing, change.side), 0)
    opens = change.qty > closable_qty
    exposure_before, _ = _exposure_and_loss(state, account_id, listing)
    adds_risk = exposure > exposure_before or (opens and exposure > 0)
    return adds_risk and used_by_relatives + exposure + loss > limit


def _exposure_and_loss(
    state: State, account_id: int, listing: Listing, change: ExposureChange = NO_CHANGE
) -> tuple[int, int]:
    """The two parts of the credit that an account uses, for an order in an instrument (R8.11)."""
    is_pair = listing.instrument.base_asset
    currency = listing.instrument.currency
    limits = state.risk.account_limits.get(account_id)
    lag_credit = price_lag_charge(state, limits, currency, change).credit if limits else 0
    if is_pair or account_id in state.risk.margin_accounts:
        pool = value_collateral(state, account_id, currency, change)
        return pool.worst, max(-pool.equity, 0) + lag_credit
    valuation = value_account(state, account_id, currency, change)
    return valuation.worst, max(-valuation.equity, 0) + lag_credit
