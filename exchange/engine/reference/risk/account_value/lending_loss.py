"""An account's loss if its orders fill and a price returns to the lending price (R19.8)."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.account_value.valuation import ExposureChange, leg_of
from exchange.engine.reference.risk.margin_requirements.position_margin import (
    MarginLeg,
    MarginLevel,
    bp_rounded_up,
    margin_of,
)
from exchange.engine.reference.risk.prices.asset_rates import value_in_root
from exchange.engine.reference.risk.prices.lending_price import RateRange
from exchange.engine.reference.risk.prices.marks import protection_range
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import BASIS_POINTS, AccountLimits


class LendingPriceLoss(NamedTuple):
    """An account's loss in one instrument if its price returns to the lending price.

    Attributes:
        margin, exposure: the initial margin and the exposure that already count against the loss.
    """

    amount: int = 0
    margin: int = 0
    exposure: int = 0


def lending_price_loss(
    state: State, limits: AccountLimits, listing: Listing, price: int, change: ExposureChange
) -> LendingPriceLoss:
    """The loss at `price` in an instrument other than a spot pair, in the root currency."""
    currency = listing.instrument.currency
    leg = leg_of(state, limits.account_id, listing, change)
    position_loss = leg.position * (leg.mark - price) * listing.scale
    loss = max(position_loss + _order_loss(leg, price), 0)
    return LendingPriceLoss(
        amount=RateRange(state, currency).highest(value_in_root(state, loss, currency)),
        margin=value_in_root(state, margin_of(limits, leg, MarginLevel.INITIAL), currency),
        exposure=value_in_root(state, leg.worst_case(), currency),
    )


def _order_loss(leg: MarginLeg, price: int) -> int:
    """The loss of the open orders at `price`.

    They count as filled a protection width from the mark, since they can be repriced to there
    without a check.
    """
    worst_fills = protection_range(leg.listing, leg.mark)
    if price < leg.mark and leg.high > 0:
        loss_bp = BASIS_POINTS - price * BASIS_POINTS // worst_fills.high
        return bp_rounded_up(leg.buy_value, loss_bp)
    if price > leg.mark and leg.low < 0:
        return leg.sell_qty * (price - worst_fills.low) * leg.listing.scale
    return 0
