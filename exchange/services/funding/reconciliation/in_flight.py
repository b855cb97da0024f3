"""Finds the payments that a custodian's balance and the books may count differently."""

from __future__ import annotations

import asyncio
from collections import Counter
from typing import Any

from exchange.api.v1.accounting_service_pb2 import ListJournalLinesRequest
from exchange.errors import invalid
from exchange.model.money.payments import DEPOSIT, WITHDRAWAL
from exchange.rpc.translate.money import cash_amount
from exchange.services.funding.books import Books
from exchange.services.funding.custody import Custodian, CustodyUnavailable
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
from exchange.services.funding.reconciliation.verdict import Flight
from exchange.services.funding.schema import PAYMENTS

CUSTODY, UNPAID = "custody:", "owed:withdrawals"
ASKED_MAX, LINES_MAX, PAGE_LINES = 50, 200_000, 10_000


async def flights_now(
    books: Books, name: str, asset: str, since_ns: int, custodian: Custodian | None
) -> list[Flight]:
    """Open payments, and those that changed while the two balances were read.

    A withdrawal that its custodian has still not paid explains nothing.
    """
    is_moving = PAYMENTS.c.state.in_(OPEN) | (PAYMENTS.c.updated_ns >= since_ns)
    flights, sent = [], []
    for one in await books.where(is_moving, custodian=name, asset=asset):
        is_taken_back = one.kind == DEPOSIT and one.state in {FAILED, REVERSED}
        if one.state in {SENDING, UNKNOWN}:
            sent.append(one)
        elif one.updated_ns >= since_ns and (one.custody or is_taken_back):
            amount = one.custody or one.amount
            flights += [Flight(one.id, amount), Flight(one.id, -amount)]
        elif one.kind == DEPOSIT and not one.custody:
            flights.append(Flight(one.id, one.amount))
    if custodian:
        answers = await asyncio.gather(*(_may_be_paid(custodian, x) for x in sent[:ASKED_MAX]))
        sent[:ASKED_MAX] = [one for one, may in zip(sent, answers, strict=False) if may]
    return flights + [Flight(one.id, -one.net) for one in sent]


async def flights_on(
    books: Books, name: str, asset: str, date: str, now: list[Flight]
) -> list[Flight]:
    """At a day's end: also what was booked later, but no withdrawal that was requested later."""
    lines = await _journal_since(books, asset, date)
    booked, newer = Counter[str](), set()
    for line in (line for line in lines if line.date > date):
        if line.name == CUSTODY + name:
            booked[line.reference] += _change(line)
        elif (line.kind, line.name) == (WITHDRAWAL, UNPAID) and line.credit:
            newer.add(line.reference)
    newer -= {one.id for one in await books.where(asset=asset, note=BOOKED_LATE)}
    flights = dict.fromkeys([*now, *map(Flight._make, booked.items())])
    return [one for one in flights if one.amount and one.id not in newer]


async def entries_between(
    books: Books, name: str, asset: str, first: str, last: str
) -> list[Flight]:
    """What the ledger has booked at a custodian on some days."""
    return [
        Flight(line.reference, _change(line))
        for line in await _journal_since(books, asset, first)
        if line.name == CUSTODY + name and line.date <= last
    ]


def _change(line: Any) -> int:
    return cash_amount(line.debit, "debit") - cash_amount(line.credit, "credit")


async def _journal_since(books: Books, asset: str, date: str) -> list[Any]:
    request = ListJournalLinesRequest(asset=asset, start_date=date, page_size=PAGE_LINES)
    lines = await books.ctx.client.rows(request, limit=LINES_MAX + 1)
    if len(lines) > LINES_MAX:
        why = f"the journal has over {LINES_MAX:,} lines of {asset} since {date}; use a newer day"
        raise invalid("date", why)
    return lines


async def _may_be_paid(custodian: Custodian, one: Payment) -> bool:
    try:
        return (await custodian.withdrawal("status", one)).status == COMPLETED
    except CustodyUnavailable:  # `keep_sending` raises the alarm
        return True
