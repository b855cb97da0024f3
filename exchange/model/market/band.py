"""A price band around a reference price, ends included (R7.1, R7.2)."""

from __future__ import annotations

from typing import NamedTuple

from exchange.model.money.risk import BASIS_POINTS
from exchange.model.units import PRICE_MAX


class Band(NamedTuple):
    """A price band: the lowest and highest price allowed, in 1e-9 quote units."""

    low: int
    high: int

    def holds(self, price: int) -> bool:
        """Whether a price is allowed."""
        return self.low <= price <= self.high

    def nearest(self, price: int, tick_size: int) -> int:
        """The price itself if it is allowed, else the last tick inside; there may be none."""
        if self.holds(price):
            return price
        low, high = -(-self.low // tick_size) * tick_size, self.high // tick_size * tick_size
        return high if price > self.high else low


NO_BAND = Band(1, PRICE_MAX)
"""Every price is allowed."""


def band_around(reference_price: int, width_bp: int) -> Band:
    """The prices no further from the reference than so many basis points; NO_BAND if one is 0."""
    if not reference_price or not width_bp:
        return NO_BAND
    width = reference_price * width_bp
    low = -((width - reference_price * BASIS_POINTS) // BASIS_POINTS)
    return Band(max(low, 1), min(reference_price + width // BASIS_POINTS, PRICE_MAX))
