"""Checks the transactions of a statement, and finds the payment that each one names."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.money.payments import configured_name
from exchange.rpc.translate.money import cash_amount
from exchange.schedule.moments import field_date
from exchange.services.funding.books import Books
from exchange.services.funding.payment import Payment
from exchange.services.funding.schema import PAYMENTS
from exchange.services.funding.terms import line


class Transaction(NamedTuple):
    """A debit is negative. `payment` is None unless the venue has the one that it names."""

    row: int
    amount: int
    date: str = ""
    payment_id: str = ""
    reference: str = ""
    payment: Payment | None = None


async def identify(
    books: Books, place: pb.Reconciliation, stated: Sequence[pb.StatedTransaction]
) -> list[Transaction]:
    """By payment id, or else by a reference that only one payment has. Raises ClientFault."""
    listed = [_checked(one, one.row or n, place.date) for n, one in enumerate(stated, 1)]
    has_id = PAYMENTS.c.id.in_({one.payment_id for one in listed})
    has_reference = PAYMENTS.c.reference.in_({one.reference for one in listed} - {""})
    custodian = configured_name(place.custodian)
    payments = await books.where(has_id | has_reference, asset=place.asset, custodian=custodian)
    by_id = {one.id: one for one in payments}
    by_reference: dict[str, Payment | None] = {"": None}
    for one in payments:
        by_reference[one.reference] = None if one.reference in by_reference else one
    return [
        x._replace(
            payment=by_id.get(x.payment_id) if x.payment_id else by_reference.get(x.reference)
        )
        for x in listed
    ]


def _checked(stated: pb.StatedTransaction, row: int, last_date: str) -> Transaction:
    try:
        amount = cash_amount(line(stated.amount, "amount", required=True), "amount")
        date = stated.date and field_date(stated.date, "date").isoformat()
        key = line(stated.payment_id, "payment_id").capitalize()
        reference = line(stated.reference, "reference")
    except ClientFault as error:
        raise invalid(f"transaction {row}", error.message) from error
    if key and not re.fullmatch(r"[DW][0-9a-f]{24}", key):
        raise invalid(f"transaction {row}", f"payment_id {key!r} is not D or W and 24 hex digits")
    if last_date and date > last_date:
        raise invalid(f"transaction {row}", f"{date} is after its balance's date, {last_date}")
    return Transaction(row, amount, date, key, reference)
