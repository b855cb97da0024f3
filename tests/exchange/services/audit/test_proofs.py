"""The tree, the key chain and forged segments, without a node."""

from __future__ import annotations

import io
import random

import pytest
import sqlalchemy as sa
from msgspec.structs import replace

from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.event import TradingDayChanged
from exchange.model.wire.codec import encode_batch, encode_event
from exchange.services.audit import merkle, proofs
from exchange.services.audit.blocks import AuditBlock
from exchange.services.audit.heads import NotAuthentic
from exchange.services.audit.keyring import Keyring
from exchange.services.audit.schema import BLOCKS
from exchange.services.audit.trail import TrailReader, TrailWriter


def root_by_definition(leaves):
    if len(leaves) == 1:
        return merkle.leaf_hash(leaves[0])
    split = 1 << (len(leaves) - 1).bit_length() - 1
    return merkle.node_hash(root_by_definition(leaves[:split]), root_by_definition(leaves[split:]))


def batch(numbers):
    return encode_batch(1, 1, 1, [encode_event(TradingDayChanged(n), 0) for n in numbers])


@pytest.fixture
def keyring(tmp_path):
    keys = Keyring(tmp_path / "keys")
    keys.rotate(0)
    return keys


def stored(keyring, sizes):
    engine, leaves = sa.create_engine("sqlite://"), []
    BLOCKS.metadata.create_all(engine)
    with engine.begin() as db:
        writer = TrailWriter(db, keyring)
        for size in sizes:
            block = AuditBlock.of([EventBatch(batch(range(size)))], [], Directory())
            writer.append(db, block, "2026-01-01")
            leaves += block.leaves()
    return engine, leaves


def test_proofs_hold_across_blocks_and_stored_nodes(keyring):
    engine, leaves = stored(keyring, [1, 2, 253, 700, *[3] * 40, 1])
    trail = TrailReader(engine)
    size, root = trail.head().size, trail.head().root
    assert root == root_by_definition(leaves)
    for at in (0, 255, 256, 1023, size - 1, *random.Random(1).sample(range(size), 40)):
        path = merkle.inclusion_proof(trail.subtree, at, size)
        assert merkle.is_included(merkle.leaf_hash(leaves[at]), at, size, path, root)
        path = merkle.consistency_proof(trail.subtree, at + 1, size)
        assert merkle.is_consistent(at + 1, root_by_definition(leaves[: at + 1]), size, root, path)


@pytest.mark.parametrize(
    "numbers",
    [[0, 7, 2], [0, 2], [0, 1], [0, 2, 1], [0, 1, 2, 3]],
    ids=["altered", "dropped", "cut", "reordered", "added"],
)
def test_a_forgery_fails_even_with_all_hashes_recomputed(keyring, numbers):
    trail = TrailReader(stored(keyring, [3])[0])
    head = trail.head()
    block = AuditBlock.unpack(*trail.checked_blocks(head))

    def verify(head, block):
        lines = proofs.SegmentHeader(head, keyring.public, []).lines([block.pack()])
        return proofs.verify(io.BytesIO(b"".join(lines)), keyring.public)

    assert verify(head, block).head.size == 3
    forged = AuditBlock(block.seed, [batch(numbers)], [], [])
    with pytest.raises(NotAuthentic, match="signed"):
        verify(head, forged)
    with pytest.raises(NotAuthentic, match="signature is wrong"):
        verify(replace(head, size=len(numbers), root=root_by_definition(forged.leaves())), forged)


def test_only_endorsed_keys_in_office_count(keyring, tmp_path):
    first, stolen, foreign = keyring.public, Keyring(keyring.path), Keyring(tmp_path / "other")
    tree = merkle.MerkleFrontier(8, [bytes(32)])
    for _retry in range(2):
        keyring.rotate(4, "request")
    assert len(keyring.public) == 2
    keyring.head(tree).verify(first, keyring.public)
    with pytest.raises(NotAuthentic, match="retired"):
        stolen.head(tree).verify(keyring.public, first)
    foreign.rotate(0)
    stolen.rotate(9)
    for forger, offered in (
        (foreign, foreign.public),
        (foreign, keyring.public + foreign.public),
        (stolen, stolen.public),
    ):
        with pytest.raises(NotAuthentic):
            forger.head(tree).verify(keyring.public, offered)


def test_a_trail_is_not_continued_without_its_keys(keyring, tmp_path):
    with stored(keyring, [3])[0].begin() as db, pytest.raises(NotAuthentic, match="missing"):
        TrailWriter(db, Keyring(tmp_path / "other"))
