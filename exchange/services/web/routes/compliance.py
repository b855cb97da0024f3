"""Regulatory reports as downloads."""

from __future__ import annotations

from contextlib import aclosing
from datetime import date

from exchange.api.v1.reporting_service_pb2 import CreateReportRequest
from exchange.api.v1.reporting_service_pb2_grpc import ReportingServiceStub
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.problems import Problem

REPORT_BYTES_MAX = 16 << 20


class ReportQuery(Params, frozen=True):
    """A request for a regulatory report on one UTC day; by default today."""

    kind: Name
    day: date | None = None
    member: Name = ""
    symbol: Name = ""
    threshold: Name = ""
    shard: Name = ""
    profile: Name = ""


class RegulatoryReport(View):
    """The file of a regulatory report, with its number of records and its notes."""

    file_name: str
    records: int
    notes: list[str]
    content: str


@route("GET", "/reports/{kind}", Permission.COMPLIANCE_READ)
async def create_report(call: Call, params: ReportQuery) -> RegulatoryReport:
    """A regulatory report of at most 16 MiB."""
    request = CreateReportRequest(
        kind=params.kind, member=params.member, symbol=params.symbol, threshold=params.threshold
    )
    request.profile = params.profile
    if params.day:
        request.start_time.seconds = (params.day - date(1970, 1, 1)).days * 86_400
        request.end_time.seconds = request.start_time.seconds + 86_400
    client = call.client_on(call.shard(params.shard)) if params.shard else call.client
    api, parts = await client.service("reporting", ReportingServiceStub), []
    async with aclosing(api.CreateReport(request)) as stream:
        async for part in stream:
            parts.append(part)
            if sum(len(one.data) for one in parts) > REPORT_BYTES_MAX:
                raise Problem(400, "INVALID_FIELD", "the report exceeds 16 MiB; use `exctl report`")
    content = b"".join(one.data for one in parts).decode()
    return RegulatoryReport(parts[0].file_name, parts[0].records, list(parts[0].notes), content)
