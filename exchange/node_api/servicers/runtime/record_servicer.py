"""RecordService: small replicated records."""

from __future__ import annotations

from exchange.api.v1 import record_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.batches.event_scan import kinds_of
from exchange.model.store.namespaces import CONSUMERS, OUTBOX, REBUILDS, SHARD_STORES
from exchange.model.store.record_store import (
    ANY_VERSION,
    DeleteRecord,
    PutRecord,
    RecordChanged,
    StoredRecord,
)
from exchange.model.wire.codec import encode_command
from exchange.node_api.servicers.admin_submitter import AdminSubmitter
from exchange.node_api.servicers.shards.transfer_totals import count_sent
from exchange.rpc.access.permissions import Permission, require
from exchange.rpc.access.principal import operator_of
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.admin_outcome import read_outcome
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.page_token import decode_named_token, encode_page_token, page_size

PAGE_RECORDS_MAX = 200
"""A page of the largest records stays below gRPC's default of 4 MiB."""

_WRITTEN = kinds_of(RecordChanged)


class RecordServicer:
    """The gRPC servicer that reads and writes small replicated key-value records."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._desk = AdminSubmitter(core)

    async def PutRecord(self, request: pb.PutRecordRequest, call: Call) -> pb.PutRecordResponse:
        _check_namespace(request.namespace, call)
        by = self._desk.signature(call, request.request_id)
        value = check.record_value(request.value)
        command = PutRecord(_expected(request), *_name(request), value, **by)
        outcome = await self._core.submit(encode_command(command), 1)
        response = pb.PutRecordResponse(
            header=response_header(self._core, outcome.batch.head.log_index),
            poss_dup=read_outcome(outcome, self._core.directory).poss_dup,
        )
        for _, _, event in outcome.of_kinds(_WRITTEN):
            if isinstance(event, RecordChanged):
                response.version = event.record.version
        return response

    async def DeleteRecord(
        self, request: pb.DeleteRecordRequest, call: Call
    ) -> pb.DeleteRecordResponse:
        _check_namespace(request.namespace, call)
        by = self._desk.signature(call, request.request_id)
        command = DeleteRecord(_expected(request), *_name(request), **by)
        if command.namespace == OUTBOX:
            await count_sent(self._core, command.key, by["operator"])
        return await self._desk.answer(command, pb.DeleteRecordResponse)

    async def GetRecord(self, request: pb.GetRecordRequest, call: Call) -> pb.GetRecordResponse:
        operator_of(call.principal)
        namespace, key = _name(request)
        found = await self._core.query(lambda engine: engine.records(namespace, key, 1))
        record = _message(found[0]) if found and found[0].key == key else None
        return pb.GetRecordResponse(header=response_header(self._core), record=record)

    async def ListRecords(
        self, request: pb.ListRecordsRequest, call: Call
    ) -> pb.ListRecordsResponse:
        operator_of(call.principal)
        namespace, prefix = check.required_name(request.namespace, "namespace"), request.prefix
        size = min(page_size(request.page_size), PAGE_RECORDS_MAX)
        start = decode_named_token(request.page_token, namespace, prefix)[1] or prefix
        rows = await self._core.query(lambda engine: engine.records(namespace, start, size + 1))
        rows = [row for row in rows if row.key.startswith(prefix)]
        token = encode_page_token(0, namespace, prefix, name=rows[size].key) if rows[size:] else ""
        return pb.ListRecordsResponse(
            header=response_header(self._core),
            records=map(_message, rows[:size]),
            next_page_token=token,
        )


def _check_namespace(namespace: str, call: Call) -> None:
    """Admins write the venue's own records. Those of services would let them bypass approvals."""
    is_for_admins = namespace in {"", CONSUMERS, REBUILDS, SHARD_STORES}
    if not is_for_admins and not namespace.startswith("venue."):
        require(call.principal, Permission.SERVICE)


def _name(
    request: pb.PutRecordRequest | pb.DeleteRecordRequest | pb.GetRecordRequest,
) -> tuple[str, str]:
    if not request.key:
        raise invalid("key", "is required")
    return check.required_name(request.namespace, "namespace"), check.text(request.key, "key")


def _expected(request: pb.PutRecordRequest | pb.DeleteRecordRequest) -> int:
    if request.HasField("expected_version"):
        return check.not_negative(request.expected_version, "expected_version")
    return ANY_VERSION


def _message(row: StoredRecord) -> pb.Record:
    record = pb.Record(
        namespace=row.namespace,
        key=row.key,
        value=row.value,
        version=row.version,
        operator=row.operator,
    )
    record.update_time.FromNanoseconds(row.ts_ns)
    return record
