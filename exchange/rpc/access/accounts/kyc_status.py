"""The KYC status of accounts, as kept in replicated records."""

from __future__ import annotations

import msgspec

from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Records
from exchange.model.market.instrument import Account
from exchange.model.notation.spelling import one_of
from exchange.model.store.namespaces import GATES, POLICIES
from exchange.rpc.translate.named import named_account, named_member

PENDING = "pending"
APPROVED = "approved"
REJECTED = "rejected"
SUSPENDED = "suspended"
STATUSES = (PENDING, APPROVED, REJECTED, SUSPENDED)
BLOCKING = frozenset(STATUSES) - {APPROVED}

APPLIED = "applied"
IN_REVIEW = "in_review"
RESTRICTED = "restricted"
CLOSED = "closed"
ERASED = "erased"
STORED_STATES = (IN_REVIEW, RESTRICTED, CLOSED, ERASED)
"""The states of a customer besides applied and approved, which follow from the status."""
POLICY_KEY = "kyc"
"""Holds the id of the first account that starts as pending; 0 = none does."""


class KycRecord(msgspec.Struct, frozen=True):
    """The replicated record of an account's KYC status, which the nodes enforce.

    Attributes:
        reopens: only KYC keeps it disabled, so approval enables it.
        state: one of STORED_STATES, or "".
        reduces: only KYC keeps it reduce-only, so approval lifts that.
    """

    status: str
    reopens: bool = False
    state: str = ""
    reduces: bool = False

    def __post_init__(self) -> None:
        if self.status not in STATUSES:
            raise ValueError(f"status {self.status!r} is not one of {', '.join(STATUSES)}")


def kyc_status(records: Records, account_id: int) -> str:
    """An account's status; "" if KYC does not manage it. Raises UnreadableRecord."""
    record = records.decoded(GATES, str(account_id), KycRecord)
    if record:
        return record.status
    first_pending_id = records.decoded(POLICIES, POLICY_KEY, int)
    return PENDING if first_pending_id and account_id >= first_pending_id else ""


def kyc_state(records: Records, account_id: int) -> str:
    """The state of an account's holder. Raises UnreadableRecord."""
    status = kyc_status(records, account_id)
    if status not in BLOCKING:
        return APPROVED
    record = records.decoded(GATES, str(account_id), KycRecord)
    if record and record.state:
        return record.state
    return RESTRICTED if status == SUSPENDED else APPLIED


def checked_status(text: str) -> str:
    """The status that a text names, in upper or lower case. Raises ClientFault."""
    return one_of(text, STATUSES, "status")


def find_account(directory: Directory, member: str, account: str) -> Account:
    """An account by name. Raises ClientFault."""
    return named_account(directory, named_member(directory, member).member_id, account)
