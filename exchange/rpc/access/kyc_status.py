"""The KYC status of accounts, as kept in replicated records."""

from __future__ import annotations

import msgspec

from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Records
from exchange.model.market.instrument import Account
from exchange.model.notation.spelling import one_of
from exchange.model.store.namespaces import GATES, POLICIES
from exchange.rpc.translate.named import named_account, named_member

STATUSES = PENDING, APPROVED, REJECTED, SUSPENDED = "pending", "approved", "rejected", "suspended"
BLOCKING = frozenset(STATUSES) - {APPROVED}
APPLIED = "applied"
STORED_STATES = IN_REVIEW, RESTRICTED, CLOSED, ERASED = (
    "in_review",
    "restricted",
    "closed",
    "erased",
)
"""The states of a customer besides applied and approved, which follow from the status."""
POLICY_KEY = "kyc"
"""Holds the id of the first account that starts as pending; 0 = none does."""


class Gate(msgspec.Struct, frozen=True):
    """An account's status.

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
    if gate := records.decoded(GATES, str(account_id), Gate):
        return gate.status
    first = records.decoded(POLICIES, POLICY_KEY, int)
    return PENDING if first and account_id >= first else ""


def kyc_state(records: Records, account_id: int) -> str:
    """The state of an account's holder. Raises UnreadableRecord."""
    if (status := kyc_status(records, account_id)) not in BLOCKING:
        return APPROVED
    gate = records.decoded(GATES, str(account_id), Gate)
    return (gate.state if gate else "") or (RESTRICTED if status == SUSPENDED else APPLIED)


def checked_status(text: str) -> str:
    """A status in any case. Raises ClientFault."""
    return one_of(text, STATUSES, "status")


def find_account(directory: Directory, member: str, account: str) -> Account:
    """An account by name. Raises ClientFault."""
    return named_account(directory, named_member(directory, member).member_id, account)
