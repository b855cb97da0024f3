"""The payoff at expiry of hedged positions, which limits what a liquidation may close (R16.9)."""

from __future__ import annotations

from exchange.engine.reference.risk.margin_requirements.offsets import underlying_weight
from exchange.engine.reference.risk.prices.marks import (
    extras_price,
    intrinsic_value,
    strike_in_underlying,
    to_option_units,
    valuation_price,
)
from exchange.engine.reference.state import Listing
from exchange.model.units import PRICE_MAX

FAR = 3
"""The highest price of a payoff, as a multiple of the highest strike or the mark."""


class ExpiryPayoff:
    """The P&L at expiry of positions in one underlying and its options, from today's marks.

    A liquidation uses it to close a position only as far as the worst loss below the mark, the
    worst loss above it, and the slope beyond a far price get no worse. The P&L is linear between
    zero, the mark, the strikes and that far price, so only those points are stored. The further
    shares that an option delivers stay at their marks.
    """

    def __init__(self, underlying: Listing, positions: list[tuple[Listing, int]]) -> None:
        self._underlying = underlying
        self._price_offset = underlying.instrument.price_offset
        self._marks: dict[int, int] = {}
        self._extras_prices: dict[int, int] = {}
        spot = max(valuation_price(underlying) - self._price_offset, 0)
        prices = {0, spot}
        for listing, _ in positions:
            instrument_id = listing.instrument.instrument_id
            self._marks[instrument_id] = valuation_price(listing)
            self._extras_prices[instrument_id] = extras_price(listing)
            if listing.underlying:
                strike = strike_in_underlying(
                    listing, underlying, self._extras_prices[instrument_id]
                )
                prices.add(min(strike, PRICE_MAX))
        self._prices = sorted(prices)
        self._prices.append(min(self._prices[-1] * FAR + 1, PRICE_MAX))
        spot_index = self._prices.index(spot)
        self._points_below = range(spot_index + 1)
        self._points_above = range(spot_index, len(self._prices))
        self._pnl = [0] * len(self._prices)  # at each of the prices
        self._slope = 0  # beyond the last of them
        for listing, qty in positions:
            self.add(listing, qty)

    def add(self, listing: Listing, qty: int) -> None:
        """Change one of the positions by a signed quantity."""
        for point, gain in enumerate(self._unit_gains(listing)):
            self._pnl[point] += qty * gain
        self._slope += qty * self._unit_slope(listing)

    def closable(self, listing: Listing, position: int) -> int:
        """How much of a signed position can be closed alone. The result is not negative."""
        qty = abs(position)
        sign = 1 if position > 0 else -1
        gains = self._unit_gains(listing)
        for points in (self._points_below, self._points_above):
            worst_pnl = min(0, *(self._pnl[point] for point in points))
            for point in points:
                if sign * gains[point] > 0:  # closing the position gives up a gain here
                    qty = min(qty, (self._pnl[point] - worst_pnl) // abs(gains[point]))
        if sign * self._unit_slope(listing) > 0:
            qty = min(qty, max(self._slope, 0) // self._unit_slope(listing))
        return qty

    def _unit_gains(self, listing: Listing) -> list[int]:
        """The P&L of one long base unit at each of the prices."""
        instrument_id = listing.instrument.instrument_id
        gains = []
        for price in self._prices:
            if listing.underlying:
                spot = to_option_units(listing, self._underlying, price)
                spot += self._extras_prices[instrument_id]
                value = intrinsic_value(listing, min(spot, PRICE_MAX))
            else:
                value = price + self._price_offset
            gains.append((value - self._marks[instrument_id]) * listing.scale)
        return gains

    @staticmethod
    def _unit_slope(listing: Listing) -> int:
        is_put = listing.underlying and not listing.is_call
        return 0 if is_put else underlying_weight(listing)
