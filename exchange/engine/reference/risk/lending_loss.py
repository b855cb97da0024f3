"""R19.8: what an account loses if its orders fill and the price returns to the lending price."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.asset_rates import in_root
from exchange.engine.reference.risk.collateral import collateral
from exchange.engine.reference.risk.marks import width_around
from exchange.engine.reference.risk.requirements import (
    Leg,
    Level,
    has_own_margin,
    own_margin,
    share,
)
from exchange.engine.reference.risk.valuation import Change, held_qty, leg_of, priced_at
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import BASIS_POINTS, AccountLimits


class LendingLoss(NamedTuple):
    """That loss in one instrument, with the initial margin and the exposure counted there."""

    amount: int
    margin: int
    exposure: int


def lending_loss(
    state: State, limits: AccountLimits, listing: Listing, price: int, change: Change
) -> LendingLoss:
    """The loss at a lending price, with a change to the open orders, in the root currency."""
    account_id, currency = limits.account_id, listing.instrument.currency
    leg = leg_of(state, account_id, listing, change)
    held = held_qty(state, account_id, listing)
    amount = in_root(state, _order_loss(leg, held, price), currency)
    if listing.instrument.base_asset:  # a pair can price other assets too
        amount += collateral(state, account_id, currency).equity
        with priced_at(listing, price):
            amount -= collateral(state, account_id, currency).equity
        borrowed = max(leg.sell_qty - held, 0)  # only debts are exposure
        exposure = leg.at_mark(borrowed)
    else:
        amount += in_root(state, held * (leg.mark - price) * listing.scale, currency)
        exposure = leg.worst_case()
    if has_own_margin(listing):
        margin = own_margin(limits, leg, Level.INITIAL)
    else:
        margin = share(exposure, limits.margins_bp()[Level.INITIAL])
    return LendingLoss(
        max(amount, 0), in_root(state, margin, currency), in_root(state, exposure, currency)
    )


def _order_loss(leg: Leg, held: int, price: int) -> int:
    """Orders count a width from the mark, since they can be repriced to there without a check."""
    worst = width_around(leg.listing, leg.mark)
    if price < leg.mark and leg.buy_qty > -held:
        lost_bp = BASIS_POINTS - price * BASIS_POINTS // worst.high
        return share(leg.buy_value, lost_bp)
    if price > leg.mark and leg.sell_qty > held:
        return leg.sell_qty * (price - worst.low) * leg.listing.scale
    return 0
