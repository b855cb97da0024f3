"""The master key, in a file or a PKCS#11 token. It only wraps and unwraps data keys."""

from __future__ import annotations

import base64
import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from storage.durable import fsync_directory
from storage.errors import EncryptionError
from storage.platform import flush_all

KEY_BYTES: Final = 32
NONCE_BYTES: Final = 12
PKCS11: Final = "pkcs11:"

_PURPOSE: Final = b"lockstep data key"
_FILE_BYTES_MAX: Final = 1024
_URI_FORM: Final = "pkcs11:token=LABEL;object=KEY?module-path=/LIBRARY&pin-source=/FILE"
_LOGIN: Final = threading.Lock()  # a PKCS#11 login belongs to the whole process


class FileKey:
    """A 256-bit master key for encryption at rest, in a file: hex, base64 or 32 raw bytes."""

    def __init__(self, source: str) -> None:
        self.source = os.path.abspath(source)  # noqa: PTH100 - mounted secrets are moving links

    def generate(self) -> None:
        """Write a new key, readable by its owner only. Never replaces a file."""
        try:
            fd = os.open(self.source, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            with os.fdopen(fd, "w") as file:
                file.write(os.urandom(KEY_BYTES).hex() + "\n")
                file.flush()
                flush_all(fd)
            fsync_directory(Path(self.source).parent)
        except OSError as error:
            raise EncryptionError(f"cannot create key {self.source}: {error.strerror}") from error

    def wrap(self, key: bytes) -> bytes:
        """Encrypt a data key."""
        nonce = os.urandom(NONCE_BYTES)
        return nonce + AESGCM(self._read()).encrypt(nonce, key, _PURPOSE)

    def unwrap(self, wrapped: bytes) -> bytes | None:
        """Decrypt a data key; None if another master key wrapped it."""
        nonce, body = wrapped[:NONCE_BYTES], wrapped[NONCE_BYTES:]
        try:
            return AESGCM(self._read()).decrypt(nonce, body, _PURPOSE)
        except InvalidTag:
            return None

    def _read(self) -> bytes:
        try:
            with Path(self.source).open("rb") as file:
                content = file.read(_FILE_BYTES_MAX)
        except OSError as error:
            raise _unavailable(self.source, str(error.strerror)) from error
        if len(content) == KEY_BYTES and not content.isascii():
            return content
        encoding = "utf-16" if content[:2] in {b"\xff\xfe", b"\xfe\xff"} else "utf-8-sig"
        for decode in (bytes.fromhex, base64.urlsafe_b64decode):
            with suppress(ValueError):
                if len(key := decode(content.decode(encoding).strip())) == KEY_BYTES:
                    return key
        why = "expected 32 bytes as hex, base64 or binary (`exctl encryption keygen` makes one)"
        raise _unavailable(self.source, why)


class TokenKey:
    """A master key for encryption at rest that never leaves its PKCS#11 token (RFC 7512 URI)."""

    def __init__(self, source: str) -> None:
        path, _, query = source.removeprefix(PKCS11).partition("?")
        pairs = (part.partition("=") for part in (*path.split(";"), *query.split("&")))
        self._uri = {name: unquote(value) for name, _, value in pairs}
        if "pin-value" in self._uri:
            raise EncryptionError("the key's URI is stored on disk: use pin-source, not pin-value")
        for name in ("token", "object", "module-path", "pin-source"):
            if not self._uri.get(name):
                raise EncryptionError(f"{source} has no {name}; the form is {_URI_FORM}")
        self.source = source

    def generate(self) -> None:
        """Create a non-extractable key in the token, unless its label is taken."""
        label = self._uri["object"]
        with self._session(write=True) as (pkcs11, session):
            if list(session.get_objects({pkcs11.Attribute.LABEL: label})):
                raise EncryptionError(f"the token already has a key {label!r}; choose another")
            secret = {pkcs11.Attribute.SENSITIVE: True, pkcs11.Attribute.EXTRACTABLE: False}
            session.generate_key(pkcs11.KeyType.AES, 256, label=label, store=True, template=secret)

    def wrap(self, key: bytes) -> bytes:
        """Encrypt a data key."""
        nonce = os.urandom(NONCE_BYTES)
        with self._session() as (pkcs11, session):
            master = session.get_key(key_type=pkcs11.KeyType.AES, label=self._uri["object"])
            return nonce + bytes(master.encrypt(key, **_gcm(pkcs11, nonce)))

    def unwrap(self, wrapped: bytes) -> bytes | None:
        """Decrypt a data key; None if another master key wrapped it."""
        nonce, body = wrapped[:NONCE_BYTES], wrapped[NONCE_BYTES:]
        with self._session() as (pkcs11, session):
            master = session.get_key(key_type=pkcs11.KeyType.AES, label=self._uri["object"])
            try:
                return bytes(master.decrypt(body, **_gcm(pkcs11, nonce)))
            except pkcs11.EncryptedDataInvalid, pkcs11.GeneralError:  # tokens differ
                return None

    @contextmanager
    def _session(self, *, write: bool = False) -> Iterator[tuple[Any, Any]]:
        try:
            import pkcs11  # noqa: PLC0415 - optional
        except ImportError as error:
            install = f"{sys.executable} -m pip install 'lockstep-exchange[pkcs11]'"
            raise _unavailable(self.source, install) from error
        try:
            pin = Path(self._uri["pin-source"].removeprefix("file:")).read_text("utf-8-sig").strip()
            library = pkcs11.lib(self._uri["module-path"])
            token = library.get_token(token_label=self._uri["token"])
            with _LOGIN, token.open(rw=write, user_pin=pin) as session:
                yield pkcs11, session
        except (pkcs11.PKCS11Error, OSError, UnicodeError) as error:
            raise _unavailable(self.source, f"{type(error).__name__} {error}".strip()) from error


MasterKey = FileKey | TokenKey


def master_key(source: str) -> MasterKey:
    """The key named by a file path or a `pkcs11:` URI. Raises EncryptionError."""
    return TokenKey(source) if source.startswith(PKCS11) else FileKey(source)


def _gcm(pkcs11: Any, nonce: bytes) -> dict[str, Any]:
    parameters = pkcs11.GCMParams(nonce, _PURPOSE)
    return {"mechanism": pkcs11.Mechanism.AES_GCM, "mechanism_param": parameters}


def _unavailable(source: str, why: str) -> EncryptionError:
    return EncryptionError(f"KEY_UNAVAILABLE: cannot use encryption key {source}: {why}")
