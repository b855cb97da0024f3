"""API keys whose owner keeps an Ed25519 or RSA private key, and registers the public one."""

from __future__ import annotations

import base64
import binascii
from functools import lru_cache

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ed25519, padding, rsa

from exchange.errors import invalid

RSA_BITS = range(2048, 4097)
PEM_CHARS_MAX = 4096


@lru_cache(maxsize=4096)
def _load(pem: str) -> ed25519.Ed25519PublicKey | rsa.RSAPublicKey:
    advice = "`openssl pkey -pubout -in PRIVATE.pem` writes one"
    try:
        key = serialization.load_pem_public_key(pem.encode(errors="replace"))
    except ValueError, UnsupportedAlgorithm:
        raise invalid("public_key", f"is no public key in PEM form; {advice}") from None
    if isinstance(key, ed25519.Ed25519PublicKey):
        return key
    if isinstance(key, rsa.RSAPublicKey) and key.key_size in RSA_BITS:
        return key
    raise invalid("public_key", f"must be Ed25519, or RSA of {RSA_BITS[0]} to {RSA_BITS[-1]} bits")


def checked_pem(pem: str) -> str:
    """A public key as it is stored. Raises ClientFault."""
    if "PRIVATE KEY" in pem:
        raise invalid("public_key", "this is a private key; make a new pair, send the public one")
    if len(pem) > PEM_CHARS_MAX:
        raise invalid("public_key", f"has {len(pem)} characters, and at most {PEM_CHARS_MAX} fit")
    key = _load(pem.lstrip("\ufeff"))  # An editor may have put a byte order mark first.
    key_format = serialization.PublicFormat.SubjectPublicKeyInfo
    return key.public_bytes(serialization.Encoding.PEM, key_format).decode()


def key_type(pem: str) -> str:
    """The type of an API key with this public key: rsa, ed25519, or hmac if it has none."""
    if not pem:
        return "hmac"
    return "rsa" if isinstance(_load(pem), rsa.RSAPublicKey) else "ed25519"


def is_signed(pem: str, payload: bytes, signature: str) -> bool:
    """Whether a base64 signature is right. RSA uses PKCS #1 v1.5 with SHA-256."""
    key = _load(pem)
    try:
        # A "+" that the client did not escape in a URL arrives as a space.
        signature_bytes = base64.b64decode(signature.replace(" ", "+").encode(errors="replace"))
        if isinstance(key, rsa.RSAPublicKey):
            key.verify(signature_bytes, payload, padding.PKCS1v15(), hashes.SHA256())
        else:
            key.verify(signature_bytes, payload)
    except InvalidSignature, binascii.Error:
        return False
    return True
