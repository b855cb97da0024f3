"""R16.4: the margin of a risk group as its greatest loss over a grid of price moves."""

from __future__ import annotations

from exchange.engine.reference.risk.margin_requirements.requirements import (
    Leg,
    Level,
    buy_slippage,
    sell_slippage,
    share,
)
from exchange.engine.reference.risk.prices.marks import (
    closing_range,
    extras_price,
    intrinsic,
    spot_of,
)
from exchange.model.money.margin import SCENARIO_FIFTHS, ScenarioPrice
from exchange.model.money.risk import BASIS_POINTS

INITIAL_BP = 11_000
"""Initial margin, of the greatest loss."""
CONTRACT_MINIMUM = (3, 8)
"""The least for an option: 0.375 of the currency for each unit of the underlying."""


def portfolio_margin(legs: list[Leg], scan_bp: int, level: Level) -> int | None:
    """The requirement; None unless the group has a grid and every leg its prices."""
    legs = [leg for leg in legs if leg.range_at(level) != (0, 0)]
    if not scan_bp or not all(_is_priced(leg, level) for leg in legs):
        return None
    losses, minimum, apart = [0] * len(SCENARIO_FIFTHS), 0, 0
    for leg in legs:
        low, high = leg.range_at(level)
        for at, fifths in enumerate(SCENARIO_FIFTHS):
            gain = _gain(leg, at, scan_bp * fifths) * leg.listing.scale
            losses[at] -= min(low * gain, high * gain)
        if leg.listing.underlying:
            least = 10**leg.listing.instrument.price_decimals * CONTRACT_MINIMUM[0]
            least //= CONTRACT_MINIMUM[1]
            minimum += max(-low * least, high * min(least, leg.mark)) * leg.listing.scale
            # The grid moves its further shares with the underlying, but they can go the other way.
            extras = max(-low, high) * extras_price(leg.listing) * leg.listing.scale
            apart += share(extras, 2 * scan_bp)
    margin = max(*losses, minimum) + apart
    if level == Level.MAINTENANCE:
        return margin
    return share(margin, INITIAL_BP) + sum(map(_slippage, legs))


def _scenarios(leg: Leg, level: Level = Level.MAINTENANCE) -> tuple[ScenarioPrice, ...]:
    """Lapsed prices admit no new risk, but their lapse must not cause a margin call."""
    lapsed = leg.listing.guard.scenarios if level == Level.MAINTENANCE else ()
    return leg.listing.supplied.mark.scenarios or lapsed


def _is_priced(leg: Leg, level: Level) -> bool:
    listing = leg.listing
    if not leg.mark or not listing.is_active:
        return False
    return not listing.underlying or bool(_scenarios(leg, level) and spot_of(listing))


def _gain(leg: Leg, at: int, fifths_bp: int) -> int:
    listing = leg.listing
    if not listing.underlying:
        return abs(leg.mark - listing.instrument.price_offset) * fifths_bp // (5 * BASIS_POINTS)
    spot = spot_of(listing) or 0
    floor = intrinsic(listing, spot + spot * fifths_bp // (5 * BASIS_POINTS))
    return max(_scenarios(leg)[at].price, floor) - leg.mark


def _slippage(leg: Leg) -> int:
    """Long options are collateral here, so giving one away needs margin too."""
    slippage = buy_slippage(leg) + sell_slippage(leg)
    if leg.listing.underlying and leg.low >= 0:
        least = leg.mark - closing_range(leg.listing, leg.mark)
        slippage += max(leg.sell_qty * least * leg.listing.scale - leg.sell_value, 0)
    return slippage
