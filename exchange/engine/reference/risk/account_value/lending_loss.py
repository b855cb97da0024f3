"""R19.8: what an account loses if its orders fill and the price returns to the lending price."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.account_value.valuation import Change, leg_of
from exchange.engine.reference.risk.margin_requirements.requirements import (
    Leg,
    Level,
    margin_of,
    share,
)
from exchange.engine.reference.risk.prices.asset_rates import in_root
from exchange.engine.reference.risk.prices.lending_price import RateRange
from exchange.engine.reference.risk.prices.marks import width_around
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import BASIS_POINTS, AccountLimits


class LendingLoss(NamedTuple):
    """The loss in one instrument, and the initial margin and exposure that already cover it."""

    amount: int = 0
    margin: int = 0
    exposure: int = 0


def lending_loss(
    state: State, limits: AccountLimits, listing: Listing, price: int, change: Change
) -> LendingLoss:
    """The loss in anything but a pair, with a change to the open orders, in the root currency."""
    currency, leg = listing.instrument.currency, leg_of(state, limits.account_id, listing, change)
    loss = leg.position * (leg.mark - price) * listing.scale + _order_loss(leg, price)
    return LendingLoss(
        RateRange(state, currency).highest(in_root(state, max(loss, 0), currency)),
        in_root(state, margin_of(limits, leg, Level.INITIAL), currency),
        in_root(state, leg.worst_case(), currency),
    )


def _order_loss(leg: Leg, price: int) -> int:
    """Orders count a width from the mark, since they can be repriced to there without a check."""
    worst = width_around(leg.listing, leg.mark)
    if price < leg.mark and leg.high > 0:
        lost_bp = BASIS_POINTS - price * BASIS_POINTS // worst.high
        return share(leg.buy_value, lost_bp)
    if price > leg.mark and leg.low < 0:
        return leg.sell_qty * (price - worst.low) * leg.listing.scale
    return 0
