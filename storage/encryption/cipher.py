"""AES-256-GCM under a set of data keys.

    offset  size  field
    0       4     id of the data key
    4       16    salt; the message key is HMAC-SHA256(data key, id and salt)
    20      4     counter; bytes 12 to 24 are the nonce
    24      n+16  ciphertext and tag

A salt is drawn at random by each writer and replaced every MESSAGES_PER_SALT messages. Nothing
on disk feeds a nonce, so a truncated log or a restored copy cannot repeat one under the same key.
"""

from __future__ import annotations

import hmac
import itertools
import os
from collections.abc import Iterator
from functools import lru_cache
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from storage.encryption.master_key import KEY_BYTES, NONCE_BYTES, MasterKey
from storage.errors import EncryptionError

MESSAGES_PER_SALT = 1 << 20
ID_BYTES: Final = 4
WRAPPED_BYTES: Final = ID_BYTES + NONCE_BYTES + KEY_BYTES + 16
HEADER_BYTES: Final = 24

_SALT_END: Final = 20
_NONCE_START: Final = HEADER_BYTES - NONCE_BYTES


class Cipher:
    """Encrypts stored data with AES-256-GCM under the newest data key, and decrypts with any.

    It is thread-safe, but not across a fork.

    Attributes:
        master: wraps the data keys.
        wrapped: id and wrapped form of each data key, oldest first.
    """

    def __init__(self, master: MasterKey) -> None:
        self.master = master
        self.wrapped: list[bytes] = []
        self._keys: dict[bytes, bytes] = {}
        self._message_key = lru_cache(maxsize=256)(self._derive)
        self._writer: tuple[bytes, AESGCM, Iterator[int]] | None = None

    def unlock(self, wrapped: bytes, owner: object) -> None:
        """Accept messages under a wrapped data key of `owner`. Raises EncryptionError."""
        if wrapped[:ID_BYTES] in self._keys:
            return
        key = self.master.unwrap(wrapped[ID_BYTES:])
        if key is None:
            raise EncryptionError(
                f"WRONG_KEY: {self.master.source} is not the key that {owner} was encrypted with. "
                "Nothing was changed; name the right key."
            )
        self._keys[wrapped[:ID_BYTES]] = key

    def rotated(self, master: MasterKey) -> Cipher:
        """A cipher with these data keys and a new one, all wrapped by `master`."""
        key_id = next(
            one for one in iter(lambda: os.urandom(ID_BYTES), b"") if one not in self._keys
        )
        new = Cipher(master)
        for name, key in {**self._keys, key_id: os.urandom(KEY_BYTES)}.items():
            new.wrapped.append(name + master.wrap(key))
            new.unlock(new.wrapped[-1], "the new keyring")
        return new

    def encrypt(self, message: bytes, context: bytes) -> bytes:
        """Encrypt a message, authenticating its storage location `context` as associated data."""
        prefix, key, counter = self._writer or self._new_salt()
        number = next(counter)
        if number >= MESSAGES_PER_SALT:
            self._writer = None
        header = prefix + number.to_bytes(4)
        return header + key.encrypt(header[_NONCE_START:], message, context)

    def decrypt(self, record: bytes, context: bytes) -> bytes | None:
        """Return the plaintext, or None if the key is unknown or authentication fails."""
        if len(record) < HEADER_BYTES or record[:ID_BYTES] not in self._keys:
            return None
        nonce, body = record[_NONCE_START:HEADER_BYTES], memoryview(record)[HEADER_BYTES:]
        try:
            return self._message_key(record[:_SALT_END]).decrypt(nonce, body, context)
        except InvalidTag:
            return None

    def new_message_key(self) -> tuple[bytes, bytes]:
        """Key id and a new salt, and their message key, for a writer with its own counter."""
        prefix = self.wrapped[-1][:ID_BYTES] + os.urandom(_SALT_END - ID_BYTES)
        return prefix, self._key_of(prefix)

    def _new_salt(self) -> tuple[bytes, AESGCM, Iterator[int]]:
        prefix, key = self.new_message_key()
        self._writer = writer = prefix, AESGCM(key), itertools.count()
        return writer

    def _derive(self, prefix: bytes) -> AESGCM:
        return AESGCM(self._key_of(prefix))

    def _key_of(self, prefix: bytes) -> bytes:
        return hmac.digest(self._keys[prefix[:ID_BYTES]], prefix, "sha256")
