"""Finds the payments in flight: those that a custodian and the ledger may count differently."""

from __future__ import annotations

import asyncio
from collections import Counter
from itertools import compress
from typing import Any

from exchange.api.v1.accounting_service_pb2 import ListJournalLinesRequest
from exchange.errors import invalid
from exchange.model.money.payments import DEPOSIT, WITHDRAWAL
from exchange.rpc.translate.money import cash_amount
from exchange.services.funding.custodian_clients import Custodian, CustodyUnavailable
from exchange.services.funding.payment import (
    BOOKED_LATE,
    COMPLETED,
    FAILED,
    OPEN,
    REVERSED,
    SENDING,
    UNKNOWN,
    Payment,
)
from exchange.services.funding.payment_books import PaymentBooks
from exchange.services.funding.reconciliation.verdict import InFlightPayment
from exchange.services.funding.schema import PAYMENTS

CUSTODY = "custody:"
"""The prefix of a custodian's account in the ledger."""
UNPAID = "owed:withdrawals"
"""The ledger account of withdrawals that are debited but not paid."""
ASKED_MAX = 50
"""A custodian is asked for the status of this many of its oldest open withdrawals."""
LINES_MAX = 200_000
PAGE_LINES = 10_000


async def flights_now(
    books: PaymentBooks, name: str, asset: str, since_ns: int, custodian: Custodian | None
) -> list[InFlightPayment]:
    """The open payments at custodian `name`, and those that changed while the balances were read.

    If `custodian` is given, it is asked about the withdrawals. One that it has still not paid
    explains no difference, and is left out.
    """
    is_moving = PAYMENTS.c.state.in_(OPEN) | (PAYMENTS.c.updated_ns >= since_ns)
    flights = []
    handed_over = []
    for payment in await books.where(is_moving, custodian=name, asset=asset):
        is_taken_back = payment.kind == DEPOSIT and payment.state in {FAILED, REVERSED}
        if payment.state in {SENDING, UNKNOWN}:
            handed_over.append(payment)
        elif payment.updated_ns >= since_ns and (payment.custody or is_taken_back):
            # Either balance may have counted it first, so it is listed with both signs.
            amount = payment.custody or payment.amount
            flights += [InFlightPayment(payment.id, amount), InFlightPayment(payment.id, -amount)]
        elif payment.kind == DEPOSIT and not payment.custody:
            flights.append(InFlightPayment(payment.id, payment.amount))
    if custodian:
        asked = handed_over[:ASKED_MAX]
        not_asked = handed_over[ASKED_MAX:]
        answers = await asyncio.gather(*(_may_be_paid(custodian, payment) for payment in asked))
        handed_over = [*compress(asked, answers), *not_asked]
    return flights + [InFlightPayment(payment.id, -payment.net) for payment in handed_over]


async def flights_on(
    books: PaymentBooks, name: str, asset: str, date: str, now: list[InFlightPayment]
) -> list[InFlightPayment]:
    """The payments that were in flight at the end of a business date.

    These are the ones in flight `now` and those that the ledger booked after that date, without
    the withdrawals that were also requested after it.
    """
    booked_later = Counter[str]()
    requested_later = set()
    for line in await _journal_since(books, asset, date):
        if line.date <= date:
            continue
        if line.name == CUSTODY + name:
            booked_later[line.reference] += _net_debit(line)
        elif line.kind == WITHDRAWAL and line.name == UNPAID and line.credit:
            requested_later.add(line.reference)
    # A lost payout was paid before staff booked it, so its journal line does not date it.
    lost_payouts = await books.where(asset=asset, note=BOOKED_LATE)
    requested_later -= {payment.id for payment in lost_payouts}
    later_flights = [
        InFlightPayment(reference, amount) for reference, amount in booked_later.items()
    ]
    distinct = dict.fromkeys([*now, *later_flights])
    return [flight for flight in distinct if flight.amount and flight.id not in requested_later]


async def entries_between(
    books: PaymentBooks, name: str, asset: str, first: str, last: str
) -> list[InFlightPayment]:
    """The ledger's entries for a custodian from the date `first` through the date `last`."""
    return [
        InFlightPayment(line.reference, _net_debit(line))
        for line in await _journal_since(books, asset, first)
        if line.name == CUSTODY + name and line.date <= last
    ]


def _net_debit(line: Any) -> int:
    return cash_amount(line.debit, "debit") - cash_amount(line.credit, "credit")


async def _journal_since(books: PaymentBooks, asset: str, date: str) -> list[Any]:
    request = ListJournalLinesRequest(asset=asset, start_date=date, page_size=PAGE_LINES)
    lines = await books.ctx.client.rows(request, limit=LINES_MAX + 1)
    if len(lines) > LINES_MAX:
        raise invalid(
            "date",
            f"the journal has over {LINES_MAX:,} lines of {asset} since {date}; use a newer day",
        )
    return lines


async def _may_be_paid(custodian: Custodian, withdrawal: Payment) -> bool:
    try:
        outcome = await custodian.withdrawal("status", withdrawal)
    except CustodyUnavailable:
        return True  # The loop that sends withdrawals raises the alarm.
    return outcome.status == COMPLETED
