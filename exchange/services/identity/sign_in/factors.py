"""Argon2id password hashes and RFC 6238 one-time codes."""

from __future__ import annotations

import base64
import hmac
import os
import unicodedata
from typing import Any

from cryptography.exceptions import InvalidKey
from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id
from cryptography.hazmat.primitives.twofactor.totp import TOTP

from exchange.services.runtime.qr import qr_rows

STEP_S = 30


def hash_password(password: str) -> str:
    """A PHC string. This takes tens of milliseconds and 19 MiB, so call it on a thread."""
    kdf = Argon2id(salt=os.urandom(16), length=32, iterations=2, lanes=1, memory_cost=19 * 1024)
    return kdf.derive_phc_encoded(_encoded(password))


def password_matches(password: str, stored: str | None) -> bool:
    """Check a password. Without a stored hash it takes as long, so that timing reveals no names."""
    if stored is None:
        hash_password(password)
        return False
    try:
        Argon2id.verify_phc_encoded(_encoded(password), stored)
    except InvalidKey:
        return False
    return True


def totp(secret: bytes) -> TOTP:
    """The generator that authenticator apps implement."""
    return TOTP(secret, 6, SHA1(), STEP_S)  # noqa: S303 - HMAC-SHA1 is sound, and apps expect it


def setup(secret: bytes, user: str, issuer: str) -> dict[str, Any]:
    """The response fields from which an authenticator app is set up."""
    uri = totp(secret).get_provisioning_uri(user, issuer)
    rows = qr_rows(uri)
    return {"totp_secret": base64.b32encode(secret).decode(), "totp_uri": uri, "qr_rows": rows}


def code_step(secret: bytes, code: str, now: float) -> int:
    """The time step of a code, allowing one step of clock drift; 0 if the code is wrong."""
    given, current = "".join(code.split()).encode(), int(now) // STEP_S
    for step in (current + 1, current, current - 1):
        if hmac.compare_digest(totp(secret).generate(step * STEP_S), given):
            return step
    return 0


def _encoded(password: str) -> bytes:
    return unicodedata.normalize("NFKC", password).encode()
