"""R8.14: a main account's position and credit limits count its sub-accounts too.

Nothing is netted between the accounts, since each can close its side without the others.
"""

from __future__ import annotations

from exchange.engine.reference.risk.account_limits.limits_in_force import position_limit
from exchange.engine.reference.risk.account_value.collateral import collateral
from exchange.engine.reference.risk.account_value.lagging_positions import lag_of
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    Change,
    appraise,
    open_quantities,
    opened_by,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountFlag
from exchange.model.notation.decimals import decimal_text
from exchange.model.store.shards import shard_share
from exchange.model.units import TEXT_MAX


def worst_qty(state: State, account_id: int, listing: Listing, side: int) -> int:
    """The position in a side's direction if all open orders of that side execute."""
    buys, sells = open_quantities(state, account_id, listing.instrument.instrument_id)
    held = opened_by(state, account_id, listing, side)
    return held + buys if side == Side.BUY else sells - held


def is_above_main_qty(state: State, account_id: int, listing: Listing, qty: int) -> bool:
    """Whether an order exceeds a main account's limit that has another unit than its own."""
    main = state.risk.stated(state.main_account(account_id).account_id)
    differs = main.flags ^ state.risk.account_limits[account_id].flags
    is_large = main.is_order_too_large(qty, listing.instrument.qty_decimals)
    return is_large and bool(differs & AccountFlag.DISPLAY_ORDER_QTY)


def above_family_position(state: State, account_id: int, listing: Listing, more: int) -> str:
    """Why buying a signed quantity could take the family beyond its position limit, or ""."""
    main, others = state.main_account(account_id), state.relatives(account_id)
    limits, side = state.risk.stated(main.account_id), Side.BUY if more > 0 else Side.SELL
    if not (more and others and limits.max_position):
        return ""
    own = worst_qty(state, account_id, listing, side) + abs(more)
    total = own + sum(max(worst_qty(state, other, listing, side), 0) for other in others)
    most, decimals = position_limit(state, limits, listing), listing.instrument.qty_decimals
    if own <= 0 or total <= most:
        return ""
    return (
        f"{main.name} and its sub-accounts may hold {decimal_text(most, decimals)} "
        f"{listing.instrument.symbol}, positions and orders come to {decimal_text(total, decimals)}"
    )[:TEXT_MAX]


def above_side_limit(state: State, account_id: int, listing: Listing, more: int) -> str:
    """R18.13: why buying a signed quantity could take a side of a hedge beyond the limit, or ""."""
    limits, instrument = state.risk.account_limits[account_id], listing.instrument
    if not (more and limits.max_position and state.is_hedged(account_id, instrument.instrument_id)):
        return ""
    total = worst_qty(state, account_id, listing, Side.BUY if more > 0 else Side.SELL) + abs(more)
    most, decimals = position_limit(state, limits, listing), instrument.qty_decimals
    if total <= most:
        return ""
    return (
        f"the {'long' if more > 0 else 'short'} may be {decimal_text(most, decimals)} "
        f"{instrument.symbol}, position and orders come to {decimal_text(total, decimals)}"
    )[:TEXT_MAX]


def family_credit(state: State, account_id: int, listing: Listing) -> tuple[int, int]:
    """The credit that an account's relatives use, and the family's limit; zeros without one."""
    limit = state.risk.stated(state.main_account(account_id).account_id).credit_limit
    others = state.relatives(account_id) if limit else []
    used = sum(sum(_credit(state, other, listing)) for other in others)
    return used, shard_share(limit, state.risk.shares)


def is_over_family_credit(state: State, account_id: int, listing: Listing, change: Change) -> bool:
    """Whether a change adds risk for which the account's relatives leave no credit."""
    used, limit = (0, 0) if listing.perpetual else family_credit(state, account_id, listing)
    if not used:
        return False
    worst, loss = _credit(state, account_id, listing, change)
    opens = change.qty > max(-worst_qty(state, account_id, listing, change.side), 0)
    raises = worst > _credit(state, account_id, listing)[0] or (opens and worst > 0)
    return raises and used + worst + loss > limit


def _credit(
    state: State, account_id: int, listing: Listing, change: Change = NO_CHANGE
) -> tuple[int, int]:
    """An account's worst case and its loss, as R8.11 counts them for an order in an instrument."""
    pair, currency = listing.instrument.base_asset, listing.instrument.currency
    limits = state.risk.account_limits.get(account_id)
    lag = lag_of(state, limits, currency, change).credit if limits else 0
    if pair or account_id in state.risk.margin_accounts:
        pool = collateral(state, account_id, currency, change)
        return pool.worst, max(-pool.equity, 0) + lag
    worth = appraise(state, account_id, currency, change)
    return worth.worst, max(-worth.equity, 0) + lag
