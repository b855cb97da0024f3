"""The valuation price and price protection of instruments other than perpetuals (R19)."""

from __future__ import annotations

from enum import IntEnum

import msgspec

from exchange.model.units import NS_PER_S

PROTECTION_BP = 1_000
"""The default of editions that have price protection, and the guard's width without it."""
PROTECTION_MAX_BP = 9_000
GUARD_STEPS = 10
"""A step of the guard price is this fraction of the protection width."""
GUARD_REVIEW_NS = NS_PER_S
THIN_VOLUME = 100
"""Closing trades are thin if the open interest is more than so many times their volume."""


class PriceSource(IntEnum):
    """Where a valuation price comes from. GUARD: the market is further away than it may move."""

    REFERENCE = 1
    MARKET = 2
    SUPPLIED = 3
    INDEX = 4
    LAPSED = 5
    GUARD = 6


class SetPriceProtection(msgspec.Struct, frozen=True, gc=False):
    """Command: set an instrument's price protection; 0 = none.

    With `is_explicit` 0 the edition decides.
    """

    instrument_id: int
    protection_bp: int
    is_explicit: int
    request_id: str
    operator: str


class ValuationChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument's price protection and guard price as they are now.

    Attributes:
        protection_bp: how far from the valuation price an incoming order can trade; 0 = any.
        is_explicit: 1 = an operator set that, 0 = the edition.
        price: the guard price; 0 = there is none.
        low, high: without a supplied mark, the valuation price is held between them. They equal
            `price` while that is a lapsed mark which the market has not confirmed.
        is_stale: 1 = there is no trustworthy price.
        withheld_price: a future's settlement price that waits for an operator; 0 = none does.
    """

    instrument_id: int
    protection_bp: int = 0
    is_explicit: int = 0
    price: int = 0
    low: int = 0
    high: int = 0
    is_stale: int = 0
    withheld_price: int = 0

    def held(self, price: int) -> int:
        """A price, moved no further from the guard price than it may be."""
        return max(self.low, min(price or self.price, self.high)) if self.price else price
