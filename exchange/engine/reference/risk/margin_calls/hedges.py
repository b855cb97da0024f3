"""R16.9: how much of a position can be closed without raising the worst-case loss."""

from __future__ import annotations

from exchange.engine.reference.risk.margin_requirements.offsets import weight_of
from exchange.engine.reference.risk.prices.marks import (
    extras_price,
    intrinsic,
    quoted_mark,
    spot_at,
    strike_of,
)
from exchange.engine.reference.state import Listing
from exchange.model.units import PRICE_MAX

FAR = 3
"""The highest price looked at, as a multiple of the highest strike or mark."""


class Payoff:
    """The P&L at expiry of positions in one underlying and its options, from today's marks.

    It is linear between zero, the mark, the strikes and a far price. The worst loss below the mark,
    the worst above it, and the slope beyond the far price are each kept from getting worse.
    The further shares that an option delivers stay at their marks.
    """

    def __init__(self, underlying: Listing, positions: list[tuple[Listing, int]]) -> None:
        self._underlying, self._offset = underlying, underlying.instrument.price_offset
        self._marks = {x.instrument.instrument_id: quoted_mark(x) for x, _ in positions}
        spot = max(quoted_mark(underlying) - self._offset, 0)
        self._extras = {x.instrument.instrument_id: extras_price(x) for x, _ in positions}
        options = (x for x, _ in positions if x.underlying)
        strikes = (min(strike_of(x, underlying, extras_price(x)), PRICE_MAX) for x in options)
        self._prices = sorted({0, spot, *strikes})
        self._prices.append(min(self._prices[-1] * FAR + 1, PRICE_MAX))
        at = self._prices.index(spot)
        self._ranges = (range(at + 1), range(at, len(self._prices)))
        self._totals, self._slope = [0] * len(self._prices), 0
        for listing, qty in positions:
            self.add(listing, qty)

    def add(self, listing: Listing, qty: int) -> None:
        """Change one of its positions by a signed quantity."""
        for at, gain in enumerate(self._gains(listing)):
            self._totals[at] += qty * gain
        self._slope += qty * self._slope_of(listing)

    def closable(self, listing: Listing, position: int) -> int:
        """How much of a signed position can be closed alone, >= 0."""
        most, sign, gains = abs(position), 1 if position > 0 else -1, self._gains(listing)
        for points in self._ranges:
            worst = min(0, *(self._totals[at] for at in points))
            for at in points:
                if sign * gains[at] > 0:
                    most = min(most, (self._totals[at] - worst) // abs(gains[at]))
        if sign * self._slope_of(listing) > 0:
            most = min(most, max(self._slope, 0) // self._slope_of(listing))
        return most

    def _gains(self, listing: Listing) -> list[int]:
        mark, prices = self._marks[listing.instrument.instrument_id], self._prices
        if listing.underlying:
            extras = self._extras[listing.instrument.instrument_id]
            spots = (min(spot_at(listing, self._underlying, x) + extras, PRICE_MAX) for x in prices)
            values = [intrinsic(listing, spot) for spot in spots]
        else:
            values = [price + self._offset for price in prices]
        return [(value - mark) * listing.scale for value in values]

    @staticmethod
    def _slope_of(listing: Listing) -> int:
        return 0 if listing.underlying and not listing.is_call else weight_of(listing)
