"""The part of a margin account's equity that rests on stale prices (R19.4)."""

from __future__ import annotations

from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.lagging_positions import price_lag_charge
from exchange.engine.reference.risk.account_value.valuation import (
    ExposureChange,
    held_qty,
    open_quantities,
)
from exchange.engine.reference.risk.margin_requirements.position_margin import (
    MarginLevel,
    outright_margin,
)
from exchange.engine.reference.risk.prices.asset_rates import (
    asset_links,
    root_currency,
    value_in_root,
)
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits, AccountType


def stale_value(
    state: State, account_id: int, currency: str, limits: AccountLimits | None = None
) -> int:
    """The value of an account's holdings with stale prices in a currency's pool.

    Options count at least at their strike. If `limits` is passed, other positions count less their
    initial margin.
    """
    root = root_currency(state, currency)
    total = 0
    for instrument_id, qty in state.positions.get(account_id, {}).items():
        listing = state.listings[instrument_id]
        price_sources = (listing, *listing.delivered)
        is_stale = any(source.guard.valuation.is_stale for source in price_sources)
        if is_stale and root_currency(state, listing.instrument.currency) == root:
            price = max(valuation_price(listing), listing.instrument.option.strike_price)
            value = abs(qty) * price * listing.scale
            if limits and not listing.underlying:
                initial_margin = outright_margin(
                    limits, listing, MarginLevel.INITIAL, value, abs(qty)
                )
                value = max(value - initial_margin, 0)
            total += value_in_root(state, value, listing.instrument.currency)
    for asset, link in asset_links(state).items():
        if link.pair and link.pair.guard.valuation.is_stale and link.root == root:
            total += value_in_root(state, abs(state.risk.balance(account_id, asset)), asset)
    return total


def stale_margin(state: State, limits: AccountLimits, currency: str) -> int:
    """The extra initial margin on holdings with stale prices, so that they secure nothing."""
    return stale_value(state, limits.account_id, currency, limits)


def free_margin(state: State, limits: AccountLimits, currency: str) -> int:
    """The spare margin less the charges for stale and lagging prices. It can be negative."""
    spare = value_collateral(state, limits.account_id, currency).spare(limits)
    return (
        spare
        - stale_margin(state, limits, currency)
        - price_lag_charge(state, limits, currency).margin
    )


def is_exit_order(state: State, account_id: int, change: ExposureChange, qty: int) -> bool:
    """Whether an order of `qty` only closes, and its side totals at most twice the position.

    Twice the position leaves room for both a stop and a take-profit order.
    """
    position = held_qty(state, account_id, state.listings[change.instrument_id])
    buy_qty, sell_qty = open_quantities(state, account_id, change.instrument_id)
    is_buy = change.side == Side.BUY
    closable_qty = -position if is_buy else position
    open_qty = buy_qty if is_buy else sell_qty
    return qty <= closable_qty and open_qty + change.qty <= 2 * closable_qty


def needs_stale_collateral(state: State, limits: AccountLimits, change: ExposureChange) -> bool:
    """Whether a margin account covers a change to its orders only with holdings at stale prices."""
    if limits.account_type != AccountType.MARGIN:
        return False
    account_id = limits.account_id
    currency = state.listings[change.instrument_id].instrument.currency
    stale_charge = stale_margin(state, limits, currency)
    if not stale_charge or is_exit_order(state, account_id, change, change.qty):
        return False
    return 0 <= value_collateral(state, account_id, currency, change).spare(limits) < stale_charge
