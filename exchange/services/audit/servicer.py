"""The gRPC AuditService: search, signed heads, receipts and segments."""

from __future__ import annotations

import asyncio
import math
from base64 import b64encode
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from typing import Any

from msgspec.structs import replace

from exchange.api.v1 import audit_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.versions.stored_format import decode_stored
from exchange.rpc.access.principal import member_required
from exchange.rpc.call import Call
from exchange.services.audit import merkle
from exchange.services.audit.blocks import trade_in
from exchange.services.audit.forks import lost_at
from exchange.services.audit.heads import KeyList, NotAuthentic, SignedTreeHead
from exchange.services.audit.proofs import (
    AuditCheckpoint,
    ForkProof,
    InclusionProof,
    OwnInclusionProof,
    OwnReceipt,
    Receipt,
    to_json,
)
from exchange.services.audit.recorder import AuditRecorder
from exchange.services.audit.schema import SEGMENTS
from exchange.services.audit.search import AuditSearch
from exchange.services.audit.trail import TrailReader
from exchange.services.runtime import Context
from exchange.services.runtime.lookups import PAGE_MAX

PART_BYTES = 1 << 20


@contextmanager
def _reporting_damage(ctx: Context[Any]) -> Iterator[None]:
    try:
        yield
    except NotAuthentic as error:
        text = f"the stored audit trail was changed: {error}"
        ctx.alarm("integrity", text)
        raise ClientFault("FAILED_PRECONDITION", text) from error


class AuditServicer:
    """The gRPC servicer that searches the audit trail and gives out its heads and receipts."""

    def __init__(self, ctx: Context[Any], recorder: AuditRecorder) -> None:
        self._ctx, self._recorder, self._keyring = ctx, recorder, recorder.writer.keyring

    async def SearchAuditTrail(
        self, request: pb.SearchAuditTrailRequest, call: Call
    ) -> pb.SearchAuditTrailResponse:
        """A page of records."""
        if not request.page_token:
            await self._recorder.catch_up()
        search = AuditSearch(request, TrailReader(self._recorder.store.engine), self._ctx.directory)
        with _reporting_damage(self._ctx):
            return await asyncio.to_thread(search.page)

    async def GetAuditKeys(
        self, request: pb.GetAuditKeysRequest, call: Call
    ) -> pb.GetAuditKeysResponse:
        keys = KeyList(await self._recorder.public_keys())
        return pb.GetAuditKeysResponse(document=to_json(keys))

    async def RotateAuditKey(
        self, request: pb.RotateAuditKeyRequest, call: Call
    ) -> pb.RotateAuditKeyResponse:
        """Change the signing keys."""
        await self._recorder.rotate(request.request_id)
        key_id = self._keyring.public[-1].key_id
        self._ctx.audit("action", call.principal, "RotateAuditKey", key_id)
        return pb.RotateAuditKeyResponse(key_id=key_id)

    async def GetAuditHead(
        self, request: pb.GetAuditHeadRequest, call: Call
    ) -> pb.GetAuditHeadResponse:
        """The newest head and a consistency proof."""
        (trail, head), since = await self._newest(), request.since_size
        if since > head.size:
            text = f"the trail has {head.size} records, not {since}: it was cut short or replaced"
            raise ClientFault("FAILED_PRECONDITION", text)
        with _reporting_damage(self._ctx):
            path = await asyncio.to_thread(
                merkle.consistency_proof, trail.subtree, since, head.size
            )
        checkpoint = AuditCheckpoint(head, await self._recorder.public_keys(), since, path)
        return pb.GetAuditHeadResponse(document=to_json(checkpoint))

    async def GetTradeReceipt(
        self, request: pb.GetTradeReceiptRequest, call: Call
    ) -> pb.GetTradeReceiptResponse:
        """Inclusion proofs for one trade."""
        return pb.GetTradeReceiptResponse(document=to_json(await self._receipt(request.trade_id)))

    async def GetOwnReceipt(
        self, request: pb.GetOwnReceiptRequest, call: Call
    ) -> pb.GetOwnReceiptResponse:
        """The caller's side of a trade. That of others is not found, as one that does not exist."""
        who = call.principal
        if not who.member:
            raise member_required(who)
        whole = await self._receipt(request.trade_id)
        records = [_own_side(one, who.member, who.account) for one in whole.records]
        if not {"buyer", "seller"} & records[0].trade.keys():
            raise _no_trade(request.trade_id)
        receipt = OwnReceipt(records, whole.head, whole.keys, whole.lost is not None)
        signatures = await asyncio.to_thread(self._keyring.sign_message, receipt.message)
        if self._keyring.public[-1].key_id != whole.head.key_id:
            raise ClientFault("CONFLICT", "the audit keys are being rotated; ask again")
        return pb.GetOwnReceiptResponse(document=to_json(replace(receipt, signatures=signatures)))

    async def _receipt(self, trade_id: int) -> Receipt:
        if not trade_id:
            raise invalid("trade_id", "must be 1 or more")
        trail, head = await self._newest()
        kinds = ["trade", "trade_busted", "trade_corrected"]
        query = pb.SearchAuditTrailRequest(trade_id=trade_id, kinds=kinds, page_size=PAGE_MAX)
        with _reporting_damage(self._ctx):
            page = await asyncio.to_thread(
                AuditSearch(query, trail, self._ctx.directory).page, math.inf
            )
            signed = [one for one in page.records if one.index < head.size]
            shown = [one for one in signed if not one.lost] or signed
            indexes = sorted({one.index for one in shown})
            records = [await asyncio.to_thread(_inclusion, trail, head, at) for at in indexes]
            lost = await asyncio.to_thread(_lost_at, trail, head, shown[-1]) if shown else None
        if not records:
            raise _no_trade(trade_id)
        return Receipt(records, head, await self._recorder.public_keys(), lost)

    async def SealAuditSegment(
        self, request: pb.SealAuditSegmentRequest, call: Call
    ) -> pb.SealAuditSegmentResponse:
        """Seal the open segment and write its file."""
        await self._recorder.catch_up()
        await self._recorder.write(self._recorder.writer.seal)
        try:
            with _reporting_damage(self._ctx):
                await self._recorder.write_segments()
        except OSError as error:
            raise ClientFault("FAILED_PRECONDITION", f"cannot write it: {error}") from error
        name = "".join(head.segment for head in await self._segments(1))
        self._ctx.audit("action", call.principal, "SealAuditSegment", name)
        return pb.SealAuditSegmentResponse(name=name)

    async def ListAuditSegments(
        self, request: pb.ListAuditSegmentsRequest, call: Call
    ) -> pb.ListAuditSegmentsResponse:
        """The newest segments."""
        response = pb.ListAuditSegmentsResponse()
        for head in await self._segments(PAGE_MAX):
            root = b64encode(head.root).decode()
            response.segments.add(
                name=head.segment, first_index=head.first, tree_size=head.size, root=root
            )
        return response

    async def ReadAuditTrail(
        self, request: pb.ReadAuditTrailRequest, call: Call
    ) -> AsyncIterator[pb.ReadAuditTrailResponse]:
        """Everything, as one segment."""
        _, head = await self._newest()
        lines = self._recorder.segment_lines(head, await self._recorder.public_keys())
        with _reporting_damage(self._ctx):
            while line := await asyncio.to_thread(next, lines, b""):
                for at in range(0, len(line), PART_BYTES):
                    yield pb.ReadAuditTrailResponse(data=line[at : at + PART_BYTES])

    async def _newest(self) -> tuple[TrailReader, SignedTreeHead]:
        await self._recorder.catch_up()
        trail = TrailReader(self._recorder.store.engine)
        return trail, await asyncio.to_thread(trail.head)

    async def _segments(self, limit: int) -> list[SignedTreeHead]:
        query = SEGMENTS.select().order_by(SEGMENTS.c.first.desc()).limit(limit)
        rows = await self._recorder.store.rows(query)
        return [decode_stored("a row of audit_segments", row.head, SignedTreeHead) for row in rows]


def _proof(trail: TrailReader, head: SignedTreeHead, index: int) -> tuple[bytes, list[bytes]]:
    leaf, path = trail.leaf(index), merkle.inclusion_proof(trail.subtree, index, head.size)
    if not merkle.is_included(merkle.leaf_hash(leaf), index, head.size, path, head.root):
        raise NotAuthentic(f"the records near {index} do not give the signed root")
    return leaf, path


def _inclusion(trail: TrailReader, head: SignedTreeHead, index: int) -> InclusionProof:
    leaf, path = _proof(trail, head, index)
    return InclusionProof(trade_in(leaf), index, leaf, path)


def _no_trade(trade_id: int) -> ClientFault:
    return ClientFault(
        "NOT_FOUND", f"trade {trade_id} is not in the audit trail; see `exctl trades`"
    )


def _own_side(whole: InclusionProof, member: str, account: str) -> OwnInclusionProof:
    def is_own(party: str) -> bool:
        return party == f"{member}/{account}" if account else party.startswith(f"{member}/")

    shown = {
        key: text
        for key, text in whole.trade.items()
        if key not in {"buyer", "seller"} or is_own(text)
    }
    return OwnInclusionProof(shown, whole.index, merkle.leaf_hash(whole.leaf), whole.path)


def _lost_at(trail: TrailReader, head: SignedTreeHead, record: pb.AuditRecord) -> ForkProof | None:
    found = lost_at(trail.forks(), record.index, record.seq)
    return ForkProof(found[0], *_proof(trail, head, found[0])) if found else None
