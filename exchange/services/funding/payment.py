"""A deposit or withdrawal, its states, and its row in the store.

    deposit:     pending -> (review ->) completed (-> reversed)
    withdrawal:  pending -> (review ->) approved -> sending -> completed

Either can end as failed, rejected or canceled instead. A withdrawal is `unknown` if a restore may
have lost its hand-over to the custodian.
"""

from __future__ import annotations

import hashlib
import json
import time
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.model.money.payments import DEPOSIT, PaymentPosting
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.schema import PAYMENTS
from exchange.services.runtime.lookups import timestamp

PENDING, REVIEW, APPROVED, SENDING, UNKNOWN = "pending", "review", "approved", "sending", "unknown"
COMPLETED, FAILED, REJECTED, CANCELED = "completed", "failed", "rejected", "canceled"
OPEN = (PENDING, REVIEW, APPROVED, SENDING, UNKNOWN)
REVERSED = "reversed"
UNDONE = (FAILED, REJECTED, CANCELED, REVERSED)
NEVER_SENT = frozenset({PENDING, REVIEW, APPROVED, REJECTED, CANCELED})
_AMOUNTS = ("amount", "fee", "booked")
RECOVERED = "recovered from the log"
BOOKED_LATE = "paid earlier, and booked after a restore"
FIXED_NOTES = (RECOVERED, BOOKED_LATE)
"""They say where a payment came from and hold no personal data, so erasure keeps them."""


class PaymentEntry(PaymentPosting, frozen=True):
    """A posting, with what else the log must know to recover its payment. No personal data.

    Attributes:
        charge: the payment's fee, earned or not.
    """

    state: str = ""
    owner: str = ""
    amount: int = 0
    charge: int = 0
    is_approved: bool = False
    reference_key: str = ""
    undone_as: str = ""

    @property
    def digest(self) -> str:
        """Equal for equal entries."""
        return digest(*msgspec.structs.astuple(self))


class Payment(msgspec.Struct, frozen=True):
    """Amounts are cash units.

    Attributes:
        account_id: 0 if a restore has lost the account. Nothing is booked then.
        last_request: of the staff's last step, so that its retry succeeds.
        is_approved: a withdrawal needs no further review.
        booked, bookings: the sum and the number of its cash events in the log.
        is_unnoticed: its owner has not been notified of this state yet.
        reference_key: the digest of a deposit's reference, as the log has it.
        undone_as: how it had ended before its custodian reported it again.
        posted, posted_seq: the digest and the event of its newest entry in the log.
        is_address_removed: its address left the allow-list while it was open.
    """

    id: str
    kind: str
    member: str
    account: str
    account_id: int
    asset: str
    amount: int
    fee: int = 0
    state: str = PENDING
    custodian: str = ""
    network: str = ""
    address: str = ""
    memo: str = ""
    reference: str = ""
    confirmations: int = 0
    note: str = ""
    request_id: str = ""
    requester: str = ""
    handler: str = ""
    last_request: str = ""
    is_approved: bool = False
    booked: int = 0
    bookings: int = 0
    is_unnoticed: bool = False
    created_ns: int = msgspec.field(default_factory=time.time_ns)
    updated_ns: int = msgspec.field(default_factory=time.time_ns)
    reference_key: str = ""
    undone_as: str = ""
    posted: str = ""
    posted_seq: int = 0
    is_address_removed: bool = False

    @property
    def address_id(self) -> str:
        """The id that its destination has on the allow-list."""
        return digest(self.owner, self.asset, self.network, self.address, self.memo)

    @property
    def net(self) -> int:
        """What the recipient gets."""
        return self.amount - self.fee

    @property
    def owner(self) -> str:
        """MEMBER/ACCOUNT."""
        return f"{self.member}/{self.account}"

    @property
    def unbooked(self) -> int:
        """What the account must still receive, or give, for the log to agree with the state."""
        if self.kind == DEPOSIT:
            return (self.net if self.state == COMPLETED else 0) - self.booked
        return (0 if self.state in UNDONE else -self.amount) - self.booked

    @property
    def custody(self) -> int:
        """By how much it has changed the custodian's holding."""
        if self.kind != DEPOSIT:
            return -self.net if self.state == COMPLETED else 0
        is_held = self.state in {REVIEW, REJECTED} and not self.undone_as
        return self.amount if is_held or self.state == COMPLETED else 0

    @property
    def entry(self) -> PaymentEntry:
        """What the log should have."""
        has_key = self.kind == DEPOSIT and self.reference
        return PaymentEntry(
            self.id,
            self.kind,
            self.account_id,
            self.asset,
            self.custodian,
            self.custody,
            self.booked,
            self.fee if self.state == COMPLETED and not self.unbooked else 0,
            self.state,
            self.owner,
            self.amount,
            self.fee,
            self.is_approved,
            digest(self.reference) if has_key else self.reference_key,
            self.undone_as,
        )

    @property
    def is_unposted(self) -> bool:
        """Whether the log lacks its entry."""
        return self.posted != self.entry.digest

    def conflict(self, why: str) -> ClientFault:
        """The error for a step that its state does not allow."""
        return ClientFault("CONFLICT", f"{self.kind} {self.id} is in state {self.state}: {why}")

    def message(self, *, for_staff: bool) -> pb.Payment:
        """As the API shows it. A deposit is pending until the account has the money."""
        shown = pb.Payment.DESCRIPTOR.fields_by_name
        fields = {k: v for k, v in msgspec.structs.asdict(self).items() if k in shown}
        fields |= {
            "amount": cash_text(self.amount),
            "fee": cash_text(self.fee),
            "net_amount": cash_text(self.net),
            "state": PENDING if self.kind == DEPOSIT and self.unbooked > 0 else self.state,
            "handler": self.handler if for_staff else "",
            "create_time": timestamp(self.created_ns),
            "update_time": timestamp(self.updated_ns),
        }
        return pb.Payment(**fields)


def digest(*parts: object) -> str:
    """A short name for some values."""
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:24]


def payment_id(kind: str, *cause: object) -> str:
    """The same cause gives the same id, also after a restore."""
    return kind[0].upper() + digest(*cause)


def from_row(row: sa.Row[Any]) -> Payment:
    """A stored payment."""
    fields = {name: getattr(row, name) for name in Payment.__struct_fields__}
    return Payment(**fields | {name: int(fields[name]) for name in _AMOUNTS})


def load(db: sa.Connection, key: str) -> Payment | None:
    """The payment with an id."""
    row = db.execute(PAYMENTS.select().filter_by(id=key)).first()
    return from_row(row) if row else None


def save(db: sa.Connection, payment: Payment) -> None:
    """Add or replace a payment."""
    row = msgspec.structs.asdict(payment)
    row |= {name: str(row[name]) for name in _AMOUNTS} | {"is_unbooked": bool(payment.unbooked)}
    row["is_unposted"] = payment.is_unposted
    del row["is_address_removed"]  # only a Removal sets it, and no older copy may clear it
    if not db.execute(PAYMENTS.update().filter_by(id=payment.id).values(row)).rowcount:
        db.execute(PAYMENTS.insert().values(row))
