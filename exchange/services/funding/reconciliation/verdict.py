"""Decides whether payments in flight explain a difference between a custodian and the books."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

MATCHED, EXPLAINED, UNCLEAR = "matched", "explained", "unclear"
SURPLUS, SHORTFALL, UNAVAILABLE = "surplus", "shortfall", "unavailable"
FLIGHTS_MAX, SUMS_MAX = 100, 8192
"""The search for a combination ends at this many flights or sums."""


class Flight(NamedTuple):
    """An amount that may or may not be part of the custodian's balance less the books'."""

    id: str
    amount: int


class Verdict(NamedTuple):
    """`flights` are those that were counted, and `unexplained` is the least that they leave."""

    result: str
    flights: Sequence[Flight] = ()
    unexplained: int = 0


def judge(difference: int, flights: Sequence[Flight]) -> Verdict:
    """A shortfall or surplus is one that remains however the flights turn out."""
    if not difference:
        return Verdict(MATCHED)
    helping = [one for one in flights if one.amount * difference > 0]
    rest = difference - sum(one.amount for one in helping)
    if not rest:
        return Verdict(EXPLAINED, helping)
    if rest * difference > 0:
        return Verdict(SURPLUS if rest > 0 else SHORTFALL, helping, rest)
    sums: dict[int, tuple[Flight, ...]] = {0: ()}
    for one in sorted(flights, key=lambda x: x.amount * difference < 0)[:FLIGHTS_MAX]:
        sums = {total + one.amount: (*used, one) for total, used in sums.items()} | sums
        if difference in sums:
            return Verdict(EXPLAINED, sums[difference])
        if len(sums) >= SUMS_MAX:
            break
    return Verdict(UNCLEAR, flights)
