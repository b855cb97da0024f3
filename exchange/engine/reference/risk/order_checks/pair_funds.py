"""R13.2, R13.3: whether an account can pay for an order in a spot pair."""

from __future__ import annotations

from exchange.engine.reference.risk.account_value.collateral import collateral, owes_elsewhere
from exchange.engine.reference.risk.account_value.valuation import (
    Change,
    appraise,
    exposure_with,
    held_qty,
)
from exchange.engine.reference.risk.prices.asset_rates import root_of
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import BASIS_POINTS, AccountLimits, AccountType
from exchange.model.reject import RejectReason as R


def refuse_pair_funds(state: State, limits: AccountLimits, change: Change) -> int:
    """The reason why the change is refused, or 0."""
    account_id, listing = limits.account_id, state.listings[change.instrument_id]
    quote, is_margin = listing.instrument.currency, limits.account_type == AccountType.MARGIN
    if limits.account_type == AccountType.CASH and _is_short(state, account_id, listing, change):
        return R.INSUFFICIENT_CASH if change.side == Side.BUY else R.INSUFFICIENT_POSITION
    if not (is_margin or limits.credit_limit or limits.concentration_bp):
        return 0
    now = collateral(state, account_id, quote, change._replace(qty=0, value=0, orders=0))
    then = collateral(state, account_id, quote, change)
    received = listing.instrument.base_asset if change.side == Side.BUY else quote
    root, wanted = root_of(state, quote), appraise(state, account_id, received)
    repays = received == root or wanted.equity + wanted.incoming < 0
    if then.worst > now.worst or (then.worst and not repays):
        if is_margin and (
            (account_id, root) in state.risk.calls or owes_elsewhere(state, account_id, quote)
        ):
            return R.ACCOUNT_IN_MARGIN_CALL
        if 0 < limits.credit_limit < then.worst + max(-then.equity, 0):
            return R.CREDIT_LIMIT_EXCEEDED
        if is_margin and then.spare(limits) < 0:
            return R.INSUFFICIENT_MARGIN
    is_concentrated = then.worst_of_one * BASIS_POINTS > then.equity * limits.concentration_bp
    if limits.concentration_bp and is_concentrated and then.worst_of_one > now.worst_of_one:
        return R.CONCENTRATION_EXCEEDED
    return 0


def _is_short(state: State, account_id: int, listing: Listing, change: Change) -> bool:
    pair, is_buy = listing.instrument, change.side == Side.BUY
    if (change.value if is_buy else change.qty) <= 0:
        return False
    then = appraise(state, account_id, pair.currency if is_buy else pair.base_asset, change)
    if then.reserved + then.owed > then.cash:
        return True
    # An account that a bust left owing the base asset may buy it back, rounded up to a lot.
    bought = exposure_with(state, account_id, pair.instrument_id, change)[0]
    buys_back = bought - pair.lot_size < -held_qty(state, account_id, listing)
    return is_buy and not buys_back and owes_elsewhere(state, account_id, pair.currency)
