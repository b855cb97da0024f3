"""Book the funding service's payments: its cash events, and what it posts about custody."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from msgspec.structs import replace

from exchange.feeds.refdata.records import read_record
from exchange.model.money.payments import (
    COSTS,
    DEPOSIT,
    REVERSAL,
    WITHDRAWAL,
    PaymentPosting,
    ledger_name,
)
from exchange.model.money.risk_event import CashAdjusted
from exchange.model.store.record_store import StoredRecord
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.open_state import ClearingBooks


@contextmanager
def cash_event(books: ClearingBooks, event: CashAdjusted) -> Iterator[None]:
    """The entry of a credit or debit. The caller books the account's side inside it."""
    word, _, key = event.reason.partition(" ")
    kind = DEPOSIT if word in {DEPOSIT, REVERSAL} else WITHDRAWAL
    old = books.history.payment(key)
    known = old or PaymentPosting(key, kind, event.account_id, event.currency, "")
    if word == REVERSAL:
        books.general.reversed.put(event.account_id, 1)
    with books.general.entry(word, key):
        yield
        new = replace(known, account_id=event.account_id, booked=known.booked + event.amount)
        _restate(books, old, new)


def follow_postings(books: ClearingBooks, record: StoredRecord) -> None:
    """Book what has changed since each payment's last posting."""
    postings = read_record(record.namespace, record.key, record.value, list[PaymentPosting])
    if postings is None or not all(map(_is_storable, postings)):
        books.skipped.append(
            f"the payment postings at seq {record.version} are damaged or from a newer release, "
            "and are missing from the balance sheet"
        )
        return
    for new in postings:
        if (old := books.history.payment(new.id)) != new:
            with books.general.entry("network fee" if new.kind == COSTS else new.kind, new.id):
                _restate(books, old, new)


def _is_storable(one: PaymentPosting) -> bool:
    words = one.id + one.kind + one.asset + one.custodian
    return 0 <= one.account_id < 2**32 and "\0" not in words


def _restate(books: ClearingBooks, old: PaymentPosting | None, new: PaymentPosting) -> None:
    if old:
        _book(books, old, -1)
    _book(books, new, 1)
    books.history.put_payment(new, "" if old and old.fee == new.fee else books.head.date)


def _book(books: ClearingBooks, one: PaymentPosting, sign: int) -> None:
    """Cash events are booked against UNASSIGNED, also those from before the general ledger."""
    general, rest = books.general, chart_of_accounts.UNCREDITED
    if one.kind == WITHDRAWAL:
        general.unpaid.add((one.account_id, one.asset), sign * (one.custody - one.booked - one.fee))
        owner = general.name_of(one.account_id)
        rest = chart_of_accounts.UNPAID if owner == chart_of_accounts.CUSTOMERS else owner
    fees = chart_of_accounts.NETWORK_FEES if one.kind == COSTS else chart_of_accounts.PAYMENT_FEES
    custody = (
        chart_of_accounts.CUSTODY + ledger_name(one.custodian)
        if one.custodian
        else chart_of_accounts.UNASSIGNED
    )
    general.post(one.kind, one.asset, sign * one.custody, debit=custody, credit=rest)
    general.post(
        one.kind, one.asset, sign * one.booked, debit=rest, credit=chart_of_accounts.UNASSIGNED
    )
    general.post("payment fee", one.asset, sign * one.fee, debit=rest, credit=fees)
