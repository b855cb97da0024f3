"""Authentication of a gateway's clients, against the process's copy of the credentials."""

from __future__ import annotations

import asyncio
import hmac
import math
import ssl
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import msgspec

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.client import ClientError, UnavailableError
from exchange.config.node_config import TlsConfig
from exchange.errors import ClientFault
from exchange.model.store.namespaces import KEYS
from exchange.rpc.access.access_log import AccessLog, RequestOrigin
from exchange.rpc.access.auth import (
    CertificateAuthenticator,
    OpenAuthenticator,
    TokenAuthenticator,
    TokenRow,
)
from exchange.rpc.access.identities import TOKEN_FILE_PREFIX, hash_secret, invalid_token
from exchange.rpc.access.key_auth import KeyAuthenticator
from exchange.rpc.access.permissions import READ
from exchange.rpc.access.principal import Principal
from exchange.rpc.access.public_keys import is_signed
from exchange.rpc.access.tls.tls_context import certificate_owner
from exchange.services.runtime.access.revoked_certificates import RevokedCertificates
from exchange.services.runtime.cluster.connections import ClusterConnection, log
from exchange.services.runtime.cluster.reference_data import ReferenceData

RECHECK_S = 1.0
SYNC_S = 2.0
SECRETS_MAX = 100_000
VERIFIED_MAX = 20_000


class CredentialVerifier:
    """Checks clients' credentials against the cluster's, and ends sessions when they lapse."""

    def __init__(self, link: ClusterConnection, reference: ReferenceData, tls: TlsConfig) -> None:
        self.link = link
        self.reference = reference
        self.keys = KeyAuthenticator(TokenAuthenticator([]))
        self.keys.use(reference.directory.records)
        self.authenticator = RevokedCertificates(self.keys, link.nodes, tls)
        self.watchers: dict[Principal, dict[object, Callable[[ClientFault], None]]] = {}
        self.secrets: dict[str, bytes] = {}
        self.certificates: dict[str, bytes] = {}
        self.file_tokens: dict[str, Principal] = {}
        self.crl_alarm = ""
        self._token_owners: dict[str, Principal] = {}
        link.on_tokens = self._learn

    def check(self, principal: Principal) -> None:
        """Raise ClientFault unless a principal is still valid."""
        credential = principal.credential
        if pem := self.certificates.get(credential):
            self.authenticator.check(pem)
        elif credential.startswith(TOKEN_FILE_PREFIX):
            owner = self._token_owners.get(credential)
            if owner is None or owner.rights != principal.rights:
                raise invalid_token("the token has been removed from the token file")
        self.keys.identities.check(principal)

    async def keep_checking(self) -> None:
        """End the sessions of revoked and expired credentials, until cancelled."""
        while True:
            await asyncio.sleep(RECHECK_S)
            self.crl_alarm = self.authenticator.alarm(time.time())
            self._recheck()
            self.authenticator.recheck()

    def _recheck(self) -> None:
        for principal in list(self.watchers):
            try:
                self.check(principal)
            except ClientFault as fault:
                log.info("ending the sessions of %s: %s", principal.name, fault)
                for callback in self.watchers.pop(principal).values():
                    asyncio.get_running_loop().call_soon(callback, fault)

    def _learn(self, answer: pb.HeartbeatResponse) -> None:
        rows = [msgspec.convert(row, TokenRow, from_attributes=True) for row in answer.tokens]
        strict = TokenAuthenticator(rows, CertificateAuthenticator())
        self.keys.inner = OpenAuthenticator() if answer.auth_mode == "open" else strict
        self.file_tokens = {
            row.sha256.lower(): Principal(
                member=row.name if row.role == "member" else "",
                operator=row.name if row.role == "operator" else "",
                credential=TOKEN_FILE_PREFIX + hash_secret(row.sha256)[:16],
            )
            for row in rows
        }
        self._token_owners = {owner.credential: owner for owner in self.file_tokens.values()}
        self._recheck()


class _CachedToken(msgspec.Struct, gc=False):
    """A cached token check: the token's owner, until a record changes or something expires."""

    principal: Principal
    changes: int
    until_s: float


class Authentication:
    """Authenticates a gateway's clients by token, signature or certificate; it is `ctx.auth`.

    Refusals raise ClientFault and are audited; `address` is the client's IP.
    """

    def __init__(self, verifier: CredentialVerifier, access_log: AccessLog) -> None:
        self._verifier = verifier
        self._identities = verifier.keys.identities
        self._access_log = access_log
        self._verified: dict[tuple[str, str], _CachedToken] = {}

    @property
    def is_open(self) -> bool:
        """Whether the cluster trusts the names that its callers give."""
        return self._verifier.keys.mode == "open"

    async def bearer(self, token: str, address: str = "") -> Principal:
        """The owner of KEY:SECRET, a session token, or a token from the nodes' token file."""
        identities = self._identities
        caller, changes, now = (
            (hash_secret(token), address),
            identities.records.changes,
            time.time(),
        )
        known = self._verified.get(caller)
        if known is not None and known.changes == changes and now < known.until_s:
            return known.principal
        key, _, secret = token.partition(":")
        if (found := identities.credential(key)) and found.matches(secret):
            with self._audited(key, address):
                principal = identities.owner(key, address)
            if len(self._verified) >= VERIFIED_MAX:
                self._verified.clear()
            ends = [end for end in (found.expires, found.previous_expires) if end > now]
            self._verified[caller] = _CachedToken(principal, changes, min(ends, default=math.inf))
            return principal
        if identities.handles(token):
            await self.catch_up()
            with self._audited(key, address):
                return identities.verify(token, address)
        with self._audited("", address):
            if not token:
                raise ClientFault("NOT_AUTHENTICATED", "give an API key as KEY:SECRET")
            owner = self._verifier.file_tokens.get(hash_secret(token))
            if owner is None:
                raise invalid_token()
            return owner._replace(address=address)

    async def signed(
        self, key: str, payload: bytes, signature: str, address: str = ""
    ) -> Principal:
        """The owner of a key, given a signature of `payload`.

        That is the hex HMAC-SHA256 under its secret, or base64 if it has a public key.
        """
        principal = await self._key_owner(key, address)
        with self._audited(key, address):
            if (found := self._identities.credential(key)) and found.public_key:
                if not is_signed(found.public_key, payload, signature):
                    raise invalid_token("the signature does not match the request")
                return principal
            try:
                given = bytes.fromhex(signature)
            except ValueError:
                raise invalid_token("the signature must be 64 hex digits") from None
            secret = await self._secret(key, payload, given)
            if not hmac.compare_digest(hmac.digest(secret, payload, "sha256"), given):
                raise invalid_token("the signature does not match the request")
        return principal

    async def key_only(self, key: str, address: str = "") -> Principal:
        """Read access to a member's data for a key id alone, as Binance listen keys need."""
        owner = await self._key_owner(key, address)
        if not owner.member:
            raise invalid_token("this needs the key of a member")
        return owner._replace(scopes=frozenset({READ}))

    def admit(self, transport: asyncio.Transport, address: str = "") -> None:
        """Refuse a connection with a revoked client certificate, and cut it if that happens later.

        Every listener that uses `ctx.tls()` calls this, whatever other credentials it asks for.
        """
        try:
            self._verifier.authenticator.admit(transport)
        except ClientFault:
            with self._audited("", address):
                raise

    def certificate(self, connection: ssl.SSLObject | None, address: str = "") -> Principal:
        """The member:NAME or operator:NAME of a verified client certificate."""
        with self._audited("", address):
            fields = connection.getpeercert() if connection else None
            if connection is None or not fields:
                raise ClientFault("NOT_AUTHENTICATED", "give an API key or a client certificate")
            owner = certificate_owner(fields)
            if not owner.name:
                raise ClientFault("NOT_AUTHENTICATED", "the certificate has no member:NAME")
            pem = ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"")
            credential = TOKEN_FILE_PREFIX + hash_secret(pem)[:16]
            self._verifier.certificates[credential] = pem.encode()
            principal = owner._replace(credential=credential, address=address)
            self.check(principal)
            return principal

    def check(self, principal: Principal) -> None:
        """Raise if a principal has been revoked, has expired or has another role now."""
        self._verifier.check(principal)

    def watch(
        self, principal: Principal, on_revoked: Callable[[ClientFault], None]
    ) -> Callable[[], None]:
        """Call back once, within a second of `check` failing. Returns a function that cancels."""
        watchers, handle = self._verifier.watchers, object()
        watchers.setdefault(principal, {})[handle] = on_revoked

        def stop() -> None:
            if watchers.get(principal, {}).pop(handle, None) and not watchers[principal]:
                del watchers[principal]

        return stop

    async def catch_up(self) -> None:
        """Fetch credentials issued a moment ago. In an outage the local copy has to do."""
        with suppress(TimeoutError, UnavailableError):
            async with asyncio.timeout(SYNC_S):
                await self._verifier.reference.sync()

    async def _key_owner(self, key: str, address: str) -> Principal:
        records = self._identities.records
        if records.get(KEYS, key) is None and self._identities.handles(key):
            await self.catch_up()
        with self._audited(key, address):
            if records.get(KEYS, key) is None:
                raise invalid_token()
            return self._identities.owner(key, address)

    async def _secret(self, key: str, payload: bytes, signature: bytes) -> bytes:
        secrets, found = self._verifier.secrets, self._identities.credential(key)
        if found is not None and found.sha256 in secrets:
            return secrets[found.sha256]
        request = pb.VerifySignatureRequest(key=key, payload=payload, signature=signature)
        try:
            api = self._verifier.link.client.api(RuntimeServiceStub)
            secret: str = (await api.VerifySignature(request)).secret
        except ClientError as error:
            if error.reason not in {"INVALID_TOKEN", "FAILED_PRECONDITION"}:
                raise
            raise invalid_token(error.message) from None
        if len(secrets) >= SECRETS_MAX:
            secrets.clear()
        return secrets.setdefault(hash_secret(secret), secret.encode())

    @contextmanager
    def _audited(self, key: str, address: str) -> Iterator[None]:
        try:
            yield
        except ClientFault as fault:
            # An unknown id may be a secret typed into the wrong field.
            who = Principal(credential=key if self._identities.exists(key) else "")
            origin = RequestOrigin(self._access_log, who, address, "authenticate")
            origin.record("refusal", f"{fault.reason}: {fault.message}")
            raise
