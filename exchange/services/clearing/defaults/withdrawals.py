"""The withdrawals that have left their accounts, and that staff can still take back."""

from __future__ import annotations

from exchange.feeds.refdata.records import read_record
from exchange.model.money.payments import WITHDRAWAL, PaymentPosting
from exchange.model.store.record_store import StoredRecord
from exchange.model.venue.findings import some_of
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.defaults.parties import families, house_accounts, name_of

_HANDED_OVER = frozenset({"sending", "unknown", "completed"})


class _Posting(PaymentPosting, frozen=True):
    """A funding payment's posting, read together with the payment's state."""

    state: str = "unknown"


def follow_postings(books: ClearingBooks, record: StoredRecord) -> None:
    """A withdrawal counts from just before its debit until its hand-over or refund."""
    for one in read_record(record.namespace, record.key, record.value, list[_Posting]) or ():
        is_debited = one.booked or one.state == "pending"
        if one.kind == WITHDRAWAL and is_debited and one.state not in _HANDED_OVER:
            books.revocable.put(one.id, one.account_id)
        elif one.id in books.revocable:
            books.revocable.drop(one.id)


def refund_wait(books: ClearingBooks, member: int) -> str:
    """What to do about those of a defaulter's own accounts; "" if there are none."""
    own = set(house_accounts(books, member))
    if not (ids := sorted(key for key, account in books.revocable.items() if account in own)):
        return ""
    return (
        f"nobody else pays for {books.market.members[member]} until its withdrawals are refunded, "
        f"which lowers the loss; run `exctl funding reject ID --note TEXT` for {some_of(ids)}"
    )


def customer_notes(books: ClearingBooks, member: int) -> list[str]:
    """What to do about those of its customers, whose old accounts pay nothing out."""
    theirs = {key for family in families(books, member) for key in family}
    return [
        f"withdrawal {key} of {name_of(books.market, account)} cannot be paid; reject it, and the "
        "refund follows the customer"
        for key, account in sorted(books.revocable.items())
        if account in theirs
    ]
