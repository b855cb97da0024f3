"""Users, API keys and sign-in sessions as replicated records, and their verification.

Nodes and gateways run this code on their own copy of the records, so no request waits for a
remote check. Secrets are 256 random bits, which makes one round of SHA-256 a sufficient hash.
"""

from __future__ import annotations

import hashlib
import hmac
import ipaddress
import re
import time
from collections.abc import Iterable

import msgspec

from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Records
from exchange.feeds.refdata.shard_map import ShardMap
from exchange.model.store.namespaces import (
    HISTORIES,
    KEYS,
    LEASES,
    POLICIES,
    REVOCATIONS,
    SESSIONS,
    USERS,
)
from exchange.model.venue.editions import AWAITING_EDITIONS
from exchange.model.venue.venue_settings import EDITION
from exchange.rpc.access.permissions import (
    INVESTOR,
    MEMBER_ROLES,
    READ,
    TRADER,
    UNCHECKED,
    UNCHECKED_TEXT,
    Permission,
    allows,
)
from exchange.rpc.access.principal import ALL_SCOPES, Principal
from exchange.rpc.access.sub_accounts import sub_accounts

KEY_PREFIX, SESSION_PREFIX, TOKEN_FILE_PREFIX = "LK", "LS", "file-"
REPEATED = "repeated"
_CREDENTIAL_ID = re.compile(r"L[KS][0-9a-f]{22}")


class User(msgspec.Struct, frozen=True, omit_defaults=True):
    """A user. `uid` keeps the credentials of a deleted user from working for a namesake."""

    uid: str
    role: str
    member: str = ""
    account: str = ""
    disabled: bool = False


class Credential(msgspec.Struct, frozen=True, omit_defaults=True):
    """An API key, session or invitation of a member, operator or user. Times are Unix seconds.

    `confirmed`: when a session last showed its second factor. An invitation's `operator` issued it.
    """

    sha256: str
    created: float
    member: str = ""
    operator: str = ""
    user: str = ""
    uid: str = ""
    scopes: frozenset[str] = ALL_SCOPES
    expires: float = 0
    networks: tuple[str, ...] = ()
    label: str = ""
    sealed_secret: bytes = b""
    revoked: bool = False
    previous_sha256: str = ""
    previous_expires: float = 0
    public_key: str = ""
    sub_account: str = ""
    confirmed: float = 0

    def matches(self, secret: str) -> bool:
        """Whether this is its secret, or the one that a refresh has just replaced."""
        given = hash_secret(secret)
        return hmac.compare_digest(self.sha256, given) or (
            hmac.compare_digest(self.previous_sha256, given) and time.time() < self.previous_expires
        )


def hash_secret(secret: str) -> str:
    """The stored form of a random secret."""
    return hashlib.sha256(secret.encode("utf-8", "replace")).hexdigest()


def predates_fork(records: Records, version: int) -> bool:
    """Whether a record was written before the newest fork. Such a lease is void."""
    return version < _newest_fork(records)


def _newest_fork(records: Records) -> int:
    return newest_fork_among(key for key, _ in records.items(HISTORIES))


def newest_fork_among(keys: Iterable[str]) -> int:
    """The version at the last fork, given the keys in HISTORIES; 0 without one."""
    return max((int(key) for key in keys if key.isdecimal()), default=0)


def awaits_revocations(edition: bytes, repeated: int, newest_fork: int) -> bool:
    """Whether older credentials wait, given the edition's record and the version of REPEATED."""
    return 0 < repeated < newest_fork and edition in AWAITING_EDITIONS


def waiting_key(namespace: str, key: str) -> str:
    """In REVOCATIONS: a revocation that is applied once the unreadable record is repaired."""
    return f"{namespace}/{key}"


def invalid_token(message: str = "unknown API key or session, or wrong secret") -> ClientFault:
    """The error for a credential that proves nothing."""
    return ClientFault("INVALID_TOKEN", message)


class Identities:
    """Turns credentials into principals. Every refusal is a ClientFault."""

    def __init__(self, records: Records) -> None:
        self.records = records

    def user(self, name: str) -> User | None:
        """The user of that name. Raises UnreadableRecord."""
        return self.records.decoded(USERS, name, User)

    def active_user(self, name: str, uid: str) -> User:
        """The user to whom a credential was issued, if they still have access."""
        user = self.user(name)
        if user is None or user.uid != uid or user.disabled or self._is_waiting(name, USERS):
            raise invalid_token(f"user {name} is disabled or has been removed")
        return user

    def credential(self, key: str) -> Credential | None:
        """The API key or session with that id, valid or not. Raises UnreadableRecord."""
        records = self.records
        return records.decoded(KEYS, key, Credential) or records.decoded(SESSIONS, key, Credential)

    def exists(self, key: str) -> bool:
        """Whether there is an API key or session with that id, readable or not."""
        return bool(self.records.version(KEYS, key) or self.records.version(SESSIONS, key))

    def handles(self, token: str) -> bool:
        """Whether a bearer token is ID:SECRET rather than a token from the token file."""
        key = token.partition(":")[0]
        return bool(_CREDENTIAL_ID.fullmatch(key) or self.exists(key))

    def has_secret(self, token: str) -> bool:
        """Whether ID:SECRET has the right secret, whatever else restricts it."""
        key, _, secret = token.partition(":")
        found = self.credential(key)
        return found is not None and found.matches(secret)

    def verify(self, token: str, address: str) -> Principal:
        """The owner of ID:SECRET, calling from an IP address."""
        if not self.has_secret(token):
            raise invalid_token()
        return self.owner(token.partition(":")[0], address)

    def owner(self, key: str, address: str) -> Principal:
        """The owner of a credential whose secret has been checked."""
        found = self.credential(key)
        if found is None or found.revoked or self._is_waiting(key, KEYS, SESSIONS):
            raise invalid_token("the API key or session has been revoked")
        if found.expires and time.time() >= found.expires:
            raise invalid_token("the API key or session has expired")
        if found.networks and not _is_within(address, found.networks):
            raise invalid_token(f"address {address!r} is not on the allow-list of key {key}")
        member, operator, role, account = found.member, found.operator, "", ""
        if found.user:
            user = self.active_user(found.user, found.uid)
            member, role, account = user.member, user.role, user.account
            operator = "" if role in MEMBER_ROLES else found.user
            if found.sub_account:
                if found.sub_account not in sub_accounts(self.records, member, account):
                    raise invalid_token(f"{found.user} no longer has account {found.sub_account}")
                account = found.sub_account
        scopes = found.scopes
        if self._may_be_revoked(key):
            if not operator:
                raise invalid_token(f"{UNCHECKED_TEXT}; try again later")
            scopes = scopes & {READ} | {UNCHECKED}
        return Principal(member, operator, found.user, role, account, scopes, key, address)

    def check(self, principal: Principal) -> None:
        """Raise unless a principal that was authenticated earlier still has the same rights."""
        if principal.lease:
            name, version = principal.lease
            lease = self.records.get(LEASES, name)
            if lease is not None and lease.version > version:
                raise ClientFault("LEASE_LOST", f"another copy of {name} has taken over")
            if predates_fork(self.records, version) and (lease is not None or self._is_home()):
                raise ClientFault("LEASE_LOST", f"the log has forked since {name} took its lease")
        if principal.credential and not principal.credential.startswith(TOKEN_FILE_PREFIX):
            now = self.owner(principal.credential, principal.address)
            if now.rights != principal.rights or principal.scopes - now.scopes - {UNCHECKED}:
                raise invalid_token(f"the role of {principal.name} has changed; connect again")

    def _may_be_revoked(self, key: str) -> bool:
        """Whether the identity service may know of a revocation that the log has lost."""
        records = self.records
        if not records.count(HISTORIES):
            return False
        edition, fork = records.get(POLICIES, EDITION), _newest_fork(records)
        repeated = records.version(REVOCATIONS, REPEATED)
        if not (edition and awaits_revocations(edition.value, repeated, fork)):
            return False
        return (records.version(KEYS, key) or records.version(SESSIONS, key)) < fork

    def _is_waiting(self, key: str, *namespaces: str) -> bool:
        """Whether a repaired record has yet to be revoked or disabled again."""
        records = self.records
        return bool(records.count(HISTORIES)) and any(
            records.version(REVOCATIONS, waiting_key(namespace, key)) for namespace in namespaces
        )

    def _is_home(self) -> bool:
        """Elsewhere, a lease without a record is the home shard's, and counts that one's events."""
        shards = ShardMap(self.records)
        shards.reload()
        return shards.own == shards.home

    def is_stale(self, principal: Principal) -> bool:
        """Whether `check` refuses a principal."""
        try:
            self.check(principal)
        except ClientFault:
            return True
        return False


def _is_within(address: str, networks: tuple[str, ...]) -> bool:
    try:
        host = ipaddress.ip_address(address)
    except ValueError:
        return False
    host = getattr(host, "ipv4_mapped", None) or host
    return any(host in ipaddress.ip_network(network) for network in networks)


def manages(principal: Principal, user: User) -> bool:
    """Whether the caller may change a user and issue their credentials."""
    if not allows(principal, Permission.USER_ADMIN):
        return False
    is_own = user.member == principal.member and user.role in {TRADER, INVESTOR}
    return is_own or bool(principal.operator)
