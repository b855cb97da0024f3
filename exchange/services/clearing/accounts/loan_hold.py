"""The edition default `loans_hold_unsettled`.

A loan bears interest until the sale that repays it has settled. If the proceeds can leave before
that, the last days of interest fall on an empty account.
"""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from exchange.feeds.refdata.records import read_record
from exchange.model.store.record_store import StoredRecord
from exchange.model.venue.editions import EDITIONS, default_of
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.rules import Rules

_RULE = "hold_unsettled"


def follow_edition(books: ClearingBooks, record: StoredRecord) -> None:
    """The venue's edition was set. An unreadable one changes nothing."""
    edition = read_record(record.namespace, record.key, record.value, str)
    if edition in EDITIONS:
        books.head.holds_for_loans = bool(default_of(str(edition), "loans_hold_unsettled"))


def follow_patch(books: ClearingBooks, former: Rules, patch: str) -> str:
    """The rules were changed. Returns what the operator should know, or ""."""
    head, changes = books.head, msgspec.json.decode(patch)
    if _RULE in changes and (head.holds_for_loans or books.has_rules_12()):
        head.states_hold = changes[_RULE] is not None
    is_first = _charges_loans(books.rules) and not _charges_loans(former)
    if not (is_first and head.holds_for_loans) or head.states_hold or books.rules.hold_unsettled:
        return ""
    head.rules = replace(books.rules, hold_unsettled=True)
    return f"{_RULE} is now on, because a loan bears interest until its repayment has settled"


def _charges_loans(rules: Rules) -> bool:
    return any(terms.debit_bp for terms in rules.interest.values())
