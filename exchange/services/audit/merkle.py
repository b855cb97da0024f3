"""The Merkle tree of RFC 9162, section 2.1, with SHA-256."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import reduce
from hashlib import sha256

from exchange.native.topics import FOLD

HASH_BYTES = 32
Subtrees = Callable[[int, int], bytes]
"""The hash of a complete subtree, given its height and its position at that height."""


def leaf_hash(leaf: bytes) -> bytes:
    return sha256(b"\0" + leaf).digest()


def node_hash(left: bytes, right: bytes) -> bytes:
    """The hash of an inner node."""
    return sha256(b"\1" + left + right).digest()


class MerkleFrontier:
    """An append-only Merkle tree, reduced to the roots of its complete subtrees, largest first."""

    def __init__(self, size: int = 0, peaks: Sequence[bytes] = ()) -> None:
        self.size, self.peaks = size, list(peaks)

    @property
    def root(self) -> bytes:
        """The hash of the whole tree."""
        return _joined(self.peaks)

    def extend(self, hashes: bytes) -> list[tuple[int, bytes]]:
        """Append joined leaf hashes. Returns, by height, the first new position and new nodes."""
        position, levels, unpaired = self.size, [], []
        self.size += len(hashes) // HASH_BYTES
        while hashes:
            levels.append((position, hashes))
            if position % 2:
                hashes = self.peaks.pop() + hashes
            if len(hashes) % (2 * HASH_BYTES):
                unpaired.append(hashes[-HASH_BYTES:])
            hashes = _parents(hashes)
            position //= 2
        self.peaks += reversed(unpaired)
        return levels


def split(hashes: bytes) -> list[bytes]:
    """The hashes in a string."""
    return [hashes[at : at + HASH_BYTES] for at in range(0, len(hashes), HASH_BYTES)]


def _parents(hashes: bytes) -> bytes:
    if FOLD is not None:
        return bytes(FOLD.parent_hashes(hashes))
    level = split(hashes)
    return b"".join(map(node_hash, level[::2], level[1::2], strict=False))


def peaks(subtrees: Subtrees, start: int, end: int) -> list[bytes]:
    """The complete subtrees that cover the leaves of one node."""
    found = []
    while start < end:
        height = (end - start).bit_length() - 1
        found.append(subtrees(height, start >> height))
        start += 1 << height
    return found


def inclusion_proof(subtrees: Subtrees, index: int, size: int) -> list[bytes]:
    """The path from a leaf to the root."""
    return [_joined(peaks(subtrees, *span)) for span in _siblings(index, 1, size)]


def consistency_proof(subtrees: Subtrees, old_size: int, size: int) -> list[bytes]:
    """The nodes that show an older tree to be a prefix of this one."""
    if old_size in {0, size}:
        return []
    start = old_size & (old_size - 1)
    spans = [(start, old_size)] if start else []
    spans += _siblings(start, old_size - start, size)
    return [_joined(peaks(subtrees, *span)) for span in spans]


def is_included(leaf: bytes, index: int, size: int, proof: Sequence[bytes], root: bytes) -> bool:
    """Whether a proof puts a leaf hash at this index of a tree."""
    if not 0 <= index < size or not are_hashes([leaf, *proof]):
        return False
    spans = list(_siblings(index, 1, size))
    for (start, _), sibling in zip(spans, proof, strict=False):
        leaf = node_hash(sibling, leaf) if start < index else node_hash(leaf, sibling)
    return len(spans) == len(proof) and leaf == root


def is_consistent(
    old_size: int, old_root: bytes, size: int, root: bytes, proof: Sequence[bytes]
) -> bool:
    """Whether a proof shows that a tree only appended to an older, non-empty one."""
    if not 0 < old_size <= size or not are_hashes(proof):
        return False
    if old_size == size or not proof:
        return old_size == size and not proof and old_root == root
    first = old_size & (old_size - 1)
    old, *path = proof if first else [old_root, *proof]
    new, spans = old, list(_siblings(first, old_size - first, size))
    for (start, _), sibling in zip(spans, path, strict=False):
        if start < first:
            old, new = node_hash(sibling, old), node_hash(sibling, new)
        else:
            new = node_hash(new, sibling)
    return len(spans) == len(path) and (old, new) == (old_root, root)


def are_hashes(values: Sequence[bytes]) -> bool:
    """Whether all have the length of a hash."""
    return all(len(value) == HASH_BYTES for value in values)


def _siblings(start: int, width: int, size: int) -> Iterator[tuple[int, int]]:
    """The leaf ranges beside the path from a complete subtree up to the root."""
    while width < size:
        if (sibling := start ^ width) < size:
            yield sibling, min(sibling + width, size)
        start &= ~width
        width *= 2


def _joined(hashes: Sequence[bytes]) -> bytes:
    if not hashes:
        return sha256().digest()
    return reduce(lambda right, left: node_hash(left, right), reversed(hashes))
