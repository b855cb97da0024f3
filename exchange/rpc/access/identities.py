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
from exchange.rpc.access.accounts.sub_accounts import sub_accounts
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

KEY_PREFIX = "LK"
SESSION_PREFIX = "LS"
TOKEN_FILE_PREFIX = "file-"  # noqa: S105 - a prefix of ids, not a secret
REPEATED = "repeated"
"""The key in REVOCATIONS that the identity service writes once it has repeated lost revocations."""
_CREDENTIAL_ID = re.compile(r"L[KS][0-9a-f]{22}")


class User(msgspec.Struct, frozen=True, omit_defaults=True):
    """The replicated record of a user: its role, and its member and account if it has them.

    `uid` keeps the credentials of a deleted user from working for a new user of the same name.
    """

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
        digest = hash_secret(secret)
        if hmac.compare_digest(self.sha256, digest):
            return True
        is_previous = hmac.compare_digest(self.previous_sha256, digest)
        return is_previous and time.time() < self.previous_expires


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
    """Whether credentials from before a fork wait until lost revocations have been repeated.

    `edition` is the value of the edition's record, and `repeated` the version of REPEATED.
    """
    return 0 < repeated < newest_fork and edition in AWAITING_EDITIONS


def waiting_key(namespace: str, key: str) -> str:
    """The key in REVOCATIONS of a revocation that waits until its record has been repaired."""
    return f"{namespace}/{key}"


def invalid_token(message: str = "unknown API key or session, or wrong secret") -> ClientFault:
    """The error for a credential that is not valid."""
    return ClientFault("INVALID_TOKEN", message)


class Identities:
    """Verifies API keys and sessions against the replicated records, and finds their owner.

    Every refusal is a ClientFault.
    """

    def __init__(self, records: Records) -> None:
        self.records = records

    def user(self, name: str) -> User | None:
        """The user of that name. Raises UnreadableRecord."""
        return self.records.decoded(USERS, name, User)

    def active_user(self, name: str, uid: str) -> User:
        """The user to whom a credential was issued, if they still have access."""
        user = self.user(name)
        if (
            user is None
            or user.uid != uid
            or user.disabled
            or self._has_waiting_revocation(name, USERS)
        ):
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
        key, _, _ = token.partition(":")
        return bool(_CREDENTIAL_ID.fullmatch(key) or self.exists(key))

    def has_secret(self, token: str) -> bool:
        """Whether ID:SECRET has the right secret, whatever else restricts it."""
        key, _, secret = token.partition(":")
        credential = self.credential(key)
        return credential is not None and credential.matches(secret)

    def verify(self, token: str, address: str) -> Principal:
        """The owner of ID:SECRET, calling from an IP address."""
        if not self.has_secret(token):
            raise invalid_token()
        key, _, _ = token.partition(":")
        return self.owner(key, address)

    def owner(self, key: str, address: str) -> Principal:
        """The owner of a credential whose secret has been checked."""
        credential = self.credential(key)
        if (
            credential is None
            or credential.revoked
            or self._has_waiting_revocation(key, KEYS, SESSIONS)
        ):
            raise invalid_token("the API key or session has been revoked")
        if credential.expires and time.time() >= credential.expires:
            raise invalid_token("the API key or session has expired")
        if credential.networks and not _is_within(address, credential.networks):
            raise invalid_token(f"address {address!r} is not on the allow-list of key {key}")
        member = credential.member
        operator = credential.operator
        role = ""
        account = ""
        if credential.user:
            user = self.active_user(credential.user, credential.uid)
            member = user.member
            role = user.role
            account = user.account
            operator = "" if role in MEMBER_ROLES else credential.user
            if credential.sub_account:
                if credential.sub_account not in sub_accounts(self.records, member, account):
                    raise invalid_token(
                        f"{credential.user} no longer has account {credential.sub_account}"
                    )
                account = credential.sub_account
        scopes = credential.scopes
        if self._may_be_revoked(key):
            if not operator:
                raise invalid_token(f"{UNCHECKED_TEXT}; try again later")
            # Staff may still read while the identity service checks.
            scopes = (scopes & {READ}) | {UNCHECKED}
        return Principal(member, operator, credential.user, role, account, scopes, key, address)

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
            current = self.owner(principal.credential, principal.address)
            lost_scopes = principal.scopes - current.scopes - {UNCHECKED}
            if current.rights != principal.rights or lost_scopes:
                raise invalid_token(f"the role of {principal.name} has changed; connect again")

    def _may_be_revoked(self, key: str) -> bool:
        """Whether the identity service may know of a revocation that the log has lost."""
        records = self.records
        if not records.count(HISTORIES):
            return False
        edition = records.get(POLICIES, EDITION)
        fork = _newest_fork(records)
        repeated = records.version(REVOCATIONS, REPEATED)
        if not (edition and awaits_revocations(edition.value, repeated, fork)):
            return False
        credential_version = records.version(KEYS, key) or records.version(SESSIONS, key)
        return credential_version < fork

    def _has_waiting_revocation(self, key: str, *namespaces: str) -> bool:
        """Whether a repaired record has yet to be revoked or disabled again."""
        records = self.records
        return bool(records.count(HISTORIES)) and any(
            records.version(REVOCATIONS, waiting_key(namespace, key)) for namespace in namespaces
        )

    def _is_home(self) -> bool:
        """Whether these are the home shard's records.

        On another shard, a lease without a record is the home shard's. Its version counts that
        shard's events, so it cannot be compared with a fork here.
        """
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
    is_brokers_own_user = user.member == principal.member and user.role in {TRADER, INVESTOR}
    return is_brokers_own_user or bool(principal.operator)
