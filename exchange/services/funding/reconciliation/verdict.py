"""Decides whether payments in flight explain a difference between a custodian and the books."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

MATCHED = "matched"
EXPLAINED = "explained"
UNCLEAR = "unclear"
SURPLUS = "surplus"
SHORTFALL = "shortfall"
UNAVAILABLE = "unavailable"

# The search for a combination of payments ends at this many payments or sums.
FLIGHTS_MAX = 100
SUMS_MAX = 8192

SPREADSHEET_DIGITS = 15


class InFlightPayment(NamedTuple):
    """A payment in flight during reconciliation, which the custodian or the ledger may still lack.

    Attributes:
        amount: what it may add to the custodian's balance less the ledger's.
    """

    id: str
    amount: int


class ReconciliationVerdict(NamedTuple):
    """The result of comparing a custodian's balance with the ledger, such as matched or shortfall.

    Attributes:
        flights: the payments in flight that were counted.
        unexplained: the part of the difference that they leave.
    """

    result: str
    flights: Sequence[InFlightPayment] = ()
    unexplained: int = 0


def rounding_of(stated: int) -> int:
    """The most that a spreadsheet can have rounded or cut off a balance."""
    digits = str(abs(stated))
    excess_digits = digits[SPREADSHEET_DIGITS:]
    if excess_digits.strip("0"):
        return 0  # A spreadsheet would have left only zeros there.
    return int(10 ** len(excess_digits)) - 1


def judge_difference(
    difference: int,
    flights: Sequence[InFlightPayment],
    *,
    is_live: bool = True,
    rounding: int = 0,
    fees: int = 0,
) -> ReconciliationVerdict:
    """Classify a difference. It is a shortfall or surplus if no outcome of the flights explains it.

    Args:
        difference: the custodian's balance less the books'.
        flights: the payments in flight. Each counts in full or not at all.
        is_live: deposits may still be unreported, so the flights need not add up.
        rounding: a difference up to this counts as none.
        fees: network fees that were booked later, of which any part may count.
    """
    if abs(difference) <= rounding:
        return ReconciliationVerdict(MATCHED)
    same_sign = [flight for flight in flights if flight.amount * difference > 0]
    remainder = difference - sum(flight.amount for flight in same_sign)
    if abs(remainder) <= rounding:
        return ReconciliationVerdict(EXPLAINED, same_sign)
    result = SURPLUS if difference > 0 else SHORTFALL
    if remainder * difference > 0:  # Even all of them together are too small.
        return ReconciliationVerdict(result, same_sign, remainder)

    # Search for a subset that adds up to the difference, starting with the flights of its sign.
    unclear = ReconciliationVerdict(UNCLEAR, flights, difference)
    subsets_by_sum: dict[int, tuple[InFlightPayment, ...]] = {0: ()}
    search_order = sorted(flights, key=lambda flight: flight.amount * difference < 0)
    for count, flight in enumerate(search_order):
        if count >= FLIGHTS_MAX or len(subsets_by_sum) >= SUMS_MAX:
            return unclear
        extended = {
            total + flight.amount: (*subset, flight) for total, subset in subsets_by_sum.items()
        }
        subsets_by_sum = extended | subsets_by_sum
        for total, subset in subsets_by_sum.items():
            if abs(difference - total) <= rounding:
                return ReconciliationVerdict(EXPLAINED, subset)
    if is_live or any(0 < total - difference < fees for total in subsets_by_sum):
        return unclear
    return ReconciliationVerdict(result, (), difference)
