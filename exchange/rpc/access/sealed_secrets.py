"""AES-256-GCM for API secrets, which HMAC verification needs but the log must not reveal."""

from __future__ import annotations

import hashlib
import os
import secrets
from contextlib import suppress
from pathlib import Path

from exchange.config.node_config import SECRETS_KEY_FILE, NodeConfig
from exchange.errors import ClientFault, OperatorFault
from storage.durable import PRIVATE, new_file
from storage.presence import exists

KEY_CHARS_MIN = 32
NONCE_BYTES = 12


class SecretBox:
    """Encrypts and decrypts API secrets under the key file that all data nodes share.

    The default file is created on first use, unless other hosts would need the same one.

    Raises:
        OperatorFault: the configured file cannot be used.
    """

    def __init__(self, config: NodeConfig) -> None:
        cluster = config.cluster
        configured_path = config.auth.secrets_key_file
        authority = cluster.tls.ca if cluster else ""
        folder = Path(authority).parent if authority else Path(config.data_dir)
        self.path = Path(configured_path) if configured_path else folder / SECRETS_KEY_FILE
        self._may_create = cluster is None or (cluster.is_loopback and bool(authority))
        self._key = self._read() if configured_path else None

    def seal(self, secret: str, label: str) -> bytes:
        """The secret, encrypted and bound to a label; empty if there is no key file."""
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # noqa: PLC0415 - 10 MB

        key = self._load(create=self._may_create)
        if key is None:
            return b""
        nonce = os.urandom(NONCE_BYTES)
        return nonce + AESGCM(key).encrypt(nonce, secret.encode(), label.encode())

    def open(self, sealed: bytes, label: str) -> str:
        """The secret that `seal` encrypted. Raises ClientFault if this node lacks its key."""
        from cryptography.exceptions import InvalidTag  # noqa: PLC0415 - as above
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # noqa: PLC0415

        key = self._load(create=False)
        if key is not None and sealed:
            with suppress(InvalidTag):
                nonce = sealed[:NONCE_BYTES]
                ciphertext = sealed[NONCE_BYTES:]
                return AESGCM(key).decrypt(nonce, ciphertext, label.encode()).decode()
        raise ClientFault(
            "FAILED_PRECONDITION",
            f"key {label} cannot sign requests: it was not created under this node's "
            "auth.secrets_key_file. Give all data nodes the same file, then rotate the key",
        )

    def _load(self, *, create: bool) -> bytes | None:
        if self._key is None:
            if create and not exists(self.path):
                create_key_file(self.path)
            if exists(self.path):
                self._key = self._read()
        return self._key

    def _read(self) -> bytes:
        try:
            text = self.path.read_bytes().strip()
        except OSError as error:
            raise OperatorFault(f"auth.secrets_key_file {self.path}: {error.strerror}") from error
        if len(text) < KEY_CHARS_MIN:
            raise OperatorFault(
                f"auth.secrets_key_file {self.path} is too short; use `openssl rand -hex 32`"
            )
        return hashlib.sha256(text).digest()


def create_key_file(path: Path) -> None:
    """Write a random key that only its owner can read, unless the file exists."""
    with suppress(FileExistsError), new_file(path, PRIVATE, overwrite=False) as file:
        file.write(f"{secrets.token_hex(32)}\n".encode())
