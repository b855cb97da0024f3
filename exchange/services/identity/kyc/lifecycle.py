"""Changes a customer's state.

    applied -> approved <-> in review <-> restricted -> closed -> erased

The state and the KYC status are one replicated record, which the nodes enforce.
"""

from __future__ import annotations

import asyncio
import time
from functools import partial
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.api.v1.policy_service_pb2_grpc import AccountGateServiceStub
from exchange.model.venue.editions import default_of
from exchange.rpc.access.accounts.kyc_status import (
    APPLIED,
    APPROVED,
    CLOSED,
    ERASED,
    IN_REVIEW,
    PENDING,
    RESTRICTED,
    SUSPENDED,
)
from exchange.services.identity.config import Config
from exchange.services.identity.customers import activity
from exchange.services.identity.customers.record import CustomerDirectory
from exchange.services.identity.kyc import details
from exchange.services.identity.notices.outbox import ACCOUNT, Notice, Outbox
from exchange.services.identity.schema import DECISIONS, NAME_TERMS, PARTIES
from exchange.services.runtime import Context
from exchange.services.runtime.state.store import Store

EDITION_POLL_S = 5.0
ADOPTED = "profiles_adopted"
"""A mark: customers that were approved under an earlier edition have their party data."""


class ReviewDecision(NamedTuple):
    """A KYC reviewer's decision on a customer.

    `note` is for staff and `message` for the customer. The status implies an empty `state`.
    """

    status: str
    reviewer: str
    note: str
    state: str = ""
    message: str = ""
    callback_id: str | None = None


def last_message(db: sa.Connection, customer: int) -> str:
    """What the newest decision says to the customer."""
    own = sa.select(DECISIONS.c.message).filter_by(account_id=customer)
    return db.scalar(own.order_by(DECISIONS.c.id.desc()).limit(1)) or ""


class CustomerLifecycle:
    """Applies KYC decisions to a customer's state, such as approved, restricted or closed.

    Callers hold `deciding` from reading a state until they have changed it.
    """

    def __init__(self, ctx: Context[Config], store: Store, outbox: Outbox) -> None:
        self._ctx, self._store, self._outbox = ctx, store, outbox
        self._customers = CustomerDirectory(ctx)
        self.deciding = asyncio.Lock()

    @property
    def is_strict(self) -> bool:
        """Whether the edition checks details and the order of the states."""
        return bool(default_of(self._ctx.directory.edition, "customer_lifecycle"))

    async def complete_older_records(self) -> None:
        """Add what an earlier release or edition did not store, between other decisions."""
        store = self._store
        for customers in await details.profiles_without(store, NAME_TERMS):
            await store.write(partial(details.index_names, customers))
        while not self.is_strict:  # noqa: ASYNC110 - no event marks a change of edition
            await asyncio.sleep(EDITION_POLL_S)
        if not store.marks.get(ADOPTED):
            for customers in await details.profiles_without(store, PARTIES):
                async with self.deciding:
                    await details.adopt_approved(self._ctx, store, customers)
            await store.write(lambda db: store.save_mark(db, ADOPTED, 1))

    async def decide(self, customer: int, decision: ReviewDecision) -> None:
        """Enforce a decision, record it and notify the customer."""
        ctx, status = self._ctx, decision.status
        before = self._customers.status(customer)
        state = decision.state or self._implied(customer, status)
        if status == APPROVED and self.is_strict:
            await details.adopt_profiles(ctx, self._store, [customer])
        await self.enforce(customer, status, state)

        def save(db: sa.Connection) -> None:
            row = {key: value for key, value in decision._asdict().items() if key != "state"}
            db.execute(DECISIONS.insert().values(account_id=customer, ts_ns=time.time_ns(), **row))
            text = state.replace("_", " ") + ("" if status in {state, SUSPENDED} else f", {status}")
            entry = {"actor": decision.reviewer, "text": text, "note": decision.note}
            activity.add(db, ctx, customer, activity.STATE, **entry)

        await self._store.write(save)
        is_news = status not in {PENDING, before} or (decision.message and not decision.callback_id)
        if is_news and state not in {CLOSED, ERASED}:
            member, account = self._customers.names(customer).values()
            text = f"The identity check of account {account} is now {status}.\n\n{decision.message}"
            notice = Notice(ACCOUNT, f"Identity check {status}", text.strip(), {"status": status})
            await self._outbox.to_account(member, account, notice)

    async def enforce(
        self, customer: int, status: str, state: str, *, was_admitted: bool = False
    ) -> None:
        """Write the replicated record, again if the customer was ported meanwhile."""
        names: dict[str, Any] = {}
        is_applicant = state == RESTRICTED and not (
            was_admitted or self._customers.was_admitted(customer)
        )
        stored = "" if is_applicant or state in {APPLIED, APPROVED} else state
        while names != (present := self._customers.names(customer)):
            names, request = present, SetKycStatusRequest(status=status, state=stored, **present)
            await self._ctx.client.api(AccountGateServiceStub).SetKycStatus(request)
            await self._ctx.sync()

    def _implied(self, customer: int, status: str) -> str:
        if status == APPROVED:
            return APPROVED
        if status == SUSPENDED:
            return RESTRICTED
        if not self._customers.was_admitted(customer):
            return APPLIED
        may_reduce = self._customers.state(customer) != RESTRICTED or status == PENDING
        return IN_REVIEW if may_reduce and self.is_strict else RESTRICTED
