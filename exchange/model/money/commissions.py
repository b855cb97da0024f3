"""R20.7: the terms by which the engine accrues a broker's commissions."""

from __future__ import annotations

from typing import NamedTuple

from exchange.model.money.clearing_holds import number_in
from exchange.model.units import DAY_NS

ACCRUED = "accrued:commission"
"""The name of the obligation. An amount that is set under it is added, as trades go on adding."""
RATE_SCALE = 10**12


class CommissionTerms(NamedTuple):
    """A broker's commission rate and minimum, by which the engine accrues commissions.

    A record of `clearing.commission` has these numbers, separated by spaces.

    `rate` is in parts of `RATE_SCALE`, and `minimum` has the decimals of a fixed fee.
    `midnight_ns` is when clearing's day ends, as a time of day in UTC.
    """

    broker_account_id: int = 0
    rate: int = 0
    minimum: int = 0
    is_per_order: int = 0
    midnight_ns: int = 0

    @classmethod
    def decode(cls, value: bytes) -> CommissionTerms:
        """What is missing, or is not a number, counts as 0."""
        return cls(*map(number_in, value.split(b" ")[: len(cls._fields)]))

    def day_end_ns(self, now_ns: int) -> int:
        """The next midnight, after which an order pays its minimum again."""
        return min(now_ns + DAY_NS - (now_ns - self.midnight_ns) % DAY_NS, 2**64 - 1)

    def text(self) -> str:
        """The value of the record."""
        return " ".join(map(str, self))
