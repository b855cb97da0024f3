"""Market indices: a weighted sum of prices, over a divisor that keeps the value continuous."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction

import msgspec
from msgspec.structs import replace

from exchange.feeds.market.adjustments import Adjustment

Marks = Callable[[int], Decimal]
"""The displayed price of an instrument id."""


class IndexDefinition(msgspec.Struct, frozen=True):
    """The definition of a market index, as stored in a replicated record.

    Attributes:
        seq: corporate actions up to this event are reflected in shares and divisor.
        shares: by instrument id; all 1 in a price-weighted index.
    """

    seq: int
    shares: dict[int, Decimal]
    divisor: Decimal
    by_capitalisation: bool
    drives_breaker: bool

    def __post_init__(self) -> None:
        numbers = [self.divisor, *self.shares.values()]
        if not all(number.is_finite() and number > 0 for number in numbers):
            raise ValueError("divisor and shares must be positive")

    def value(self, marks: Marks) -> Decimal:
        """The value at these prices."""
        total = sum(marks(instrument_id) * count for instrument_id, count in self.shares.items())
        return total / self.divisor

    def rebased(self, marks: Marks, value: Decimal) -> IndexDefinition:
        """A copy whose divisor gives `value` at these prices."""
        undivided = replace(self, divisor=Decimal(1)).value(marks)
        return replace(self, divisor=undivided / value)

    def after(self, action: Adjustment, marks: Marks) -> IndexDefinition:
        """The definition after a corporate action, given the prices before it."""
        adjusted_id = action.instrument_id
        shares = dict(self.shares)
        value_before = self.value(marks)
        if adjusted_id not in shares or action.seq <= self.seq or min(map(marks, shares)) <= 0:
            return self
        if self.by_capitalisation:
            shares[adjusted_id] = times(shares[adjusted_id], action.qty)

        def marks_after(instrument_id: int) -> Decimal:
            price = marks(instrument_id)
            return times(price, action.price) if instrument_id == adjusted_id else price

        return replace(self, seq=action.seq, shares=shares).rebased(marks_after, value_before)


def times(value: Decimal, factor: Fraction) -> Decimal:
    return value * factor.numerator / factor.denominator
