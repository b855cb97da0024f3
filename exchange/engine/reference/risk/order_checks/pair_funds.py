"""Pre-trade checks of funds, credit and margin for an order in a spot pair (R13.2, R13.3)."""

from __future__ import annotations

from exchange.engine.reference.risk.account_value.collateral import (
    has_deficit_elsewhere,
    value_collateral,
)
from exchange.engine.reference.risk.account_value.valuation import (
    ExposureChange,
    exposure_with,
    held_qty,
    value_account,
)
from exchange.engine.reference.risk.prices.asset_rates import root_currency
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import BASIS_POINTS, AccountLimits, AccountType
from exchange.model.reject import RejectReason as R


def refuse_pair_funds(state: State, limits: AccountLimits, change: ExposureChange) -> int:
    """Check whether an account can afford a change in a spot pair. Return the reason or 0."""
    account_id = limits.account_id
    listing = state.listings[change.instrument_id]
    quote = listing.instrument.currency
    is_margin = limits.account_type == AccountType.MARGIN
    if limits.account_type == AccountType.CASH and _lacks_funds(state, account_id, listing, change):
        return R.INSUFFICIENT_CASH if change.side == Side.BUY else R.INSUFFICIENT_POSITION
    if not (is_margin or limits.credit_limit or limits.concentration_bp):
        return 0
    # An empty change still names the instrument, so that its exposure can be compared.
    before = value_collateral(state, account_id, quote, change._replace(qty=0, value=0, orders=0))
    after = value_collateral(state, account_id, quote, change)
    received_asset = listing.instrument.base_asset if change.side == Side.BUY else quote
    root = root_currency(state, quote)
    in_received_asset = value_account(state, account_id, received_asset)
    repays = received_asset == root or in_received_asset.equity + in_received_asset.incoming < 0
    if after.worst > before.worst or (after.worst and not repays):
        if is_margin and (
            (account_id, root) in state.risk.calls
            or has_deficit_elsewhere(state, account_id, quote)
        ):
            return R.ACCOUNT_IN_MARGIN_CALL
        if 0 < limits.credit_limit < after.worst + max(-after.equity, 0):
            return R.CREDIT_LIMIT_EXCEEDED
        if is_margin and after.spare(limits) < 0:
            return R.INSUFFICIENT_MARGIN
    if limits.concentration_bp:
        exposure = after.instrument_exposure
        is_concentrated = exposure * BASIS_POINTS > after.equity * limits.concentration_bp
        if is_concentrated and exposure > before.instrument_exposure:
            return R.CONCENTRATION_EXCEEDED
    return 0


def _lacks_funds(state: State, account_id: int, listing: Listing, change: ExposureChange) -> bool:
    """Whether a cash account lacks the asset that a change would spend, or must repay a debt."""
    pair = listing.instrument
    is_buy = change.side == Side.BUY
    added_spending = change.value if is_buy else change.qty
    if added_spending <= 0:
        return False
    spent_asset = pair.currency if is_buy else pair.base_asset
    after = value_account(state, account_id, spent_asset, change)
    if after.reserved + after.owed > after.cash:
        return True
    # An account that a bust left owing the base asset may buy it back, rounded up to a lot.
    buy_qty, _, _, _ = exposure_with(state, account_id, pair.instrument_id, change)
    buys_back = buy_qty - pair.lot_size < -held_qty(state, account_id, listing)
    return is_buy and not buys_back and has_deficit_elsewhere(state, account_id, pair.currency)
