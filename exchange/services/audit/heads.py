"""Signed tree heads, and the chain of public keys that verifies them."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Sequence
from hashlib import sha256
from typing import Annotated

import msgspec
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA65PublicKey

from exchange.errors import OperatorFault

Count = Annotated[int, msgspec.Meta(ge=0, le=2**63 - 1)]
Line = Annotated[str, msgspec.Meta(pattern=r"^[^\n]*\Z")]


class NotAuthentic(OperatorFault):
    """A receipt, tree head or segment of the audit trail fails verification."""


class SignedDocument(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Base class of signed audit documents.

    Unknown fields are refused, since nothing would vouch for them.
    """


class Signatures(SignedDocument, frozen=True):
    """The Ed25519 and the ML-DSA signature of one audit message. Both must hold."""

    ed25519: bytes = b""
    ml_dsa_65: bytes = b""


class PublicKey(SignedDocument, frozen=True):
    """The audit trail's Ed25519 and ML-DSA public keys, endorsed by their predecessors.

    They are in use from a tree size on.
    """

    ed25519: bytes
    ml_dsa_65: bytes
    from_size: Count
    endorsement: Signatures = Signatures()

    @property
    def key_id(self) -> str:
        """A fingerprint of both keys."""
        return sha256(self.ed25519 + self.ml_dsa_65).hexdigest()

    @property
    def message(self) -> bytes:
        """What the endorsement signs."""
        return f"lockstep audit key v1\n{self.key_id}\n{self.from_size}\n".encode()

    def verify(self, message: bytes, signatures: Signatures) -> None:
        """Raise NotAuthentic unless both signatures hold."""
        for name, scheme, key, signature in (
            ("Ed25519", Ed25519PublicKey, self.ed25519, signatures.ed25519),
            ("ML-DSA-65", MLDSA65PublicKey, self.ml_dsa_65, signatures.ml_dsa_65),
        ):
            try:
                scheme.from_public_bytes(key).verify(signature, message)
            except InvalidSignature, ValueError:
                raise NotAuthentic(f"the {name} signature is wrong") from None


class KeyList(SignedDocument, frozen=True):
    """The audit trail's public keys, oldest first, as `exctl audit key` prints them."""

    keys: Annotated[list[PublicKey], msgspec.Meta(min_length=1)]


class SignedTreeHead(SignedDocument, frozen=True):
    """A signed tree head: the size and root hash of the audit trail's Merkle tree.

    The head that seals a segment also names it and its first leaf.
    """

    size: Count
    root: bytes
    time: Line
    key_id: Line
    segment: Line = ""
    first: Count = 0
    signatures: Signatures = Signatures()

    @property
    def message(self) -> bytes:
        """What is signed."""
        root = b64encode(self.root).decode()
        lines = self.size, root, self.time, self.key_id, self.segment, self.first
        return "".join(f"{line}\n" for line in ("lockstep audit head v1", *lines)).encode()

    def verify(self, trusted: Sequence[PublicKey], offered: Sequence[PublicKey] = ()) -> None:
        """Raise NotAuthentic unless a trusted key, or a successor that it endorsed, signed this."""
        chain = list(trusted)
        if any(known != key for known, key in zip(trusted, offered, strict=False)):
            raise NotAuthentic("its keys are not the trusted keys")
        for key in offered[len(chain) :]:
            chain[-1].verify(key.message, key.endorsement)
            chain.append(key)
        for key, successor in zip(chain, [*chain[1:], None], strict=True):
            if key.key_id == self.key_id:
                if successor and self.size > successor.from_size:
                    raise NotAuthentic(f"its key was retired at record {successor.from_size}")
                key.verify(self.message, self.signatures)
                return
        raise NotAuthentic(f"it is signed by the unknown key {self.key_id[:16]!r}")
