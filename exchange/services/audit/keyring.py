"""The private keys that sign tree heads."""

from __future__ import annotations

import secrets
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA65PrivateKey
from msgspec.structs import replace

from exchange.model.versions.stored_format import decode_stored
from exchange.schedule.moments import show_moment
from exchange.services.audit.heads import PublicKey, Signatures, SignedTreeHead
from exchange.services.audit.merkle import MerkleFrontier
from exchange.services.audit.token import Pkcs11Token
from storage.durable import PRIVATE, make_directory, write_durably

if TYPE_CHECKING:
    import sqlalchemy as sa

KEY_FILE = "signing-keys.json"


class _KeyFile(msgspec.Struct):
    """The stored file of the audit trail's public keys and its newest private keys."""

    public: list[PublicKey] = []
    ml_dsa_seed: bytes = b""
    ed25519_seed: bytes = b""
    token_label: str = ""
    request_id: str = ""
    format: int = 1


class Keyring:
    """Holds and rotates the keys that sign the audit trail's tree heads.

    One file has all public keys and the newest private ones. `rotate` makes the first.
    With `content`, the keys are those and not the file's.

    Attributes:
        place: where the keys are kept, for messages.
    """

    def __init__(self, path: Path, pkcs11: str = "", content: bytes | None = None) -> None:
        self.path, self._pkcs11, self.place = path, pkcs11, str(path)
        self._keys = _KeyFile()
        if content is None:
            with suppress(FileNotFoundError):
                self._keys = decode_stored(str(path), path.read_bytes(), _KeyFile)
        elif content:
            self._keys = decode_stored("the audit keys in the database", content, _KeyFile)

    @property
    def content(self) -> bytes:
        """The stored form, with the private keys."""
        return msgspec.json.encode(self._keys)

    @property
    def public(self) -> list[PublicKey]:
        """The chain, oldest first."""
        return self._keys.public

    @property
    def needs_rotation(self) -> bool:
        """Whether there is no key yet, or none in the configured token."""
        return not self.public or bool(self._pkcs11 and not self._keys.token_label)

    def succeeds(self, other: Keyring) -> bool:
        """Whether this chain continues another with further keys."""
        count = len(other.public)
        return len(self.public) > count and self.public[:count] == other.public

    def write_file(self, content: bytes) -> None:
        """Replace the key file."""
        make_directory(self.path.parent, 0o700)
        write_durably(self.path, content, PRIVATE)

    def rotate(self, size: int, request_id: str = "", db: sa.Connection | None = None) -> None:
        """Sign with new keys from this tree size on, and forget the old private keys."""
        if request_id and request_id == self._keys.request_id:
            return
        new = _KeyFile(ml_dsa_seed=secrets.token_bytes(32), request_id=request_id)
        if self._pkcs11:
            new.token_label, ed25519 = Pkcs11Token(self._pkcs11).generate()
        else:
            private = Ed25519PrivateKey.generate()
            new.ed25519_seed = private.private_bytes_raw()
            ed25519 = private.public_key().public_bytes_raw()
        ml_dsa = MLDSA65PrivateKey.from_seed_bytes(new.ml_dsa_seed).public_key()
        key = PublicKey(ed25519, ml_dsa.public_bytes_raw(), size)
        if self.public:
            key = replace(key, endorsement=self.sign_message(key.message))
        new.public = [*self.public, key]
        self._store(msgspec.json.encode(new), db)
        self._keys = new

    def _store(self, content: bytes, db: sa.Connection | None) -> None:
        """Keep new keys. `db` is the transaction that first signs with them."""
        self.write_file(content)

    def head(self, tree: MerkleFrontier, segment: str = "", first: int = 0) -> SignedTreeHead:
        """Sign the tree as it is now."""
        now = show_moment(time.time_ns())
        head = SignedTreeHead(tree.size, tree.root, now, self.public[-1].key_id, segment, first)
        return replace(head, signatures=self.sign_message(head.message))

    def sign_message(self, message: bytes) -> Signatures:
        """Sign with the newest keys."""
        keys = self._keys
        if keys.token_label:
            ed25519 = Pkcs11Token(self._pkcs11).sign(keys.token_label, message)
        else:
            ed25519 = Ed25519PrivateKey.from_private_bytes(keys.ed25519_seed).sign(message)
        ml_dsa = MLDSA65PrivateKey.from_seed_bytes(keys.ml_dsa_seed).sign(message)
        return Signatures(ed25519, ml_dsa)
