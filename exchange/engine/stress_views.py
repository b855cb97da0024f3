"""Margin pools and margin accounts at supposed prices, shared by both engines."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from exchange.model.money.margin import SuppliedMark

DISTANCE_SCALE = 10**6
DISTANCE_MAX = 10**12
MOVES_BP = range(-10_000, 100_001)


class StressQuery(msgspec.Struct, frozen=True, gc=False):
    """A stress test request: hypothetical prices, and the accounts to value at them.

    Attributes:
        after: an account id; the page begins behind it.
        budget: the page ends once it has looked at this many accounts and positions.
        within: pools at a greater `distance` are left out.
        move_bp: moves the instruments whose row in `marks` has no price; without rows, all.
        marks: as if they were supplied, each instrument once.
    """

    after: int = 0
    budget: int = 1000
    within: int = DISTANCE_MAX
    move_bp: int = 0
    marks: tuple[SuppliedMark, ...] = ()


class PoolRiskView(msgspec.Struct, frozen=True, gc=False):
    """The stress test result of a perpetuals margin pool, or of a margin account's currency.

    Attributes:
        distance: equity less maintenance margin, in millionths of `gross`, rounded down.
        mode: the pool's `MarginMode`; 0 for a margin account.
        instrument_id: the pool's position with the worst P&L, whose market a deficit falls on.
    """

    distance: int
    account_id: int
    mode: int
    instrument_id: int
    equity: int
    maintenance: int
    gross: int
    currency: str


class StressPage(NamedTuple):
    """A page of stress test results. `after` is that of the next query; 0 = the last page."""

    pools: list[PoolRiskView]
    after: int


class FundCoverView(msgspec.Struct, frozen=True, gc=False):
    """What a perpetual's insurance fund can pay in all, and within that market's budget."""

    instrument_id: int
    means: int
    cover: int
    currency: str
