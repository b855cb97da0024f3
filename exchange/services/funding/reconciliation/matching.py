"""Matches a statement's transactions with the venue's payments and ledger entries.

With such a list, a payment in flight explains a difference only if it is listed.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from exchange.model.money.payments import DEPOSIT, WITHDRAWAL
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.payment import APPROVED, CANCELED, REJECTED, REVIEW, Payment
from exchange.services.funding.reconciliation.payment_lookup import BankTransaction
from exchange.services.funding.reconciliation.statement_lines import quoted_id
from exchange.services.funding.reconciliation.verdict import (
    EXPLAINED,
    MATCHED,
    SHORTFALL,
    UNCLEAR,
    InFlightPayment,
    ReconciliationVerdict,
    judge_difference,
)


@dataclass
class StatementMatches:
    """The result of matching a bank statement's transactions with the venue's payments.

    Attributes:
        counted: the payments in flight that the custodian has booked.
        undecided: the payments in flight that the list cannot decide.
        unmatched: the transactions that match nothing, each with the reason.
        unclaimed: withdrawals that the custodian has paid, and that could still be handed over.
        lost: the ids of withdrawals that it has paid, and that the venue lacks or has refunded.
    """

    counted: list[InFlightPayment] = field(default_factory=list)
    undecided: list[InFlightPayment] = field(default_factory=list)
    unmatched: list[tuple[BankTransaction, str]] = field(default_factory=list)
    unclaimed: list[Payment] = field(default_factory=list)
    lost: list[str] = field(default_factory=list)

    def verdict(
        self, difference: int, *, rounding: int = 0, fees: int = 0
    ) -> ReconciliationVerdict:
        """Judge the difference that the matched transactions leave.

        An unmatched debit never passes, because an unknown credit can hide it in the balance.
        """
        remainder = difference - sum(flight.amount for flight in self.counted)
        verdict = judge_difference(
            remainder, self.undecided, is_live=False, rounding=rounding, fees=fees
        )
        result = verdict.result
        has_unmatched_debit = any(transaction.amount < 0 for transaction, _ in self.unmatched)
        if result != SHORTFALL and has_unmatched_debit:
            result = UNCLEAR
        elif result == MATCHED and self.counted:
            result = EXPLAINED
        return ReconciliationVerdict(result, [*self.counted, *verdict.flights], verdict.unexplained)


def match_transactions(
    transactions: Sequence[BankTransaction],
    flights: Sequence[InFlightPayment],
    booked: Sequence[InFlightPayment],
    fees_id: str = "",
) -> StatementMatches:
    """Match each transaction with the payment that it names, or else by its amount.

    Args:
        transactions: the statement's transactions.
        flights: what the books did not have at the statement's end. A payment that changed during
            the run is in it with both signs.
        booked: the ledger's entries for the custodian in the statement's period.
        fees_id: the id under which the network fees are booked, in sums.
    """
    matches = StatementMatches()
    all_flights = set(flights)
    matches.undecided = [
        flight
        for flight in flights
        if flight.id == fees_id or InFlightPayment(flight.id, -flight.amount) in all_flights
    ]
    decidable = all_flights - set(matches.undecided)
    listed_ids = set()
    to_match_by_amount = []
    for transaction in _without_returns(transactions):
        payment = transaction.payment
        # A transaction with another amount than its payment's may be the bank's charge for it.
        if payment is None or transaction.amount != _statement_amount(payment):
            to_match_by_amount.append(transaction)
            continue
        flight = InFlightPayment(payment.id, transaction.amount)
        is_unclaimed = payment.kind == WITHDRAWAL and payment.state in {REVIEW, APPROVED}
        if is_unclaimed:
            matches.unclaimed.append(payment)
        if payment.id in listed_ids:
            matches.unmatched.append((transaction, f"{payment.id} is listed twice"))
        elif flight in decidable or is_unclaimed:
            matches.counted.append(flight)
        elif payment.custody != transaction.amount and flight not in all_flights:
            matches.unmatched.append((transaction, f"{payment.id} is {payment.state} at the venue"))
        listed_ids.add(payment.id)
    unlisted_flights = [flight for flight in sorted(decidable) if flight.id not in listed_ids]
    unlisted_entries = [entry for entry in booked if entry.id not in listed_ids]
    _match_by_amount(matches, to_match_by_amount, unlisted_flights, unlisted_entries)
    matches.unmatched.sort(key=_statement_row)
    matches.lost = _lost_payout_ids(transactions)
    return matches


def _statement_amount(payment: Payment) -> int:
    """The amount with which a payment appears on its custodian's statement."""
    return payment.amount if payment.kind == DEPOSIT else -payment.net


def _statement_row(unmatched: tuple[BankTransaction, str]) -> int:
    transaction, _ = unmatched
    return transaction.row


def _lost_payout_ids(transactions: Sequence[BankTransaction]) -> list[str]:
    """The ids of the paid withdrawals that the venue lacks or has refunded.

    A payout that came back is not lost, even if the bank has charged for the return.
    """
    listed = {(transaction.payment_id, transaction.amount) for transaction in transactions}
    lost_ids = set()
    for transaction in transactions:
        is_payout = transaction.payment_id.startswith("W") and transaction.amount < 0
        payment = transaction.payment
        if is_payout and (not payment or payment.state in {CANCELED, REJECTED}):
            lost_ids.add(transaction.payment_id)
    returned_ids = {key for key, amount in listed if amount > 0 and (key, -amount) in listed}
    return sorted(lost_ids - returned_ids)


def _without_returns(transactions: Sequence[BankTransaction]) -> Iterator[BankTransaction]:
    """Leave out each pair of a payment and its return, unless the books still have it as paid."""
    listed = Counter(
        (transaction.payment.id, transaction.amount)
        for transaction in transactions
        if transaction.payment
    )
    pairs_left = {
        (key, amount): min(count, listed[key, -amount]) for (key, amount), count in listed.items()
    }
    for transaction in transactions:
        payment = transaction.payment
        if payment and not payment.custody and pairs_left[payment.id, transaction.amount]:
            pairs_left[payment.id, transaction.amount] -= 1
        elif transaction.amount:
            yield transaction


def _match_by_amount(
    matches: StatementMatches,
    transactions: list[BankTransaction],
    flights: list[InFlightPayment],
    entries: list[InFlightPayment],
) -> None:
    """Match each transaction with one ledger entry or payment in flight of the same amount.

    An amount alone never shows a withdrawal as paid.
    """
    entries_left = Counter(entry.amount for entry in entries)
    flights_by_amount = defaultdict[int, list[InFlightPayment]](list)
    for flight in flights:
        is_withdrawal = quoted_id(flight.id).startswith("W")
        if not is_withdrawal:
            flights_by_amount[flight.amount].append(flight)
    for transaction in transactions:
        amount = transaction.amount
        if entries_left[amount]:
            entries_left[amount] -= 1
        elif flights_by_amount[amount]:
            matches.counted.append(flights_by_amount[amount].pop())
        else:
            matches.unmatched.append((transaction, _unmatched_reason(transaction)))


def _unmatched_reason(transaction: BankTransaction) -> str:
    if payment := transaction.payment:
        return f"{payment.id} is for {cash_text(_statement_amount(payment))}"
    if transaction.payment_id:
        return f"the venue has no payment {transaction.payment_id} in this asset at this custodian"
    return "it names no payment, and no ledger entry has its amount"
