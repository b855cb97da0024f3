"""Listen keys: short-lived secrets that name a user data stream.

Each API key has at most one for spot and one for futures, in replicated records, so every copy of
the service accepts them. A record holds a nonce, not the listen key, which derives from the nonce
and the API key's hash.
"""

from __future__ import annotations

import asyncio
import hmac
import secrets
import time
from contextlib import suppress
from typing import Any

import msgspec

from exchange.client import ClientError
from exchange.client.errors import ignoring
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.store.namespaces import LISTEN_KEYS as NAMESPACE
from exchange.rpc.access.identities import Identities, hash_secret
from exchange.services.runtime import Context, Principal
from exchange.services.web.problems import Problem
from exchange.services.web.streaming.hub import WebSocketHub

LIFETIME_S = 3600
SLACK_S = 60
"""Added to the lifetime, so that frequent extensions need no write."""

RECHECK_S = 0.5
NAME_CHARS, PROOF_CHARS = 24, 36


class ListenKeyRecord(msgspec.Struct, frozen=True, omit_defaults=True):
    """The stored record of a Binance listen key.

    `rights` are those of the API key when it was issued.
    """

    credential: str
    rights: tuple[str, ...]
    nonce: str
    expires: int
    is_futures: bool = False


class ListenKeys:
    """Issues the listen keys of Binance's user data streams, and ends their connections."""

    def __init__(self, ctx: Context[Any], hub: WebSocketHub) -> None:
        self._ctx, self._hub = ctx, hub
        self._streaming: set[tuple[str, Principal]] = set()
        ctx.spawn(self._keep_checking())

    async def issue(self, owner: Principal, *, is_futures: bool = False) -> str:
        """The owner's key, valid for at least LIFETIME_S from now."""
        ctx, name = self._ctx, _name(owner.credential, is_futures=is_futures)
        await ctx.auth.catch_up()
        while True:
            grant, expires = self._grant(name), int(time.time()) + LIFETIME_S + SLACK_S
            if grant is None or grant.rights != owner.rights:
                grant = ListenKeyRecord(
                    owner.credential, owner.rights, secrets.token_hex(16), 0, is_futures
                )
            if grant.expires > expires - SLACK_S:
                return self._key(grant)
            value = msgspec.json.encode(msgspec.structs.replace(grant, expires=expires))
            with ignoring("VERSION_MISMATCH"):  # else another copy came first
                await ctx.client.put_record(
                    NAMESPACE, name, value, expected_version=ctx.records.version(NAMESPACE, name)
                )
            await ctx.home.sync()

    async def of_futures(self, owner: Principal) -> str:
        """The owner's futures key, which requests do not name."""
        await self._ctx.auth.catch_up()
        if (grant := self._grant(_name(owner.credential, is_futures=True))) is None:
            raise _unknown()
        return self._key(grant)

    async def check(self, key: str, caller: Principal) -> None:
        """Raise unless this is the caller's listen key."""
        if (await self._find(key)).credential != caller.credential:
            raise _unknown()

    async def owner(self, key: str, address: str) -> Principal:
        """The owner of a key whose stream is about to be read from an IP address."""
        grant = await self._find(key)
        owner = await self._ctx.auth.key_only(grant.credential, address)
        if owner.rights != grant.rights:
            raise _unknown()
        self._streaming.add((key, owner))
        return owner

    async def end(self, key: str) -> None:
        """End a key and close its connections."""
        try:
            await self._ctx.client.delete_record(NAMESPACE, key[:NAME_CHARS])
        except ClientError as error:
            await self._ctx.home.sync()
            if self._valid(key):
                raise
            raise _unknown() from error
        await self._ctx.home.sync()
        self._close_ended()

    async def _find(self, key: str) -> ListenKeyRecord:
        if len(key) == NAME_CHARS + PROOF_CHARS:
            await self._ctx.auth.catch_up()  # another copy may have just issued or ended it
        if (grant := self._valid(key)) is None:
            raise _unknown()
        return grant

    def _valid(self, key: str) -> ListenKeyRecord | None:
        grant = self._grant(key[:NAME_CHARS]) if key.isascii() else None
        return grant if grant and hmac.compare_digest(self._key(grant), key) else None

    def _grant(self, name: str) -> ListenKeyRecord | None:
        grant = self._ctx.records.decoded(NAMESPACE, name, ListenKeyRecord)
        return grant if grant and grant.expires > time.time() else None

    def _key(self, grant: ListenKeyRecord) -> str:
        found = None
        with suppress(UnreadableRecord):  # its owner is refused anyway
            found = Identities(self._ctx.records).credential(grant.credential)
        proof = hmac.digest(found.sha256.encode() if found else b"", grant.nonce.encode(), "sha256")
        return _name(grant.credential, is_futures=grant.is_futures) + proof.hex()[:PROOF_CHARS]

    async def _keep_checking(self) -> None:
        while True:
            await asyncio.sleep(RECHECK_S)
            self._close_ended()

    def _close_ended(self) -> None:
        for key, owner in list(self._streaming):
            if not self._valid(key):
                topics = self._hub.named_like(f"{key}/", owner)
                for peer in (peer for topic in topics for peer in topic.peers()):
                    self._hub.disconnect(peer, _unknown())
                if not topics:
                    self._streaming.discard((key, owner))


def is_for_futures(key: str, owner: Principal) -> bool:
    """Whether a valid key names the stream of the futures API."""
    return key.startswith(_name(owner.credential, is_futures=True))


def _name(credential: str, *, is_futures: bool) -> str:
    return hash_secret(f"{credential} futures" if is_futures else credential)[:NAME_CHARS]


def _unknown() -> Problem:
    detail = "no such listenKey; POST /api/v3/userDataStream or /fapi/v1/listenKey for a new one"
    return Problem(400, "UNKNOWN_LISTEN_KEY", detail)
