"""Indices: a weighted sum of prices over a divisor that keeps the value continuous."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction

import msgspec
from msgspec.structs import replace

from exchange.feeds.market.adjustments import Adjustment

Marks = Callable[[int], Decimal]
"""The displayed price of an instrument id."""


class Index(msgspec.Struct, frozen=True):
    """A definition, as kept in a replicated record.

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
        if not all(n.is_finite() and n > 0 for n in (self.divisor, *self.shares.values())):
            raise ValueError("divisor and shares must be positive")

    def value(self, marks: Marks) -> Decimal:
        """The value at these prices."""
        return sum(marks(number) * count for number, count in self.shares.items()) / self.divisor

    def rebased(self, marks: Marks, value: Decimal) -> Index:
        """With the divisor that gives `value` at these prices."""
        return replace(self, divisor=replace(self, divisor=Decimal(1)).value(marks) / value)

    def after(self, action: Adjustment, marks: Marks) -> Index:
        """The definition after a corporate action, given the prices before it."""
        changed, shares, value = action.instrument_id, dict(self.shares), self.value(marks)
        if changed not in shares or action.seq <= self.seq or min(map(marks, shares)) <= 0:
            return self
        if self.by_capitalisation:
            shares[changed] = times(shares[changed], action.qty)
        return replace(self, seq=action.seq, shares=shares).rebased(
            lambda n: times(marks(n), action.price) if n == changed else marks(n), value
        )


def times(value: Decimal, factor: Fraction) -> Decimal:
    """A decimal times a ratio."""
    return value * factor.numerator / factor.denominator
