"""Ed25519 keys that never leave a PKCS#11 token."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from exchange.errors import OperatorFault
from exchange.files.extras import install_hint
from exchange.redaction import describe

_FORM = "pkcs11:token=LABEL;object=PREFIX?module-path=/LIBRARY&pin-source=/FILE"
_ED25519_OID = bytes.fromhex("06032b6570")


class Pkcs11Token:
    """A PKCS#11 hardware token that holds the audit trail's Ed25519 keys and signs with them.

    The `object` of its RFC 7512 URI is the prefix of our keys' labels.
    """

    def __init__(self, uri: str) -> None:
        path, _, query = uri.removeprefix("pkcs11:").partition("?")
        pairs = (part.partition("=") for part in (*path.split(";"), *query.split("&")))
        self._uri = {name: unquote(value) for name, _, value in pairs}
        for name in ("token", "object", "module-path", "pin-source"):
            if not self._uri.get(name):
                raise OperatorFault(f"audit.pkcs11 has no {name}; the form is {_FORM}")

    def generate(self) -> tuple[str, bytes]:
        """The label and public key of a new key pair."""
        label = f"{self._uri['object']}-{secrets.token_hex(4)}"
        with self._session() as (pkcs11, session):
            attribute = pkcs11.Attribute
            curve = session.create_domain_parameters(
                pkcs11.KeyType.EC_EDWARDS, {attribute.EC_PARAMS: _ED25519_OID}, local=True
            )
            secret = {attribute.SENSITIVE: True, attribute.EXTRACTABLE: False}
            public, _ = curve.generate_keypair(label=label, store=True, private_template=secret)
            return label, bytes(public[attribute.EC_POINT])[-32:]  # some tokens add a DER prefix

    def sign(self, label: str, message: bytes) -> bytes:
        """A signature by the key with this label."""
        with self._session() as (pkcs11, session):
            key = session.get_key(pkcs11.ObjectClass.PRIVATE_KEY, label=label)
            return bytes(key.sign(message, mechanism=pkcs11.Mechanism.EDDSA))

    @contextmanager
    def _session(self) -> Iterator[tuple[Any, Any]]:
        try:
            import pkcs11
        except ImportError as error:
            raise OperatorFault(f"audit.pkcs11: {install_hint('pkcs11')}") from error
        try:
            pin = Path(self._uri["pin-source"].removeprefix("file:")).read_text("utf-8-sig").strip()
            token = pkcs11.lib(self._uri["module-path"]).get_token(token_label=self._uri["token"])
            with token.open(rw=True, user_pin=pin) as session:
                yield pkcs11, session
        except (pkcs11.PKCS11Error, OSError, UnicodeError) as error:
            raise OperatorFault(
                f"cannot use the token of audit.pkcs11: {describe(error)}"
            ) from error
