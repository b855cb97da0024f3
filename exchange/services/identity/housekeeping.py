"""Removes what has expired, and completes KYC changes that a failover interrupted."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import suppress
from functools import partial

import msgspec
import sqlalchemy as sa

from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.api.v1.policy_service_pb2_grpc import AccountGateServiceStub
from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Records, UnreadableRecord
from exchange.model.enums import Standing
from exchange.model.store.namespaces import (
    APPROVALS,
    CREDENTIAL_CHANGES,
    GATES,
    INVITATIONS,
    KEYS,
    SESSIONS,
    USERS,
)
from exchange.model.units import NS_PER_S
from exchange.rpc.access.accounts.kyc_status import (
    BLOCKING,
    ERASED,
    IN_REVIEW,
    SUSPENDED,
    KycRecord,
    kyc_state,
    kyc_status,
)
from exchange.rpc.access.credential_rule import HOLD_HOURS_MAX, CredentialChange
from exchange.rpc.access.identities import Credential, Identities, User
from exchange.rpc.held_requests import HeldRequest
from exchange.services.identity import removals
from exchange.services.identity.config import Config
from exchange.services.identity.customers.activity import SIGN_IN
from exchange.services.identity.customers.record import CustomerDirectory
from exchange.services.identity.kyc import documents
from exchange.services.identity.notices.outbox import NOTICES_KEPT_S, erase_contact, save_contact
from exchange.services.identity.notices.sms_limits import DAY_S
from exchange.services.identity.schema import (
    ACTIVITY,
    CONTACTS,
    DELIVERIES,
    DOCUMENTS,
    LINKS,
    LOGINS,
    PHONE_CODES,
    RECOVERY_CODES,
    REFRESH_TOKENS,
    SMS_USAGE,
    USED_CHALLENGES,
    WATCHLISTS,
)
from exchange.services.identity.sign_in.passkeys import Passkeys, delete_revoked
from exchange.services.runtime import Context
from exchange.services.runtime.state.store import Store

PERIOD_S = 300.0
KEPT_S = 30 * 86_400
"""How long dead keys and decided approvals stay listed."""

SIGN_INS_KEPT_S = 365 * 86_400
SLICE = 200


class _Expiring(msgspec.Struct):
    """The expiry time and owner of a stored credential or invitation, read to remove it."""

    expires: float = 0
    user: str = ""
    uid: str = ""


async def watch_records(records: Records) -> None:
    """Raise the alarm for an unreadable record before anybody needs it."""
    kinds = dict.fromkeys((KEYS, SESSIONS, INVITATIONS), Credential)
    for namespace, kind in {USERS: User, APPROVALS: HeldRequest, GATES: KycRecord, **kinds}.items():
        for _ in records.watch_in_steps(namespace, kind):
            await asyncio.sleep(0)


async def keep_house(ctx: Context[Config], store: Store) -> None:
    """Sweep until cancelled."""
    while True:
        try:
            await sweep(ctx, store, time.time())
        except ClientError as error:
            ctx.log.warning("housekeeping is postponed: %s", error)
        await asyncio.sleep(PERIOD_S)


async def sweep(ctx: Context[Config], store: Store, now: float) -> None:
    """One pass. An unreadable record raises an alarm, and nothing is deleted because of it."""
    identities = Identities(ctx.records)

    def is_orphan(name: str, uid: str) -> bool:
        user = identities.user(name)
        return bool(name) and (user is None or user.uid != uid)

    async for account in _slowly(ctx.directory.accounts(0)):
        try:
            status, new_status = kyc_status(ctx.records, account.account_id), ""
            if account.reduce_only and kyc_state(ctx.records, account.account_id) == IN_REVIEW:
                continue
        except UnreadableRecord:
            # An unreadable status suspends its account. An unreadable policy must not suspend all.
            has_status = ctx.records.version(GATES, str(account.account_id))
            status = new_status = SUSPENDED if has_status else ""
        if status not in BLOCKING or account.standing != Standing.ACTIVE:
            continue
        if member := ctx.directory.member(account.member_id):
            request = SetKycStatusRequest(
                member=member.name, account=account.name, status=new_status
            )
            if why := ctx.records.unreadable.get((GATES, str(account.account_id))):
                await ctx.notice(f"{member.name}/{account.name} is suspended: {why}")
            await ctx.client.api(AccountGateServiceStub).SetKycStatus(request)
    kept = {SESSIONS: ctx.config.session_s, INVITATIONS: 0, KEYS: KEPT_S, APPROVALS: KEPT_S}
    for namespace, kept_s in kept.items():
        async for key, record in _slowly(ctx.records.items(namespace)):
            with suppress(UnreadableRecord):
                found = ctx.records.decoded(namespace, key, _Expiring)
                if found and (0 < found.expires < now - kept_s or is_orphan(found.user, found.uid)):
                    await ctx.client.delete_record(namespace, key, expected_version=record.version)
    logins = await store.read(lambda db: db.execute(sa.select(LOGINS.c.user, LOGINS.c.uid)).all())
    async for name, uid in _slowly(logins):
        with suppress(UnreadableRecord):
            if is_orphan(name, uid):
                await store.execute(LOGINS.delete().filter_by(user=name, uid=uid))
                await store.execute(RECOVERY_CODES.delete().filter_by(uid=uid))
    contacts = sa.select(*CONTACTS.c["user", "uid", "member", "account"])
    async for row in _slowly(await store.rows(contacts)):
        with suppress(UnreadableRecord):
            name, uid, place = row.user, row.uid, [row.member, row.account]
            if is_orphan(name, uid):
                await store.write(partial(erase_contact, uid=uid))
            elif (user := identities.user(name)) and place != [user.member, user.account]:
                await store.write(partial(save_contact, name=name, user=user))
    await _drop_expired(ctx, store, now)
    await _drop_documents(ctx, store, now)
    await _drop_watchlists(ctx, store)
    await removals.sweep(ctx, store, now)
    await Passkeys(ctx, store).check_host(now)


async def _drop_watchlists(ctx: Context[Config], store: Store) -> None:
    """Those of users who are gone, or whom an older release has erased."""
    identities, customers = Identities(ctx.records), CustomerDirectory(ctx)
    owners = await store.rows(sa.select(WATCHLISTS.c.user, WATCHLISTS.c.uid))
    async for row in _slowly(owners):
        with suppress(UnreadableRecord):
            user = identities.user(row.user)
            if user is None or user.uid != row.uid or _is_erased(customers, user):
                await store.execute(WATCHLISTS.delete().filter_by(uid=row.uid))


def _is_erased(customers: CustomerDirectory, user: User) -> bool:
    try:
        customer = customers.of_user(user)
    except ClientFault:  # the user's account does not exist
        return False
    return bool(customer) and customers.state(customer) == ERASED


async def _drop_documents(ctx: Context[Config], store: Store, now: float) -> None:
    """An older release erases a customer without the documents, and an old backup has them."""
    await store.write(partial(documents.delete_abandoned, now=now), is_routine=True)
    customers, whose = CustomerDirectory(ctx), DOCUMENTS.c.account_id
    holders = await store.read(lambda db: db.scalars(sa.select(whose).distinct()).all())
    async for customer in _slowly(holders):
        with suppress(UnreadableRecord):
            if customers.names(customer) and customers.state(customer) == ERASED:
                await store.write(partial(documents.delete, condition=whose == customer))


async def _drop_expired(ctx: Context[Config], store: Store, now: float) -> None:
    async for key, record in _slowly(ctx.records.items(CREDENTIAL_CHANGES)):
        change = ctx.records.decoded_or(CREDENTIAL_CHANGES, key, CredentialChange, None)
        if change and change.held_since < now - HOLD_HOURS_MAX * 3600:
            await ctx.client.delete_record(CREDENTIAL_CHANGES, key, expected_version=record.version)
    is_old = ACTIVITY.c.ts_ns < int(now - SIGN_INS_KEPT_S) * NS_PER_S
    for expired in (
        ACTIVITY.delete().filter_by(kind=SIGN_IN).where(is_old),
        REFRESH_TOKENS.delete().where(REFRESH_TOKENS.c.ends < now),
        LINKS.delete().where(LINKS.c.expires < now),
        USED_CHALLENGES.delete().where(USED_CHALLENGES.c.kept_until < now),
        delete_revoked(),
        PHONE_CODES.delete().where(PHONE_CODES.c.expires < now),
        SMS_USAGE.delete().where(SMS_USAGE.c.created < now - DAY_S),
        DELIVERIES.delete().where(DELIVERIES.c.created < now - NOTICES_KEPT_S),
    ):
        await store.execute(expired, is_routine=True)


async def _slowly[T](items: Iterable[T]) -> AsyncIterator[T]:
    for count, item in enumerate(list(items), 1):
        yield item
        if count % SLICE == 0:
            await asyncio.sleep(0)
