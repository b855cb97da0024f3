"""SoupBinTCP logins from API keys.

A login has 6 + 10 characters. The username is the start of the key's id and the password is 50
bits of a hash of its secret. The node derives it from the encrypted secret, so the log holds
nothing against which so short a password could be guessed offline.
"""

from __future__ import annotations

import base64
import hmac
from contextlib import suppress
from itertools import takewhile

from exchange.errors import ClientFault
from exchange.model.store.namespaces import KEYS
from exchange.protocols.soupbintcp import SoupLogin
from exchange.rpc.access.auth import PEER_KEY, AuthContext
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.access.identities import KEY_PREFIX, invalid_token
from exchange.rpc.access.principal import Principal

USERNAME_CHARS, PASSWORD_CHARS = 6, 10

RECHECK_S = 0.4
"""While no record changes, a login is checked so often, for expiry and revoked certificates."""


def login_of(key: str, secret: str) -> tuple[str, str]:
    """The username and password of an API key. Both work in any case."""
    digest = base64.b32encode(hmac.digest(secret.encode(), b"ouch", "sha256"))
    return key.removeprefix(KEY_PREFIX)[:USERNAME_CHARS], digest[:PASSWORD_CHARS].decode()


class LoginCredentials:
    """An OUCH login presented as gRPC credentials, so that the same code authenticates both.

    Args:
        is_open: whether a member's name without a password is believed.

    Raises:
        ClientFault: the login matches no key.
    """

    def __init__(
        self,
        credentials: NodeCredentials,
        login: SoupLogin,
        address: str,
        certificate: bytes | None,
        *,
        is_open: bool,
    ) -> None:
        self._credentials = credentials
        self._peer: AuthContext = {"x509_pem_cert": [certificate]} if certificate else {}
        self._metadata = {PEER_KEY: address}
        self._checked_changes = -1
        self._check_due_s = 0.0
        if is_open and login.username and not login.password:
            self._metadata["lockstep-member"] = login.username
        else:
            self._metadata["authorization"] = f"Bearer {_token(credentials, login)}"

    def principal(self) -> Principal:
        """Who it proves now. Raises ClientFault once the key or certificate is revoked."""
        authenticator = self._credentials.authenticator
        found = authenticator.principal(self._metadata, self._peer, is_operator_call=False)
        return found._replace(gateway="ouch")

    def has_changed(self, principal: Principal, now_s: float) -> bool:
        """Whether it now proves another principal. Raises as `principal` does."""
        changes = self._credentials.keys.identities.records.changes
        if changes == self._checked_changes and now_s < self._check_due_s:
            return False
        self._checked_changes = changes
        self._check_due_s = now_s + RECHECK_S
        return self.principal() != principal


def _token(credentials: NodeCredentials, login: SoupLogin) -> str:
    identities = credentials.keys.identities
    start = KEY_PREFIX + login.username.lower().ljust(USERNAME_CHARS)
    following = (key for key, _ in identities.records.items(KEYS, start))
    for key in takewhile(lambda key: key.startswith(start), following):
        with suppress(ClientFault):  # no secret to open; the message below covers it
            if found := identities.credential(key):
                secret = credentials.secret_box.open(found.sealed_secret, key)
                if hmac.compare_digest(login_of(key, secret)[1], login.password.upper()):
                    return f"{key}:{secret}"
    raise invalid_token(
        "wrong username or password, or the key is revoked or was made without "
        "auth.secrets_key_file; `exctl apikey create` prints an OUCH login"
    )
