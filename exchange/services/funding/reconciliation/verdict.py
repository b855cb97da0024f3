"""Decides whether payments in flight explain a difference between a custodian and the books."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

MATCHED, EXPLAINED, UNCLEAR = "matched", "explained", "unclear"
SURPLUS, SHORTFALL, UNAVAILABLE = "surplus", "shortfall", "unavailable"
FLIGHTS_MAX, SUMS_MAX = 100, 8192
"""The search for a combination ends at this many flights or sums."""
SPREADSHEET_DIGITS = 15


class Flight(NamedTuple):
    """An amount that may or may not be part of the custodian's balance less the books'."""

    id: str
    amount: int


class Verdict(NamedTuple):
    """`flights` are those that were counted, and `unexplained` is what they leave."""

    result: str
    flights: Sequence[Flight] = ()
    unexplained: int = 0


def rounding_of(stated: int) -> int:
    """The most that a spreadsheet can have rounded or cut off a balance."""
    digits = str(abs(stated))
    lost = digits[SPREADSHEET_DIGITS:]
    return 0 if lost.strip("0") else int(10 ** len(lost)) - 1


def judge(
    difference: int,
    flights: Sequence[Flight],
    *,
    is_live: bool = True,
    rounding: int = 0,
    fees: int = 0,
) -> Verdict:
    """A shortfall or surplus is a difference that no outcome of the flights explains.

    Args:
        difference: the custodian's balance less the books'.
        flights: each counts in full or not at all.
        is_live: deposits may still be unreported, so the flights need not add up.
        rounding: a difference up to this is none.
        fees: network fees that were booked later, of which any part may count.
    """
    if abs(difference) <= rounding:
        return Verdict(MATCHED)
    helping = [one for one in flights if one.amount * difference > 0]
    rest = difference - sum(one.amount for one in helping)
    if abs(rest) <= rounding:
        return Verdict(EXPLAINED, helping)
    result = SURPLUS if difference > 0 else SHORTFALL
    if rest * difference > 0:
        return Verdict(result, helping, rest)
    unclear = Verdict(UNCLEAR, flights, difference)
    sums: dict[int, tuple[Flight, ...]] = {0: ()}
    for count, one in enumerate(sorted(flights, key=lambda x: x.amount * difference < 0)):
        if count >= FLIGHTS_MAX or len(sums) >= SUMS_MAX:
            return unclear
        sums = {total + one.amount: (*used, one) for total, used in sums.items()} | sums
        for total, used in sums.items():
            if abs(difference - total) <= rounding:
                return Verdict(EXPLAINED, used)
    if is_live or any(0 < total - difference < fees for total in sums):
        return unclear
    return Verdict(result, (), difference)
