"""Sessions: a short-lived access token in a replicated record, and a rotating refresh token.

A refresh token is SESSION:FAMILY:SECRET. The family part stays the same, so any earlier token of
the session is recognised as a reuse, which means that somebody has copied it.
"""

from __future__ import annotations

import secrets
import time
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from exchange.api.v1.access_service_pb2 import RevokeApiKeyRequest
from exchange.api.v1.customer_service_pb2 import LoginSession
from exchange.api.v1.identity_service_pb2 import Session
from exchange.client import ClientError
from exchange.client.errors import ignoring
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.store.namespaces import KEYS, SESSIONS
from exchange.rpc.access.accounts.kyc_status import CLOSED, ERASED
from exchange.rpc.access.identities import (
    SESSION_PREFIX,
    Credential,
    Identities,
    User,
    hash_secret,
    invalid_token,
)
from exchange.rpc.access.permissions import denied
from exchange.rpc.call import Call
from exchange.services.identity.config import Config
from exchange.services.identity.customers.record import CustomerDirectory
from exchange.services.identity.schema import REFRESH_TOKENS as TOKENS
from exchange.services.identity.throttle import client_address
from exchange.services.runtime import Context, Principal
from exchange.services.runtime.state.store import Store

USER_SESSIONS_MAX = 20
OVERLAP_S = 30
"""The previous access token stays valid for this long, for requests that are under way."""


def session_user(ctx: Context[Config], who: Principal) -> User | None:
    """The user behind a session; None for any other credential."""
    is_session = who.credential.startswith(SESSION_PREFIX)
    return Identities(ctx.records).user(who.user) if is_session else None


def signed_in_user(ctx: Context[Config], call: Call) -> User:
    """The calling user. A leaked API key must not be able to take over its owner's login."""
    if user := session_user(ctx, call.principal):
        return user
    raise denied("sign in as a user to do this; an API key is not enough")


class SignInSessions:
    """Opens, refreshes and ends users' sign-in sessions. Refusals are ClientFaults."""

    def __init__(self, ctx: Context[Config], store: Store) -> None:
        self._ctx, self._store = ctx, store
        self._identities = Identities(ctx.records)

    async def open(
        self, user: str, uid: str, sub_account: str = "", ends: float = 0, created: float = 0
    ) -> Session:
        """Start a session for an authenticated user."""
        customers = CustomerDirectory(self._ctx)
        if customer := (found := self._identities.user(user)) and customers.of_user(found):
            with suppress(
                UnreadableRecord
            ):  # it raises an alarm, and the customer can still cancel
                customers.require_state_not(customer, CLOSED, ERASED)
        self._identities.active_user(user, uid)
        await self.end_all(user, keep=USER_SESSIONS_MAX - 1)
        key, family, now = (
            SESSION_PREFIX + secrets.token_hex(11),
            secrets.token_hex(16),
            time.time(),
        )
        token = f"{key}:{family}:{secrets.token_hex(32)}"
        ends = ends or now + self._ctx.config.session_s
        hashes = {"family_hash": hash_secret(family), "token_hash": hash_secret(token)}
        await self._store.execute(
            TOKENS.insert().values(
                session=key, user=user, ends=ends, address=client_address(), **hashes
            )
        )
        new = Credential("", created or now, user=user, uid=uid, sub_account=sub_account)
        return await self._issue(key, new, token, ends)

    async def switch(self, who: Principal, uid: str, sub_account: str) -> Session:
        """Replace a session with one that is bound to another account, and lasts no longer."""
        rows = await self._store.rows(TOKENS.select().filter_by(session=who.credential))
        if not rows:
            raise invalid_token("the session has ended; sign in again")
        created = self.record(who.credential).created
        session = await self.open(who.user, uid, sub_account, rows[0].ends, created)
        await self.end(who.credential)
        return session

    async def refresh(self, token: str) -> Session:
        """Replace both tokens."""
        key, family, *_ = *token.split(":"), ""
        session = self._ctx.records.decoded(SESSIONS, key, Credential)
        own = TOKENS.select().filter_by(session=key, family_hash=hash_secret(family))
        rows = await self._store.rows(own) if session else []
        if session is None or not rows or rows[0].ends <= time.time():
            raise invalid_token("the session has ended; sign in again")
        self._identities.active_user(session.user, session.uid)
        successor = f"{key}:{family}:{secrets.token_hex(32)}"
        if not await self._swap(key, token, successor):
            await self.end(key)
            raise invalid_token("this refresh token was used before, so the session has been ended")
        try:
            return await self._issue(key, session, successor, rows[0].ends)
        except ClientError:
            await self._swap(key, successor, token)  # the client can retry after the outage
            raise

    def record(self, key: str) -> Credential:
        """A session's replicated record."""
        if session := self._ctx.records.decoded(SESSIONS, key, Credential):
            return session
        raise invalid_token("the session has ended; sign in again")

    async def confirm(self, key: str) -> None:
        """Note, where the nodes see it, that the second factor was just shown."""
        value = msgspec.json.encode(replace(self.record(key), confirmed=time.time()))
        await self._ctx.put_record(SESSIONS, key, value, self._ctx.records.version(SESSIONS, key))

    async def listed(self, user: str, current: str = "") -> list[LoginSession]:
        """A user's sessions, newest first."""
        own = TOKENS.select().filter_by(user=user).where(TOKENS.c.ends > time.time())
        found = []
        for row in await self._store.rows(own.order_by(TOKENS.c.ends.desc())):
            session = self._ctx.records.decoded(SESSIONS, row.session, Credential)
            if session and not session.revoked:
                one = LoginSession(
                    id=row.session, address=row.address, current=row.session == current
                )
                one.create_time.FromSeconds(int(session.created))
                one.expire_time.FromSeconds(int(row.ends))
                found.append(one)
        return found

    def working_keys(self, user: str) -> list[str]:
        """The ids of a user's API keys that are neither revoked nor expired."""
        records, now = self._ctx.records, time.time()
        keys = {
            x: records.decoded_or(KEYS, x, Credential, None)
            for x in records.keys_with(KEYS, user=user)
        }
        return [x for x, key in keys.items() if key and not (key.revoked or 0 < key.expires <= now)]

    async def revoke_keys(self, user: str) -> None:
        """Revoke a user's API keys. End the sessions first, which could make more."""
        await self._ctx.sync()
        for key in self.working_keys(user):
            await self._ctx.client.call(RevokeApiKeyRequest(key=key))

    async def end(self, key: str) -> None:
        """End one session everywhere."""
        with ignoring("UNKNOWN_RECORD"):
            await self._ctx.client.delete_record(SESSIONS, key)
        await self._store.execute(TOKENS.delete().filter_by(session=key))
        await self._ctx.sync()

    async def end_all(self, user: str, keep: int = 0, spare: str = "") -> None:
        """End a user's sessions, except the newest `keep` and the one named `spare`."""
        newest_first = TOKENS.select().filter_by(user=user).order_by(TOKENS.c.ends.desc())
        for row in await self._store.rows(newest_first.offset(keep)):
            if row.session != spare:
                await self.end(row.session)

    async def _swap(self, key: str, old: str, new: str) -> int:
        current = TOKENS.update().filter_by(session=key, token_hash=hash_secret(old))
        return await self._store.execute(current.values(token_hash=hash_secret(new)))

    async def _issue(self, key: str, old: Credential, refresh_token: str, ends: float) -> Session:
        ctx, secret, now = self._ctx, secrets.token_hex(32), time.time()
        version = ctx.records.version(SESSIONS, key)
        if old.sha256 and not version:
            raise invalid_token("the session has ended; sign in again")
        new = replace(
            old,
            sha256=hash_secret(secret),
            expires=min(now + ctx.config.access_s, ends),
            previous_sha256=old.sha256,
            previous_expires=min(old.expires, now + OVERLAP_S),
        )
        await ctx.put_record(SESSIONS, key, msgspec.json.encode(new), version)
        return Session(
            user=new.user,
            access_token=f"{key}:{secret}",
            refresh_token=refresh_token,
            expires_in=max(round(new.expires - now), 0),
        )
