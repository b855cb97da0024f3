"""AccessService: API keys. The calls about users are in `user_servicer.py`."""

from __future__ import annotations

import ipaddress
import secrets
import time
from collections.abc import Sequence

from msgspec.structs import replace

from exchange.api.v1 import access_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.store.namespaces import KEYS
from exchange.node_api.ouch.logins import login_of
from exchange.node_api.policies.credentials import log_change
from exchange.node_api.servicers.access.user_servicer import (
    UserServicer,
    check_name,
    contains,
    derived_id,
)
from exchange.rpc.access.credential_rule import require_confirmation
from exchange.rpc.access.identities import (
    KEY_PREFIX,
    SESSION_PREFIX,
    Credential,
    User,
    hash_secret,
    manages,
)
from exchange.rpc.access.permissions import (
    OPERATE,
    OPERATOR,
    READ,
    TRADE,
    TRADER,
    Permission,
    allows,
    denied,
)
from exchange.rpc.access.principal import ALL_SCOPES, Principal
from exchange.rpc.access.public_keys import checked_pem, key_type
from exchange.rpc.access.sealed_secrets import SecretBox
from exchange.rpc.call import Call
from exchange.rpc.managed_records import record_page, write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import named_member

NETWORKS_MAX = 20
LABEL_CHARS_MAX = 100
RETRY_S = 300


class AccessServicer(UserServicer):
    """The gRPC servicer that creates, rotates, revokes and lists API keys."""

    def __init__(self, core: Core, secret_box: SecretBox) -> None:
        super().__init__(core)
        self._secret_box = secret_box
        self._salt = secrets.token_hex()  # a key id opens listen keys, so it must not be guessable

    async def CreateApiKey(
        self, request: pb.CreateApiKeyRequest, call: Call
    ) -> pb.CreateApiKeyResponse:
        self._core.refuse_commands()
        if bool(request.member or request.operator) == bool(request.user):
            raise invalid("member", "name the owner: either a user, or a member or operator")
        if len(request.label) > LABEL_CHARS_MAX or not request.label.isprintable():
            raise invalid("label", f"must be at most {LABEL_CHARS_MAX} printable characters")
        user, now = self._identities.user(request.user), time.time()
        if request.user and user is None:
            self._managed(request.user, call.principal)
        wanted = Credential(
            sha256="",
            created=now,
            member=request.member,
            operator=request.operator,
            user=request.user,
            uid=user.uid if user else "",
            scopes=_scopes(request.scopes, user.member if user else request.member),
            expires=now + request.lifetime_s if request.lifetime_s else 0,
            networks=_networks(request.allowed_networks),
            label=request.label,
            public_key=request.public_key and checked_pem(request.public_key),
        )
        if user and call.principal.account not in {"", user.account}:
            wanted = replace(wanted, sub_account=call.principal.account)
        if not self._may_change(call.principal, wanted):
            raise denied("sign in to create your own keys, or ask your broker or an admin")
        if request.member:
            named_member(self._core.directory, request.member)
            if OPERATE in wanted.scopes and not request.operator:
                raise invalid("scopes", "a member's key cannot operate; create one for a user")
        if request.operator:
            check_name(request.operator, "operator")
        secret, made = await self._issue(call, request.request_id, wanted)
        header = response_header(self._core)
        done = pb.CreateApiKeyResponse(header=header, key=made.key, secret=secret, api_key=made)
        if secret:
            done.ouch_username, done.ouch_password = login_of(made.key, secret)
        return done

    async def RotateApiKey(
        self, request: pb.RotateApiKeyRequest, call: Call
    ) -> pb.RotateApiKeyResponse:
        """Issue a successor with the same settings and lifetime, then let the old key expire."""
        old, now = self._key(request.key, call.principal), time.time()
        if old.revoked:
            raise ClientFault("FAILED_PRECONDITION", f"key {request.key} is revoked; create one")
        if old.public_key:
            advice = "create a key with a new public key, then revoke this one"
            raise ClientFault("FAILED_PRECONDITION", f"key {request.key} has no secret; {advice}")
        wanted = replace(old, created=now, expires=old.expires and now + old.expires - old.created)
        secret, made = await self._issue(call, request.request_id, wanted)
        old, end = self._key(request.key, call.principal), now + request.grace_s
        old = replace(old, expires=min(old.expires or end, end))
        await write_record(self._core, call, KEYS, request.key, old)
        header = response_header(self._core)
        done = pb.RotateApiKeyResponse(header=header, key=made.key, secret=secret, api_key=made)
        done.ouch_username, done.ouch_password = login_of(made.key, secret)
        return done

    async def RevokeApiKey(
        self, request: pb.RevokeApiKeyRequest, call: Call
    ) -> pb.RevokeApiKeyResponse:
        """Revoke a key. Repeating this changes nothing."""
        found = self._key(request.key, call.principal)
        if not found.revoked:
            found = replace(found, revoked=True, sealed_secret=b"", expires=time.time())
            await write_record(self._core, call, KEYS, request.key, found)
        header = response_header(self._core)
        return pb.RevokeApiKeyResponse(header=header, api_key=self._message(request.key, found))

    async def ListApiKeys(
        self, request: pb.ListApiKeysRequest, call: Call
    ) -> pb.ListApiKeysResponse:
        """The caller's own keys, and those of the users it may see."""
        principal = call.principal
        reads_users = allows(principal, Permission.USER_READ)

        def row(key: str) -> pb.ApiKey | None:
            found = self._identities.credential(key)
            if found is None or request.user not in {"", found.user}:
                return None
            owner = self._owner(found)
            is_own = key == principal.credential or (owner.uid and found.user == principal.user)
            is_visible = reads_users and (principal.operator or owner.member == principal.member)
            is_wanted = (is_own or is_visible) and request.member in {"", owner.member}
            texts = key, found.label, found.user, found.operator, owner.member
            return (
                self._message(key, found)
                if is_wanted and contains(request.search, *texts)
                else None
            )

        user = request.user or ("" if reads_users else principal.user)
        keys, token = await record_page(
            self._core, KEYS, request, row, **{"user": user} if user else {}
        )
        header = response_header(self._core)
        return pb.ListApiKeysResponse(header=header, api_keys=keys, next_page_token=token)

    async def _issue(
        self, call: Call, request_id: str, wanted: Credential
    ) -> tuple[str, pb.ApiKey]:
        key = KEY_PREFIX + derived_id(call, request_id and self._salt + request_id)
        secret = secrets.token_hex(32)
        if first := self._identities.credential(key):
            times = {"created": first.created, "expires": first.expires}
            again = replace(wanted, sha256=first.sha256, sealed_secret=first.sealed_secret, **times)
            if again != first or wanted.created - first.created > RETRY_S:
                raise ClientFault("ALREADY_EXISTS", f"request id {request_id!r} made key {key}")
            wanted = first
        require_confirmation(self._core.directory, call.principal, "create an API key")
        self._count_creation(call.principal)
        if first is None:
            held_for = "" if wanted.scopes == {READ} else "API keys"
            await log_change(
                self._core, call, self._owner(wanted), "An API key was created", held_for
            )
            if call.principal.account:  # a password reset may have ended the session meanwhile
                self._identities.check(call.principal)
        # Nobody gets the secret of a key pair, but its listen keys derive from the hash.
        sealed = b"" if wanted.public_key else self._secret_box.seal(secret, key)
        made = replace(wanted, sha256=hash_secret(secret), sealed_secret=sealed)
        await write_record(self._core, call, KEYS, key, made)
        return "" if made.public_key else secret, self._message(key, made)

    def _key(self, key: str, principal: Principal) -> Credential:
        self._core.refuse_commands()
        found = self._identities.records.decoded(KEYS, key, Credential)
        if found is None or not self._may_change(principal, found):
            shown = key.partition(":")[0]
            raise ClientFault(
                "NOT_FOUND", f"you manage no API key {shown!r}; give an id from `exctl apikey list`"
            )
        return found

    def _owner(self, key: Credential) -> User:
        """The key's user, or a stand-in without a uid for any other owner."""
        user = self._identities.user(key.user)
        if user is not None and user.uid == key.uid:
            return user
        return User("", TRADER if key.member and not key.operator else OPERATOR, key.member)

    # Self-service needs a session, or a leaked key could issue one that outlives its revocation.
    def _may_change(self, principal: Principal, key: Credential) -> bool:
        owner = self._owner(key)
        is_own = bool(owner.uid) and key.user == principal.user
        is_signed_in = principal.credential.startswith(SESSION_PREFIX)
        return (is_own and is_signed_in) or manages(principal, owner)

    def _message(self, key: str, found: Credential) -> pb.ApiKey:
        owner = self._owner(found)
        state = "expired" if 0 < found.expires <= time.time() else "active"
        message = pb.ApiKey(
            key=key,
            member=owner.member,
            operator=found.operator,
            user=found.user,
            scopes=[scope for scope in (READ, TRADE, OPERATE) if scope in found.scopes],
            label=found.label,
            allowed_networks=found.networks,
            state="revoked" if found.revoked or found.uid != owner.uid else state,
            can_sign=bool(found.sealed_secret),
            key_type=key_type(found.public_key),
            sub_account=found.sub_account or None,
        )
        message.create_time.FromSeconds(int(found.created))
        if found.expires:
            message.expire_time.FromSeconds(int(found.expires))
        return message


def _scopes(given: Sequence[str], member: str) -> frozenset[str]:
    scopes = {scope.strip().lower() for scope in given} or {TRADE if member else OPERATE}
    if unknown := scopes - ALL_SCOPES:
        raise invalid("scopes", f"{min(unknown)!r} is not one of read, trade, operate")
    return frozenset({READ, *scopes})


def _networks(given: Sequence[str]) -> tuple[str, ...]:
    if len(given) > NETWORKS_MAX:
        raise invalid("allowed_networks", f"{len(given)} are more than {NETWORKS_MAX}")
    try:
        return tuple(str(ipaddress.ip_network(text.strip(), strict=False)) for text in given)
    except ValueError as error:
        raise invalid("allowed_networks", f"{error}; write 192.0.2.7 or 192.0.2.0/24") from error
