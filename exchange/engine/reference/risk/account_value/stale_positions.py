"""R19.4: how much of a margin account's equity rests on stale prices."""

from __future__ import annotations

from exchange.engine.reference.risk.account_value.collateral import collateral
from exchange.engine.reference.risk.account_value.lagging_positions import lag_of
from exchange.engine.reference.risk.account_value.valuation import Change, held_qty, open_quantities
from exchange.engine.reference.risk.margin_requirements.requirements import Level, outright
from exchange.engine.reference.risk.prices.asset_rates import (
    asset_links,
    in_root,
    root_of,
)
from exchange.engine.reference.risk.prices.marks import quoted_mark
from exchange.engine.reference.state import State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits, AccountType


def stale_value(
    state: State, account_id: int, currency: str, limits: AccountLimits | None = None
) -> int:
    """The value of such holdings in a currency's pool, with `limits` less their initial margin.

    Options count at least at their strike.
    """
    root, total = root_of(state, currency), 0
    for number, qty in state.positions.get(account_id, {}).items():
        listing = state.listings[number]
        is_stale = any(x.guard.valuation.is_stale for x in (listing, *listing.delivered))
        if is_stale and root_of(state, listing.instrument.currency) == root:
            price = max(quoted_mark(listing), listing.instrument.option.strike_price)
            value = abs(qty) * price * listing.scale
            if limits and not listing.underlying:
                value = max(value - outright(limits, listing, Level.INITIAL, value, abs(qty)), 0)
            total += in_root(state, value, listing.instrument.currency)
    for asset, link in asset_links(state).items():
        if link.pair and link.pair.guard.valuation.is_stale and link.root == root:
            total += in_root(state, abs(state.risk.balance(account_id, asset)), asset)
    return total


def stale_margin(state: State, limits: AccountLimits, currency: str) -> int:
    """What such holdings need beyond their initial margin, so that they secure nothing."""
    return stale_value(state, limits.account_id, currency, limits)


def free_margin(state: State, limits: AccountLimits, currency: str) -> int:
    """The spare margin that rests on current prices; it can be negative."""
    spare = collateral(state, limits.account_id, currency).spare(limits)
    return spare - stale_margin(state, limits, currency) - lag_of(state, limits, currency).margin


def is_exit(state: State, account_id: int, change: Change, qty: int) -> bool:
    """Whether a quantity only closes, and its side has at most a stop and a take-profit in all."""
    held = held_qty(state, account_id, state.listings[change.instrument_id])
    buys, sells = open_quantities(state, account_id, change.instrument_id)
    room, total = (-held, buys) if change.side == Side.BUY else (held, sells)
    return qty <= room and total + change.qty <= 2 * room


def needs_stale_collateral(state: State, limits: AccountLimits, change: Change) -> bool:
    """Whether only such holdings would cover a change to the account's orders."""
    account_id, listing = limits.account_id, state.listings[change.instrument_id]
    currency, is_margin = listing.instrument.currency, limits.account_type == AccountType.MARGIN
    if not (doubt := is_margin and stale_margin(state, limits, currency)):
        return False
    if is_exit(state, account_id, change, change.qty):
        return False
    return 0 <= collateral(state, account_id, currency, change).spare(limits) < doubt
