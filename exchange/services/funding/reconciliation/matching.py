"""Judges a list of transactions: a payment in flight counts only if it is listed."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from exchange.model.money.payments import DEPOSIT, WITHDRAWAL
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.payment import APPROVED, CANCELED, REJECTED, REVIEW, Payment
from exchange.services.funding.reconciliation.statement_lines import quoted_id
from exchange.services.funding.reconciliation.transactions import Transaction
from exchange.services.funding.reconciliation.verdict import (
    EXPLAINED,
    MATCHED,
    SHORTFALL,
    UNCLEAR,
    Flight,
    Verdict,
    judge,
)


@dataclass
class Matches:
    """What a statement's transactions come to.

    Attributes:
        counted: the flights that the custodian has booked.
        undecided: those that the list cannot decide.
        unmatched: each with the reason.
        unclaimed: withdrawals that the custodian has paid, and that could still be handed over.
        lost: the ids of withdrawals that it has paid, and that the venue lacks or has refunded.
    """

    counted: list[Flight] = field(default_factory=list)
    undecided: list[Flight] = field(default_factory=list)
    unmatched: list[tuple[Transaction, str]] = field(default_factory=list)
    unclaimed: list[Payment] = field(default_factory=list)
    lost: list[str] = field(default_factory=list)

    def verdict(self, difference: int, *, rounding: int = 0, fees: int = 0) -> Verdict:
        """An unmatched debit is never in order, since an unknown credit can hide it."""
        rest = difference - sum(one.amount for one in self.counted)
        found = judge(rest, self.undecided, is_live=False, rounding=rounding, fees=fees)
        result = found.result
        if result != SHORTFALL and any(one.amount < 0 for one, _ in self.unmatched):
            result = UNCLEAR
        elif result == MATCHED and self.counted:
            result = EXPLAINED
        return Verdict(result, [*self.counted, *found.flights], found.unexplained)


def match(
    transactions: Sequence[Transaction],
    flights: Sequence[Flight],
    booked: Sequence[Flight],
    fees_id: str = "",
) -> Matches:
    """Match by payment, and what names none by its amount.

    Args:
        transactions: the statement's.
        flights: what the books did not have at the statement's end. A payment that changed during
            the run is in it with both signs.
        booked: the ledger's entries for the custodian in the statement's period.
        fees_id: that of the network fees, which are booked in sums.
    """
    found, every = Matches(), set(flights)
    found.undecided = [x for x in flights if x.id == fees_id or Flight(x.id, -x.amount) in every]
    waiting, seen, unnamed = every - set(found.undecided), set(), []
    for one in _without_returns(transactions):
        if (payment := one.payment) is None:
            unnamed.append(one)
            continue
        flight = Flight(payment.id, payment.amount if payment.kind == DEPOSIT else -payment.net)
        if one.amount != flight.amount:
            unnamed.append(one)  # such as the bank's charge for it
            continue
        is_unclaimed = payment.kind == WITHDRAWAL and payment.state in {REVIEW, APPROVED}
        if is_unclaimed:
            found.unclaimed.append(payment)
        if payment.id in seen:
            found.unmatched.append((one, f"{payment.id} is listed twice"))
        elif flight in waiting or is_unclaimed:
            found.counted.append(flight)
        elif payment.custody != one.amount and flight not in every:
            found.unmatched.append((one, f"{payment.id} is {payment.state} at the venue"))
        seen.add(payment.id)
    unlisted = [x for x in sorted(waiting) if x.id not in seen]
    _match_amounts(found, unnamed, unlisted, [x for x in booked if x.id not in seen])
    found.unmatched.sort(key=lambda pair: pair[0].row)
    found.lost = _lost(transactions)
    return found


def _lost(transactions: Sequence[Transaction]) -> list[str]:
    """A payout that came back is not lost, also if the bank has charged for that."""
    listed = {(one.payment_id, one.amount) for one in transactions}
    lost = {
        one.payment_id
        for one in transactions
        if one.payment_id.startswith("W")
        and one.amount < 0
        and (not one.payment or one.payment.state in {CANCELED, REJECTED})
    }
    return sorted(lost - {key for key, amount in listed if amount > 0 and (key, -amount) in listed})


def _without_returns(transactions: Sequence[Transaction]) -> Iterator[Transaction]:
    """Leave out each pair of a payment and its return, unless the books still have it as paid."""
    listed = Counter((x.payment.id, x.amount) for x in transactions if x.payment)
    pairs = {(key, amount): min(n, listed[key, -amount]) for (key, amount), n in listed.items()}
    for one in transactions:
        if one.payment and not one.payment.custody and pairs[one.payment.id, one.amount]:
            pairs[one.payment.id, one.amount] -= 1
        elif one.amount:
            yield one


def _match_amounts(
    found: Matches, unnamed: list[Transaction], flights: list[Flight], booked: list[Flight]
) -> None:
    """Each entry explains one transaction. An amount alone never shows a withdrawal as paid."""
    entries = Counter(one.amount for one in booked)
    waiting = defaultdict[int, list[Flight]](list)
    for flight in flights:
        if not quoted_id(flight.id).startswith("W"):
            waiting[flight.amount].append(flight)
    for one in unnamed:
        if entries[one.amount]:
            entries[one.amount] -= 1
        elif waiting[one.amount]:
            found.counted.append(waiting[one.amount].pop())
        else:
            found.unmatched.append((one, _why_unmatched(one)))


def _why_unmatched(one: Transaction) -> str:
    if payment := one.payment:
        amount = payment.amount if payment.kind == DEPOSIT else -payment.net
        return f"{payment.id} is for {cash_text(amount)}"
    if one.payment_id:
        return f"the venue has no payment {one.payment_id} in this asset at this custodian"
    return "it names no payment, and no ledger entry has its amount"
