"""Receipts, checkpoints and segments: the documents that can be verified offline."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import IO, Annotated

import msgspec
from google.protobuf.message import DecodeError

from exchange.files.text import decode
from exchange.services.audit import merkle
from exchange.services.audit.blocks import AuditBlock, trade_in
from exchange.services.audit.forks import ContinuityCheck, fork_in, lost_at
from exchange.services.audit.heads import (
    Count,
    NotAuthentic,
    PublicKey,
    Signatures,
    SignedDocument,
    SignedTreeHead,
)

LINE_BYTES_MAX = 64 << 20
_SEGMENT_START = b'{"type":"segment"'


class InclusionProof(SignedDocument, frozen=True):
    """A Merkle inclusion proof of a trade: its leaf, readable and hashed, and the path."""

    trade: dict[str, str]
    index: Count
    leaf: bytes
    path: list[bytes]


class ForkProof(SignedDocument, frozen=True):
    """A Merkle inclusion proof of the fork record that took a trade back."""

    index: Count
    leaf: bytes
    path: list[bytes]


class Receipt(SignedDocument, frozen=True, tag="receipt", omit_defaults=True):
    """A verifiable receipt from the audit trail for one trade, its corrections and its bust.

    `lost`: a fork took it back.
    """

    records: Annotated[list[InclusionProof], msgspec.Meta(min_length=1)]
    head: SignedTreeHead
    keys: list[PublicKey]
    lost: ForkProof | None = None


class OwnInclusionProof(SignedDocument, frozen=True):
    """A Merkle inclusion proof of a trade that does not reveal the counterparty."""

    trade: dict[str, str]
    index: Count
    leaf_hash: bytes
    path: list[bytes]


class OwnReceipt(SignedDocument, frozen=True, tag="own_receipt"):
    """A verifiable receipt of a trade for one of its parties, without the counterparty.

    The leaves name the other party, so the head's key vouches for them.
    """

    records: Annotated[list[OwnInclusionProof], msgspec.Meta(min_length=1)]
    head: SignedTreeHead
    keys: list[PublicKey]
    lost: bool
    signatures: Signatures = Signatures()

    @property
    def message(self) -> bytes:
        """What is signed."""
        content = msgspec.json.encode([self.records, self.lost], order="sorted")
        return b"lockstep audit own receipt v1\n" + self.head.message + content


class AuditCheckpoint(SignedDocument, frozen=True, tag="head"):
    """A signed head of the audit trail, with a consistency proof from `since_size` leaves."""

    head: SignedTreeHead
    keys: list[PublicKey]
    since_size: Count
    path: list[bytes]

    def verify_extends(self, old: SignedTreeHead) -> None:
        """Raise NotAuthentic unless all records under an older head are unchanged."""
        new = self.head
        if self.since_size != old.size:
            raise NotAuthentic(f"its proof starts at {self.since_size} records, not {old.size}")
        if old.size and not merkle.is_consistent(old.size, old.root, new.size, new.root, self.path):
            raise _rewritten(old)


class SegmentHeader(SignedDocument, frozen=True, tag="segment"):
    """The header of a sealed audit segment file. `peaks` stand for all earlier records."""

    head: SignedTreeHead
    keys: list[PublicKey]
    peaks: list[bytes]

    def lines(self, blocks: Iterable[bytes]) -> Iterator[bytes]:
        """The file: this header, then a packed block on each line."""
        yield msgspec.json.encode(self) + b"\n"
        yield from (b64encode(block) + b"\n" for block in blocks)

    def verify_extends(self, old: SignedTreeHead) -> None:
        """Raise NotAuthentic unless this segment starts exactly at an older head."""
        if old.size != self.head.first:
            raise NotAuthentic(f"it starts at record {self.head.first}, not at {old.size}")
        if merkle.MerkleFrontier(old.size, self.peaks).root != old.root:
            raise _rewritten(old)


Document = Receipt | OwnReceipt | AuditCheckpoint | SegmentHeader


def to_json(document: msgspec.Struct) -> str:
    """A document as indented text."""
    return msgspec.json.format(msgspec.json.encode(document)).decode()


def verify(file: IO[bytes], trusted: Sequence[PublicKey]) -> Document:
    """Read any document and check all of it. Raises NotAuthentic."""
    document = _signed_document(file, trusted)
    if isinstance(document, Receipt):
        _verify_receipt(document)
    elif isinstance(document, OwnReceipt):
        _verify_own_receipt(document, trusted)
    elif isinstance(document, SegmentHeader):
        _verify_segment(document, file)
    return document


def verify_trail(
    file: IO[bytes],
    trusted: Sequence[PublicKey],
    old: SignedTreeHead | None,
    continuity: ContinuityCheck | None = None,
) -> SignedTreeHead:
    """Check a whole trail, which must pass through an older head if one is given.

    Missing events fail it, unless the caller passes a `continuity` to judge them.
    """
    document = _signed_document(file, trusted)
    if not isinstance(document, SegmentHeader) or document.head.first:
        raise NotAuthentic("it does not start at the first record")
    events = continuity or ContinuityCheck()
    _verify_segment(document, file, old, events.take)
    if continuity is None and events.problems:
        raise NotAuthentic("; ".join(events.problems))
    return document.head


def _signed_document(file: IO[bytes], trusted: Sequence[PublicKey]) -> Document:
    text = file.readline(LINE_BYTES_MAX)
    if not text.startswith(_SEGMENT_START):
        text += file.read(LINE_BYTES_MAX)
    try:
        document: Document = msgspec.json.decode(decode(text), type=Document)
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise NotAuthentic(f"it is not a receipt, head or segment: {error}") from error
    document.head.verify(trusted, document.keys)
    return document


def _verify_receipt(receipt: Receipt) -> None:
    size, root = receipt.head.size, receipt.head.root
    lost = receipt.lost
    proofs: list[InclusionProof | ForkProof] = [*receipt.records, *filter(None, [lost])]
    for one in proofs:
        if not merkle.is_included(merkle.leaf_hash(one.leaf), one.index, size, one.path, root):
            raise NotAuthentic(f"record {one.index} is not in the signed tree")
    for one in receipt.records:
        if one.trade != trade_in(one.leaf):
            raise NotAuthentic(f"the trade shown differs from signed record {one.index}")
    if lost:
        last = max(receipt.records, key=lambda one: one.index)
        if not lost_at([(lost.index, fork_in(lost.leaf))], last.index, int(last.trade["seq"])):
            raise NotAuthentic(f"the fork in record {lost.index} did not take this trade back")


def _verify_own_receipt(receipt: OwnReceipt, trusted: Sequence[PublicKey]) -> None:
    head = receipt.head
    key = next(one for one in (*trusted, *receipt.keys) if one.key_id == head.key_id)
    key.verify(receipt.message, receipt.signatures)
    for one in receipt.records:
        if not merkle.is_included(one.leaf_hash, one.index, head.size, one.path, head.root):
            raise NotAuthentic(f"record {one.index} is not in the signed tree")


def _verify_segment(
    segment: SegmentHeader,
    file: IO[bytes],
    old: SignedTreeHead | None = None,
    on_block: Callable[[AuditBlock], None] | None = None,
) -> None:
    head, lines = segment.head, iter(lambda: file.readline(LINE_BYTES_MAX), b"")
    if len(segment.peaks) != head.first.bit_count() or not merkle.are_hashes(segment.peaks):
        raise NotAuthentic("its peaks do not fit its first record")
    tree = merkle.MerkleFrontier(head.first, segment.peaks)
    for line in filter(None, map(bytes.strip, lines)):
        try:
            packed = b64decode(line, validate=True)
        except ValueError as error:
            raise NotAuthentic(f"the block at record {tree.size} is damaged") from error
        block = AuditBlock.unpack(packed)
        tree.extend(block.leaf_hashes())
        if on_block:
            try:
                on_block(block)
            except (ValueError, DecodeError) as error:
                raise NotAuthentic(f"the block before record {tree.size} is damaged") from error
        if old and (old.size, old.root) == (tree.size, tree.root):  # heads end on a block
            old = None
    if tree.size != head.size:
        raise NotAuthentic(f"it ends at record {tree.size}, but {head.size} were signed")
    if tree.root != head.root:
        raise NotAuthentic("records were altered or reordered: they do not give the signed root")
    if old and old.size:
        raise _rewritten(old)


def _rewritten(old: SignedTreeHead) -> NotAuthentic:
    return NotAuthentic(
        f"history was rewritten: the first {old.size} records have changed; after a restore from a "
        "backup, that is so for every head that is newer than the backup"
    )
