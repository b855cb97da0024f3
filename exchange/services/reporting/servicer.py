"""The gRPC ReportingService, which builds regulatory reports on request."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from decimal import Decimal
from functools import partial
from tempfile import TemporaryFile
from typing import TYPE_CHECKING

from exchange.api.v1 import reporting_service_pb2 as pb
from exchange.api.v1.clearing_service_pb2 import GetAccruedInterestRequest
from exchange.client import ClientError, UnavailableError
from exchange.client.calls.generic import GenericCalls
from exchange.errors import ClientFault, invalid
from exchange.model.notation.decimals import field_units
from exchange.model.notation.spelling import one_of
from exchange.model.units import DAY_NS
from exchange.rpc.call import Call
from exchange.schedule.moments import show_moment
from exchange.services.reporting import (
    activity,
    away_fills,
    execution_quality,
    lifecycle,
    order_records,
    rts9,
    rule605,
    transactions,
)
from exchange.services.reporting.config import Config
from exchange.services.reporting.job import ReportJob
from exchange.services.runtime import Context, lookups
from exchange.services.runtime.peers.history_reading import with_archive
from exchange.services.runtime.peers.parties import home_client, load_parties

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

PART_BYTES = 1 << 20
PROBLEMS_SHOWN = 30
REPORTS = {
    "transactions": ("xml", transactions.write),
    "orders": ("xml", order_records.write),
    "lifecycle": ("jsonl", lifecycle.write),
    "execution-quality": ("csv", execution_quality.write),
    "order-to-trade": ("csv", activity.order_to_trade),
    "large-positions": ("csv", None),
    "away-fills": ("csv", away_fills.write),
}
REGULATORY = {"execution-quality": rule605.write, "order-to-trade": rts9.write}


class ReportingServicer:
    """The gRPC servicer that builds regulatory reports, one at a time in a temporary file."""

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx, self._building = ctx, asyncio.Lock()

    async def CreateReport(
        self, request: pb.CreateReportRequest, call: Call
    ) -> AsyncIterator[pb.CreateReportResponse]:
        """The parts of a complete report."""
        ctx, kind = self._ctx, one_of(request.kind, REPORTS, "kind")
        (extension, write), period = REPORTS[kind], _period(request)
        profile = one_of(request.profile or ctx.config.profile, ("basic", "regulatory"), "profile")
        if is_regulatory := profile == "regulatory":
            write = REGULATORY.get(kind, write)
        if not write and (request.HasField("start_time") or request.HasField("end_time")):
            raise invalid("kind", f"{kind} shows the present and takes no period")
        if field_units(request.threshold or None, 18, "threshold", 10**38 - 1) < 0:
            raise invalid("threshold", f"{request.threshold[:50]!r} must be 0 or more")
        await ctx.sync()
        member = lookups.member_id(ctx.directory, request.member)
        instrument = lookups.instrument_id(ctx.directory, request.symbol)
        threshold = Decimal(request.threshold) if request.threshold else None
        with TemporaryFile(dir=ctx.data_dir) as file:
            job = ReportJob(ctx.config, ctx.directory, file, period, member, instrument, threshold)
            job.is_regulatory, job.accrued = is_regulatory, _AccruedInterest(ctx)
            if extension == "xml":
                job.parties = await load_parties(ctx)
            async with self._building:
                if write:
                    await with_archive(ctx, period.stop, partial(_write, write, job))
                else:
                    await asyncio.to_thread(
                        activity.large_positions, job, (await ctx.snapshot())[0]
                    )
            if problems := sorted(job.problems):
                if (more := len(problems) - PROBLEMS_SHOWN) > 0:
                    problems[PROBLEMS_SHOWN:] = [f"and {more} more"]
                raise ClientFault("FAILED_PRECONDITION", f"no report: {'; '.join(problems)}")
            name = f"{kind}-{show_moment(period.start)[:10]}.{extension}"
            notes = [f"{count} records {what}" for what, count in job.defaults.items()]
            ctx.audit("action", call.principal, "CreateReport", name)
            for at in range(0, file.tell() or 1, PART_BYTES):
                file.seek(at)
                data = await asyncio.to_thread(file.read, PART_BYTES)
                yield pb.CreateReportResponse(
                    data=data, file_name=name, records=job.records, notes=notes
                )


class _AccruedInterest:
    """Gets a bond trade's accrued interest from clearing, which knows the settlement date.

    It is called on the report's thread.
    """

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx, self._loop = ctx, asyncio.get_running_loop()
        self._client: GenericCalls | None = None
        self._is_down = False

    def __call__(self, trade_id: int, qty: str) -> Decimal | None:
        request = GetAccruedInterestRequest(trade_id=trade_id, qty=qty)
        return asyncio.run_coroutine_threadsafe(self._ask(request), self._loop).result()

    async def _ask(self, request: GetAccruedInterestRequest) -> Decimal | None:
        if self._is_down:
            return None
        try:
            self._client = self._client or await home_client(self._ctx)
            return Decimal((await self._client.call(request)).amount)
        except ClientError as error:  # the content rules report the missing amount
            self._ctx.log.warning("no accrued interest of trade %d: %s", request.trade_id, error)
            self._is_down = isinstance(error, UnavailableError)
            return None


def _write(
    write: Callable[[ReportJob, HistoryArchive], None], job: ReportJob, archive: HistoryArchive
) -> None:
    job.read_terms(archive)
    write(job, archive)


def _period(request: pb.CreateReportRequest) -> range:
    given = lookups.period(request)
    end_ns = min(given.stop, time.time_ns())
    if given.start > end_ns:
        raise invalid("start_time", f"{show_moment(given.start)} is in the future")
    midnight_ns = max(end_ns - 1, 0) // DAY_NS * DAY_NS
    return range(given.start if request.HasField("start_time") else midnight_ns, end_ns)
