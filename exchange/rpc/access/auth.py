"""Authenticate callers by open metadata, bearer token or client certificate.

| mode        | proof                                            | where                           |
|-------------|--------------------------------------------------|---------------------------------|
| open        | `lockstep-member` / `lockstep-operator` metadata | loopback only (node_config.py)  |
| token       | `authorization: Bearer TOKEN`                    | `auth.token_file`               |
| certificate | `member:NAME` / `operator:NAME` in SAN or CN     | `tls.client_ca_file`            |

Open mode trusts the metadata and defaults the operator to "local", unless a client CA is set. A
token takes precedence over a certificate. Metadata that contradicts the credential is refused.

The token file is TOML, and only the node should be able to read it. Two entries may share a name,
so that a token can be rotated without a gap. A running node reloads the file (`token_watch.py`).

    [[token]]
    name = "m1"
    role = "member"            # or "operator"
    sha256 = "64 hex digits: printf %s TOKEN | sha256sum"
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Literal, Protocol
from urllib.parse import unquote

import msgspec

from exchange.errors import ClientFault, OperatorFault
from exchange.files.documents import load
from exchange.model.market.instrument import NAME_PATTERN
from exchange.rpc.access.principal import NOBODY, Principal

MEMBER_KEY = "lockstep-member"
OPERATOR_KEY = "lockstep-operator"
AUTHORIZATION_KEY = "authorization"
PEER_KEY = ":peer"
"""The caller's IP address, which the server adds to the metadata."""

LOCAL_OPERATOR = "local"
BEARER = "bearer "
TOKEN_BYTES_MAX = 4096
CERTIFICATE_KEYS = ("x509_subject_alternative_name", "x509_common_name")

Metadata = Mapping[str, str | bytes]
AuthContext = Mapping[str, Iterable[bytes]]


class Authenticator(Protocol):
    """The interface that identifies the caller of a gRPC call from its metadata and certificate."""

    @property
    def mode(self) -> str:
        """open, token or certificate, as GetStatus shows it."""

    def principal(
        self, metadata: Metadata, peer: AuthContext, *, is_operator_call: bool
    ) -> Principal:
        """The caller; NOBODY without credentials. Raises ClientFault for invalid ones."""


class TokenRow(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One entry of the token file: a bearer token's hash, and the name and role of its owner."""

    name: str
    role: Literal["member", "operator"]
    sha256: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-fA-F]{64}\Z")]


class TokenFile(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The TOML file that lists the bearer tokens which a node accepts."""

    token: list[TokenRow]


class OpenAuthenticator:
    """An authenticator that accepts the names in a call's metadata without proof. Loopback only."""

    mode = "open"

    def principal(
        self, metadata: Metadata, peer: AuthContext, *, is_operator_call: bool
    ) -> Principal:
        """The names in the metadata. The operator is "local" if the call needs one and has none."""
        member = _checked_name(metadata, MEMBER_KEY)
        operator = _checked_name(metadata, OPERATOR_KEY)
        if not operator and (is_operator_call or not member):
            operator = LOCAL_OPERATOR
        return Principal(member, operator)


class CertificateAuthenticator:
    """An authenticator that takes the caller from the client certificate that TLS verified."""

    mode = "certificate"

    def principal(
        self, metadata: Metadata, peer: AuthContext, *, is_operator_call: bool
    ) -> Principal:
        """The first member:NAME or operator:NAME of the certificate."""
        for key in CERTIFICATE_KEYS:
            for raw in peer.get(key, ()):
                role, colon, name = raw.decode("utf-8", "replace").partition(":")
                if colon and NAME_PATTERN.fullmatch(name):
                    if role == "member":
                        return require_same_name(Principal(member=name), metadata)
                    if role == "operator":
                        return require_same_name(Principal(operator=name), metadata)
        return NOBODY


class TokenAuthenticator:
    """An authenticator that identifies the caller by a bearer token of the token file.

    Args:
        rows: the known tokens.
        fallback: authenticates the calls that carry no token.
    """

    mode = "token"

    def __init__(self, rows: Sequence[TokenRow], fallback: Authenticator | None = None) -> None:
        self._fallback = fallback
        self.learn(rows)

    def learn(self, rows: Sequence[TokenRow]) -> None:
        """Replace the known tokens."""
        self._rows = {bytes.fromhex(row.sha256): row for row in rows}
        self.rows = rows
        self.version = hashlib.sha256(msgspec.json.encode(rows)).hexdigest()

    def is_known(self, metadata: Metadata) -> bool:
        """Whether a call carries a known token."""
        return self._row(metadata) is not None

    def principal(
        self, metadata: Metadata, peer: AuthContext, *, is_operator_call: bool
    ) -> Principal:
        """The token's owner. Raises INVALID_TOKEN, or NOT_YOURS if the call names another one."""
        value = metadata.get(AUTHORIZATION_KEY, "")
        if not value:
            if self._fallback is None:
                return NOBODY
            return self._fallback.principal(metadata, peer, is_operator_call=is_operator_call)
        row = self._row(metadata)
        if row is None:
            raise ClientFault(
                "INVALID_TOKEN", "the bearer token is not known here; ask an operator for one"
            )
        if row.role == "member":
            return require_same_name(Principal(member=row.name), metadata)
        return require_same_name(Principal(operator=row.name), metadata)

    def _row(self, metadata: Metadata) -> TokenRow | None:
        """The entry of a call's token.

        The lookup needs no constant-time comparison. A dict finds its keys by another hash, which
        has a random key in each process, so its timing reveals nothing about the stored hashes.
        """
        token = bearer_token(metadata).encode("utf-8", "replace")
        if not 0 < len(token) <= TOKEN_BYTES_MAX:
            return None
        return self._rows.get(hashlib.sha256(token).digest())


def bearer_token(metadata: Metadata) -> str:
    """The bearer token of a call; "" if it has none."""
    value = metadata.get(AUTHORIZATION_KEY, "")
    text = value if isinstance(value, str) else value.decode("utf-8", "replace")
    if text[: len(BEARER)].lower() != BEARER:
        return ""
    return text[len(BEARER) :].strip()


def peer_address(peer: str) -> str:
    """The IP address in a gRPC peer name such as ipv4:127.0.0.1:7001."""
    _, _, host_and_port = peer.partition(":")
    host, _, _ = host_and_port.rpartition(":")
    return unquote(host).strip("[]")


def read_token_file(path: Path) -> list[TokenRow]:
    """The tokens of a file. Raises OperatorFault naming what is wrong and where."""
    try:
        rows = load(path, TokenFile).token
    except OperatorFault as error:
        raise OperatorFault(f"auth.token_file {error}") from error
    owners: dict[str, TokenRow] = {}
    for row in rows:
        first = owners.setdefault(row.sha256.lower(), row)
        if first is not row:
            raise OperatorFault(
                f"auth.token_file {path}: {first.name} and {row.name} have the same sha256; "
                "give each its own token"
            )
        if not NAME_PATTERN.fullmatch(row.name):
            raise OperatorFault(f"auth.token_file {path}: {row.name!r} is not a name")
    return rows


def build_authenticator(mode: str, token_file: str, *, has_client_ca: bool) -> Authenticator:
    """The authenticator of a configuration.

    Args:
        mode: `auth.mode`.
        token_file: path, used in mode token.
        has_client_ca: whether clients must show a certificate.
    """
    certificates = CertificateAuthenticator() if has_client_ca else None
    if mode == "token":
        return TokenAuthenticator(read_token_file(Path(token_file)), certificates)
    return certificates or OpenAuthenticator()


def require_same_name(proven: Principal, metadata: Metadata) -> Principal:
    """Return `proven`, or raise ClientFault if the metadata names another member or operator."""
    for key, name in ((MEMBER_KEY, proven.member), (OPERATOR_KEY, proven.operator)):
        if name and metadata.get(key, name) not in {name, ""}:
            raise ClientFault(
                "NOT_YOURS",
                f"the token or certificate is {name}'s, but {key} names another; leave the name "
                "out, or show the other's token or certificate",
            )
    return proven


def _checked_name(metadata: Metadata, key: str) -> str:
    """The member's or operator's name under a metadata key; "" if there is none."""
    value = metadata.get(key, "")
    if not value:
        return ""
    if not isinstance(value, str) or not NAME_PATTERN.fullmatch(value):
        raise ClientFault(
            "INVALID_PRINCIPAL", f"{key}: a name is 1 to 32 characters of A-Z a-z 0-9 . _ -"
        )
    return value
