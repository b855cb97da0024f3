"""Holds withdrawals after a change of credentials, and reports it to the user and to support."""

from __future__ import annotations

import time
from functools import partial

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.errors import ClientFault
from exchange.feeds.refdata.records import decode_record
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.store.namespaces import CREDENTIAL_CHANGES
from exchange.model.store.record_store import RecordChanged
from exchange.model.units import NS_PER_S
from exchange.rpc.access.credential_rule import CredentialChange, is_in_force
from exchange.rpc.access.identities import User
from exchange.services.identity.config import Config
from exchange.services.identity.customers import activity
from exchange.services.identity.customers.record import CustomerDirectory
from exchange.services.identity.notices.outbox import NOTICES_KEPT_S, Outbox
from exchange.services.identity.schema import ACTIVITY
from exchange.services.runtime import Context, Principal
from exchange.services.runtime.peers.credential_changes import hold_withdrawals
from exchange.services.runtime.state.store import Store

HELD = "For your safety, withdrawals may be held for a while; the Wallet page says until when."
_RECORDS = kinds_of(RecordChanged)


class CredentialChanges:
    """Holds withdrawals after a change of a user's credentials, and reports the change.

    Call `hold` before a change takes effect, and `report` with it.
    """

    def __init__(self, ctx: Context[Config], store: Store, outbox: Outbox) -> None:
        self._ctx, self._store, self._outbox = ctx, store, outbox
        self._customers = CustomerDirectory(ctx)

    async def hold(self, who: Principal, user: User, what: str) -> None:
        """Hold the withdrawals of an investor's account."""
        if user.account:
            await hold_withdrawals(self._ctx, who, f"{user.member}/{user.account}", what)

    async def report(self, who: Principal, user: User, news: str, *, is_held: bool = False) -> None:
        """Mail a change and add it to the history."""
        is_held = is_held and bool(user.account) and is_in_force(self._ctx.directory)
        await self._outbox.warn(user.uid, news, HELD if is_held else "")
        await self.record(who, user, activity.CREDENTIAL, news)

    async def record(self, who: Principal, user: User, kind: str, text: str) -> None:
        """Add to the history of a user."""
        row = {"uid": user.uid, "actor": who.name, "address": who.address, "text": text}
        customer = self._customers.of_user(user)
        await self._store.write(lambda db: activity.add(db, self._ctx, customer, kind, **row))

    async def signed_in(self, who: Principal, user: User, method: str) -> None:
        """Record a sign-in. One from an address that is new for the user is mailed."""
        own = sa.select(ACTIVITY.c.id).filter_by(uid=user.uid, kind=activity.SIGN_IN)
        is_known = await self._store.rows(own.filter_by(address=who.address).limit(1))
        if not is_known and method != "enrolment":
            detail = f"It came from {who.address}. The Account page lists your sessions."
            await self._outbox.warn(user.uid, "New sign-in to your account", detail)
        await self.record(who, user, activity.SIGN_IN, method)

    async def report_logged(self, batch: EventBatch) -> None:
        """Report the changes that the nodes and other services have made."""
        ts_ns = batch.head.ts_ns
        for seq, _, event in batch.of_kinds(_RECORDS):
            if not isinstance(event, RecordChanged) or event.deleted:
                continue
            if (record := event.record).namespace != CREDENTIAL_CHANGES:
                continue
            member, _, account = record.key.partition("/")
            try:
                change = decode_record(record.namespace, record.key, record.value, CredentialChange)
                if not change.news:
                    continue
                await self._ctx.home.sync()
                customer = self._customers.named(member, account)
            except ClientFault as fault:
                self._ctx.log.warning("the change in event %s is not reported: %s", seq, fault)
                continue
            cause = f"change/{seq}/{ts_ns}"
            if time.time() - ts_ns / NS_PER_S < NOTICES_KEPT_S:  # else a replay would mail it again
                notice = self._outbox.warning(change.news, HELD if change.held_since else "")
                await self._outbox.to_account(member, account, replace(notice, id=cause))
            row = {"actor": change.actor, "text": change.news, "cause": cause, "ts_ns": ts_ns}
            add = partial(activity.add, ctx=self._ctx, customer=customer, kind=activity.CREDENTIAL)
            await self._store.write(partial(add, **row))
