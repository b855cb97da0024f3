"""Portfolio margin (R16.4): a risk group's greatest loss over a grid of price scenarios."""

from __future__ import annotations

from exchange.engine.reference.risk.margin_requirements.position_margin import (
    MarginLeg,
    MarginLevel,
    bp_rounded_up,
    buy_slippage,
    sell_slippage,
)
from exchange.engine.reference.risk.prices.marks import (
    closing_range,
    extras_price,
    intrinsic_value,
    spot_of,
)
from exchange.model.money.margin import SCENARIO_FIFTHS, ScenarioPrice
from exchange.model.money.risk import BASIS_POINTS

INITIAL_BP = 11_000
"""Initial margin is 110 % of the maintenance margin."""
CONTRACT_MINIMUM = (3, 8)
"""An option's minimum margin as a fraction: 0.375 of the currency per unit of the underlying."""


def portfolio_margin(legs: list[MarginLeg], scan_bp: int, level: MarginLevel) -> int | None:
    """A risk group's portfolio margin; None without `scan_bp` or if a leg lacks scenario prices."""
    legs = [leg for leg in legs if leg.range_at(level) != (0, 0)]
    if not scan_bp or not all(_has_scenario_prices(leg, level) for leg in legs):
        return None
    losses = [0] * len(SCENARIO_FIFTHS)
    minimum = extras_margin = 0
    for leg in legs:
        low, high = leg.range_at(level)
        for scenario, fifths in enumerate(SCENARIO_FIFTHS):
            unit_gain = _scenario_gain(leg, scenario, scan_bp * fifths) * leg.listing.scale
            losses[scenario] -= min(low * unit_gain, high * unit_gain)
        if leg.listing.underlying:
            numerator, denominator = CONTRACT_MINIMUM
            short_minimum = 10**leg.listing.instrument.price_decimals * numerator // denominator
            long_minimum = min(short_minimum, leg.mark)
            minimum += max(-low * short_minimum, high * long_minimum) * leg.listing.scale
            # The grid moves its further shares with the underlying, but they can go the other way.
            extras_value = max(-low, high) * extras_price(leg.listing) * leg.listing.scale
            extras_margin += bp_rounded_up(extras_value, 2 * scan_bp)
    margin = max(*losses, minimum) + extras_margin
    if level == MarginLevel.MAINTENANCE:
        return margin
    return bp_rounded_up(margin, INITIAL_BP) + sum(map(_slippage, legs))


def _scenarios(
    leg: MarginLeg, level: MarginLevel = MarginLevel.MAINTENANCE
) -> tuple[ScenarioPrice, ...]:
    """An option's scenario prices.

    Lapsed ones count for maintenance margin only: they admit no new risk, but their lapse must not
    cause a margin call.
    """
    lapsed = leg.listing.guard.scenarios if level == MarginLevel.MAINTENANCE else ()
    return leg.listing.supplied.mark.scenarios or lapsed


def _has_scenario_prices(leg: MarginLeg, level: MarginLevel) -> bool:
    listing = leg.listing
    if not leg.mark or not listing.is_active:
        return False
    return not listing.underlying or bool(_scenarios(leg, level) and spot_of(listing))


def _scenario_gain(leg: MarginLeg, scenario: int, move_fifths_bp: int) -> int:
    """The change of a leg's price in one scenario. The move is in fifths of a basis point."""
    listing = leg.listing
    if not listing.underlying:
        price = abs(leg.mark - listing.instrument.price_offset)
        return price * move_fifths_bp // (5 * BASIS_POINTS)
    spot = spot_of(listing) or 0
    moved_spot = spot + spot * move_fifths_bp // (5 * BASIS_POINTS)
    return max(_scenarios(leg)[scenario].price, intrinsic_value(listing, moved_spot)) - leg.mark


def _slippage(leg: MarginLeg) -> int:
    """What a leg's open orders would lose against the mark.

    Long options are collateral under portfolio margin, so selling one too cheaply needs margin too.
    """
    slippage = buy_slippage(leg) + sell_slippage(leg)
    if leg.listing.underlying and leg.low >= 0:
        lowest_price = leg.mark - closing_range(leg.listing, leg.mark)
        slippage += max(leg.sell_qty * lowest_price * leg.listing.scale - leg.sell_value, 0)
    return slippage
