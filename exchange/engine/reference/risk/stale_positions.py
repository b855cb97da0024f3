"""R19.4: how much of a margin account's equity rests on stale prices."""

from __future__ import annotations

from exchange.engine.reference.risk.asset_rates import asset_links, rate_of, root_of, to_root
from exchange.engine.reference.risk.marks import quoted_mark
from exchange.engine.reference.state import State
from exchange.model.units import CASH_SCALE


def in_root(state: State, amount: int, currency: str) -> int:
    """An amount in the currency in which margin on it is computed."""
    is_pooled = currency in asset_links(state)
    return to_root(amount, rate_of(state, currency) if is_pooled else CASH_SCALE)


def stale_value(state: State, account_id: int, currency: str) -> int:
    """The value of such holdings in a currency's pool. Options count at least at their strike."""
    root, total = root_of(state, currency), 0
    for number, qty in state.positions.get(account_id, {}).items():
        listing = state.listings[number]
        is_stale = any(x and x.guard.valuation.is_stale for x in (listing, listing.underlying))
        if is_stale and root_of(state, listing.instrument.currency) == root:
            price = max(quoted_mark(listing), listing.instrument.option.strike_price)
            total += in_root(state, abs(qty) * price * listing.scale, listing.instrument.currency)
    for asset, link in asset_links(state).items():
        if link.pair and link.pair.guard.valuation.is_stale and link.root == root:
            total += in_root(state, abs(state.risk.balance(account_id, asset)), asset)
    return total
