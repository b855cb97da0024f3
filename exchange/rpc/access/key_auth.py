"""gRPC authentication by API key or session, and calls that a service makes for someone else."""

from __future__ import annotations

import json
from functools import lru_cache

import msgspec

from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Records, UnreadableRecord
from exchange.rpc.access.auth import (
    PEER_KEY,
    AuthContext,
    Authenticator,
    Metadata,
    TokenAuthenticator,
    bearer_token,
    require_same_name,
)
from exchange.rpc.access.identities import Identities
from exchange.rpc.access.permissions import Permission, require
from exchange.rpc.access.principal import NOBODY, Principal

DELEGATION_KEY = "lockstep-service"


class Delegation(msgspec.Struct, frozen=True):
    """The gRPC metadata of a service's call: its name, its lease, and any client it acts for."""

    gateway: str
    lease: tuple[str, int] | None = None
    principal: Principal | None = None

    def metadata(self) -> tuple[str, str]:
        """As a gRPC metadata pair, which must be ASCII."""
        return DELEGATION_KEY, json.dumps(msgspec.to_builtins(self), separators=(",", ":"))


class KeyAuthenticator:
    """An authenticator for API keys and sign-in sessions. It leaves other callers to `inner`."""

    def __init__(self, inner: Authenticator) -> None:
        self.inner = inner
        self.identities = Identities(Records())
        self._has_records = False

    @property
    def mode(self) -> str:
        """The mode of the inner authenticator."""
        return self.inner.mode

    def use(self, records: Records) -> None:
        """Verify against these records from now on."""
        self.identities.records = records
        self._has_records = True

    def is_known(self, metadata: Metadata) -> bool:
        """Whether a call may skip the queue of unauthenticated calls."""
        token = bearer_token(metadata)
        key, _, _ = token.partition(":")
        try:
            credential = self.identities.credential(key)
        except UnreadableRecord:
            return False
        if credential is not None:
            return not credential.revoked and self.identities.has_secret(token)
        return isinstance(self.inner, TokenAuthenticator) and self.inner.is_known(metadata)

    def may_be_behind(self, metadata: Metadata) -> bool:
        """Whether newer records might have the caller's credential, or that of its client."""
        identities = self.identities
        token = bearer_token(metadata)
        if identities.handles(token) and not identities.has_secret(token):
            return True
        if DELEGATION_KEY not in metadata:
            return False
        try:  # The caller is not authenticated yet, so its header must not enter the cache.
            client = msgspec.json.decode(metadata[DELEGATION_KEY], type=Delegation).principal
        except msgspec.DecodeError:
            return False  # `principal` refuses it.
        key = client.credential if client else ""
        return identities.handles(key) and not identities.exists(key)

    def principal(
        self, metadata: Metadata, peer: AuthContext, *, is_operator_call: bool
    ) -> Principal:
        """The caller, or the principal for whom a service calls."""
        token = bearer_token(metadata)
        if token and self.identities.handles(token):
            if not self._has_records:  # An arbiter has none, but still answers public calls.
                return NOBODY
            address = str(metadata.get(PEER_KEY, ""))
            caller = require_same_name(self.identities.verify(token, address), metadata)
        else:
            caller = self.inner.principal(metadata, peer, is_operator_call=is_operator_call)
        if DELEGATION_KEY not in metadata:
            return caller
        require(caller, Permission.SERVICE)
        acting = _delegate(caller, metadata[DELEGATION_KEY])
        if self._has_records:
            self.identities.check(acting)
        return acting


@lru_cache(maxsize=4096)
def _delegate(caller: Principal, header: str | bytes) -> Principal:
    """The principal of a service's call: the client that it acts for, or else the service."""
    try:
        delegation = msgspec.json.decode(header, type=Delegation)
    except msgspec.DecodeError as error:
        raise ClientFault("INVALID_PRINCIPAL", f"{DELEGATION_KEY}: {error}") from error
    acting = delegation.principal or caller
    return acting._replace(
        gateway=delegation.gateway, lease=delegation.lease, is_service=delegation.principal is None
    )
