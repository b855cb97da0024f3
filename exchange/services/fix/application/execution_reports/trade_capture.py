"""TradeCaptureReportRequest: the member's side of its trades, past and as they happen."""

from __future__ import annotations

import re
from contextlib import aclosing
from datetime import date, datetime, time, tzinfo

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_history_service_pb2 import ListFillsRequest
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.cancellation import TaskGroup
from exchange.model.market.instrument import Instrument
from exchange.model.orders.forced import forced_cause
from exchange.model.store.shards import id_base, shard_number
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.protocols.fix.codec import Field, FixMessage, timestamp_ns
from exchange.protocols.fix.tags import Tag
from exchange.services.fix.application.execution_reports.report_writer import (
    EXEC_TYPES,
    commission,
    exec_id,
    fill_id,
)
from exchange.services.fix.application.fields.values import (
    RefusalError,
    choice,
    decimal,
    price_text,
    scales,
)
from exchange.services.fix.application.peer import FixRequestHandler
from exchange.services.fix.application.translation.commands import end_of_day_ns
from exchange.services.fix.application.translation.order_ids import fix_order_id
from exchange.services.runtime import Permission, Shard, lookups
from exchange.services.runtime.peers.order_history import OrderHistory, displayed

_TRANS_TYPES = {
    api.EXEC_TYPE_TRADE: 0,
    api.EXEC_TYPE_TRADE_CANCEL: 1,
    api.EXEC_TYPE_TRADE_CORRECT: 2,
}
_FILTERS = {
    1: "account",
    11: "cl_ord_id",
    37: "order_id",
    54: "side",
    55: "symbol",
    880: "trade_id",
}
_ACCEPTED, _COMPLETED, _REJECTED = range(3)
_PAGE_ROWS = 500


class TradeCaptureHandler(FixRequestHandler):
    """Answers FIX TradeCaptureReportRequests with the member's past and live trades."""

    permissions = dict.fromkeys(("AD",), Permission.MEMBER_READ)

    async def handle(self, message: FixMessage) -> None:
        """Start or end a trade capture snapshot or subscription."""
        if message.get(263) == "2":
            self.peer.unsubscribe(message, message[568])
            self._acknowledge(message, _COMPLETED)
            return
        choice(dict.fromkeys("01"), 569, message[569])
        instrument = None
        if Tag.Symbol in message or self.peer.block(message):
            instrument = await self.peer.instrument(message)
            message[55] = instrument.symbol
        period = _period(message, self.peer.listings.zone(instrument))
        self.peer.subscribe(self, message, message[568], lambda: self._serve(message, period))

    def refuse(self, message: FixMessage, error: RefusalError) -> None:
        """Answer with a rejecting TradeCaptureReportRequestAck."""
        result = 1 if error.reason == api.REJECT_REASON_UNKNOWN_SYMBOL else 99
        self._acknowledge(message, _REJECTED, (58, error), result=result)

    def _acknowledge(
        self, request: FixMessage, status: int, *extra: Field, result: int = 0
    ) -> None:
        echoed = ((tag, request.get(tag)) for tag in (568, 569, 263))
        symbol = request.get(55, "[N/A]")
        self.peer.send("AQ", *echoed, (749, result), (750, status), (55, symbol), *extra)

    async def _serve(self, request: FixMessage, period: range) -> None:
        is_snapshot = request.get(263) != "1"
        query = ListFillsRequest(
            symbol=request.get(55),
            start_time=lookups.timestamp(max(period.start, 0)),
            end_time=lookups.timestamp(min(period.stop, TIMESTAMP_MAX_NS)),
            oldest_first=True,
            page_size=_PAGE_ROWS,
        )
        wanted = {name: request[tag] for tag, name in _FILTERS.items() if tag in request}
        # The store follows an instrument through renames and an order through moves.
        stored = {name: value for name, value in wanted.items() if name != "symbol"}
        if re.fullmatch("[1-9][0-9]{0,17}", stored.get("order_id", "")):
            query.order_id = int(stored.pop("order_id"))
        seqs: dict[int, int] = {}
        count, held = 0, None  # a snapshot marks its last report
        async for page in OrderHistory(self.peer.ctx, self.peer.client).pages(query):
            if not seqs:
                seqs = dict(page.seqs)
                self._acknowledge(request, _ACCEPTED)
            for fill in page.fills:
                report, number = fill.report, shard_number(fill.report.order_id)
                if report.exec_id <= seqs[number] and _matches(report, period, stored):
                    if held:
                        self._report(request, *held, was_reported=True)
                    report.exec_id += id_base(number)
                    count, held = count + 1, (report, displayed(report.symbol, fill.display))
            await self.peer.pace()
        if held:
            self._report(request, *held, was_reported=True, is_last=is_snapshot)
        if is_snapshot:
            self._acknowledge(request, _COMPLETED, (748, count))
            return
        async with TaskGroup() as tasks:
            for shard in self.peer.ctx.shards:
                if shard.number in seqs and not (query.symbol and shard.is_down):
                    start = seqs[shard.number] + 1
                    tasks.create_task(self._follow(request, shard, start, period, wanted))

    async def _follow(
        self, request: FixMessage, shard: Shard, start: int, period: range, wanted: dict[str, str]
    ) -> None:
        async with aclosing(self.peer.clients[shard.number].execution_pages(start)) as pages:
            async for page in pages:
                for report in page.reports:
                    if _matches(report, period, wanted):
                        report.exec_id += shard.id_base
                        await self.peer.know([report.symbol])
                        if then := self.peer.ctx.instrument_at(report.symbol, report.exec_id):
                            report.symbol = then.symbol
                        self._report(
                            request, report, then or await self.peer.instrument({55: report.symbol})
                        )
                await self.peer.pace()

    def _report(
        self,
        request: FixMessage,
        report: ExecutionReport,
        instrument: Instrument,
        *,
        was_reported: bool = False,
        is_last: bool = False,
    ) -> None:
        px, qty = scales(instrument)
        peer, moment = self.peer, report.transact_time
        listed = peer.ctx.instrument_at(report.symbol, report.exec_id)
        shard, number = peer.ctx.shard_at(report.exec_id), listed.instrument_id if listed else 0
        shard.directory.require_terms(number, report.exec_id - shard.id_base)
        trans_type = _TRANS_TYPES[report.exec_type]
        self.peer.send(
            "AE",
            *((571, exec_id(report)), (487, trans_type), (568, request[568])),
            (912, "Y" if is_last else None),
            *((150, EXEC_TYPES[report.exec_type]), (572, fill_id(report) if trans_type else None)),
            *((880, report.trade_id), (17, exec_id(report))),
            *((570, "Y" if was_reported else "N"), (55, report.symbol)),
            *((32, decimal(report.last_qty, qty)), (31, price_text(report.last_px, px))),
            (30, listed.mic if listed and peer.config.fill_details else None),
            (75, peer.listings.date(listed, moment.seconds)),
            *((60, peer.timestamp(moment.ToNanoseconds())), (552, 1), (54, report.side)),
            *self._side(report),
        )

    def _side(self, report: ExecutionReport) -> list[Field]:
        kept = self.peer.parties(report.tags, report.source, names_session=True)
        order: list[Field] = [(37, fix_order_id(report)), (11, report.cl_ord_id), *kept.secondary]
        account: list[Field] = [*kept.parties, (1, report.account), *commission(report)]
        account.append((58, forced_cause(report).upper() or None))
        return order + account if self.peer.is_fix44 else account + order


def _matches(report: ExecutionReport, period: range, wanted: dict[str, str]) -> bool:
    return (
        report.exec_type in _TRANS_TYPES
        and report.transact_time.ToNanoseconds() in period
        and all(
            str(getattr(report, name)) == value
            or (name == "order_id" and str(fix_order_id(report)) == value)
            for name, value in wanted.items()
        )
    )


def _period(request: FixMessage, zone: tzinfo) -> range:
    """The nanoseconds that NoDates (580) asks for. Without it, from the market's midnight on."""
    start: int | None
    end: int | None
    if bounds := request.every(60)[:2]:
        start, end, *_ = (*map(timestamp_ns, bounds), 1 << 63)
    elif bounds := request.every(75):
        start, end = _midnight_ns(bounds[0], zone), end_of_day_ns(bounds[-1], zone)
        end = end and end + 999_999
    else:
        start, end = _midnight_ns(f"{datetime.now(zone):%Y%m%d}", zone), 1 << 63
    if start is None or end is None or end < start:
        raise RefusalError(f"NoDates (580) gives {' to '.join(bounds)}, which is not a period")
    return range(start, end + 1)


def _midnight_ns(day: str, zone: tzinfo) -> int | None:
    try:
        return int(datetime.combine(date.fromisoformat(day), time(), zone).timestamp()) * 10**9
    except ValueError:
        return None
