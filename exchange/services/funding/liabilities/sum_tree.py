"""A Merkle sum tree, and the check of a proof. docs/back-office/liabilities.md defines both.

A node is 32 bytes of SHA-256 and its sum as 32 unsigned big-endian bytes. A parent hashes both
children whole: were only their total hashed, each customer could be shown a different split of it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from hashlib import sha256

import msgspec
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from exchange.api.v1.funding_service_pb2 import GetLiabilityProofResponse
from exchange.rpc.translate.money import cash_text

HALF = 32
"""The bytes of each half of a node: first its hash, then its sum."""
NODE_BYTES = 64
FORMAT = "lockstep-liabilities-1"


class AssetLiability(msgspec.Struct, frozen=True):
    """One asset's line in a proof of liabilities: the total owed, and its sum tree's root hash."""

    total: str
    root: str


class LiabilitiesStatement(msgspec.Struct, frozen=True):
    """The document that the venue signs for a proof of liabilities, with each asset's total.

    Attributes:
        events: the number of the last event that counts, for each shard.
    """

    format: str
    number: int
    time: str
    cluster: str
    events: list[str]
    assets: dict[str, AssetLiability]


def leaf(salt: str, owner: str, asset: str, units: int) -> bytes:
    """The leaf node for a part of an account's balance."""
    leaf_hash = sha256(f"\0{salt}\n{owner}\n{asset}\n{units}".encode()).digest()
    return leaf_hash + units.to_bytes(HALF)


def parent(left: bytes, right: bytes) -> bytes:
    units = int.from_bytes(left[HALF:]) + int.from_bytes(right[HALF:])
    return sha256(b"\1" + left + right).digest() + units.to_bytes(HALF)


def levels(nodes: list[bytes]) -> Iterator[list[bytes]]:
    """Every level from the leaves to the root. A level of odd length is padded with a zero node."""
    while len(nodes) > 1:
        padding = [bytes(NODE_BYTES)] * (len(nodes) % 2)
        level = nodes + padding
        yield level
        nodes = list(map(parent, level[::2], level[1::2], strict=False))
    yield nodes


def total_of(root: bytes) -> AssetLiability:
    """A root as a statement shows it."""
    return AssetLiability(cash_text(int.from_bytes(root[HALF:])), root[:HALF].hex())


def verify(
    proof: GetLiabilityProofResponse, public_key: str
) -> tuple[LiabilitiesStatement, Counter[str]]:
    """Check an account's proof. Raises ValueError if it is invalid.

    Returns the statement, and the account's cash units that it provably counts, by asset.
    """
    text = proof.signed.statement.encode()
    counted = Counter[str]()
    try:
        key = Ed25519PublicKey.from_public_bytes(bytes.fromhex(public_key))
        key.verify(bytes.fromhex(proof.signed.signature), text)
        statement = msgspec.json.decode(text, type=LiabilitiesStatement)
        if len({part.salt for part in proof.leaves}) < len(proof.leaves):
            raise ValueError("a leaf is given twice")
        for part in proof.leaves:
            node = leaf(part.salt, proof.owner, part.asset, int(part.units))
            for height, sibling in enumerate(map(bytes.fromhex, part.path)):
                if len(sibling) != NODE_BYTES:
                    raise ValueError(f"a node has {len(sibling)} bytes instead of {NODE_BYTES}")
                is_right_child = (part.position >> height) & 1
                node = parent(sibling, node) if is_right_child else parent(node, sibling)
            if total_of(node) != statement.assets.get(part.asset):
                raise ValueError(f"the balance in {part.asset!r} is not part of the signed total")
            counted[part.asset] += int(part.units)
    except InvalidSignature:
        raise ValueError("the signature does not match the statement and the key") from None
    except (OverflowError, msgspec.DecodeError) as error:
        raise ValueError(f"the proof is malformed: {error}") from None
    return statement, counted
