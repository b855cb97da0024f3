"""Complete the answer to a retry, whether the client or the gateway itself has sent it.

The engine answers one with the order's present state alone, stamped with the retry's time (R10.1).
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from copy import copy

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.client import ClientError
from exchange.client.messages import ExecutionReport, Order
from exchange.services.web.gateway import Call
from exchange.services.web.market.key_session import Command
from exchange.services.web.market.order_entry import Reports
from exchange.services.web.market.triggered_stops import is_triggered
from exchange.services.web.market.units import transact_ns

PAGE = 1000
WAIT_S = 2
_CUT_SHORT = frozenset({api.ORD_STATUS_CANCELED, api.ORD_STATUS_EXPIRED})


async def send(call: Call, command: Command) -> Reports:
    """`OrderEntry.send`, then `restored`."""
    return await restored(call, await call.gateway.orders.send(call.principal, command))


async def restored(call: Call, reports: Reports) -> Reports:
    """A retry's report becomes two: one with the order's entry time, one with its last change."""
    first = reports[0]
    if not (first.poss_dup and isinstance(first, ExecutionReport)):
        return reports
    if (record := await _record(call, first)) is None:
        return reports
    order, last = record.order, copy(first)
    last.transact_time.FromNanoseconds(min(transact_ns(order), transact_ns(first)))
    first.transact_time.CopyFrom(order.entry_time)
    if last.ord_status in _CUT_SHORT:
        last.cancel_reason = last.cancel_reason or record.cancel_reason
        last.canceled_qty = last.order_qty - last.cum_qty
    elif order.is_waiting:
        last.exec_type = api.EXEC_TYPE_RESTATED
    elif is_triggered(order):
        last.exec_type = api.EXEC_TYPE_TRIGGERED
    if order.HasField("terms"):
        last.terms.CopyFrom(order.terms)
    return [first, last]


async def _record(call: Call, report: ExecutionReport) -> pb.OrderRecord | None:
    """From the node if possible, since the store may lag. Only the store has cancel reasons."""
    request = pb.GetOrderRecordRequest(order_id=report.order_id)
    needs_reason = report.ord_status in _CUT_SHORT and not report.cancel_reason
    record = None
    async with _reading(call, report):
        if held := await call.history.held(request):
            record = pb.OrderRecord(order=held)
        if needs_reason or not held:
            record = await call.history.order(request)
    return record


async def with_fills(call: Call, reports: Reports) -> Reports:
    """Add to `restored` reports the fills that the first attempt caused."""
    first, last = reports[0], reports[-1]
    if first is last or not (last.poss_dup and isinstance(last, ExecutionReport)):
        return reports
    is_amendment = first.exec_type == api.EXEC_TYPE_REPLACED
    fills = await taker_fills(call, last, transact_ns(last if is_amendment else first))
    return [first, *(x for x in fills if x.cl_ord_id == first.cl_ord_id or not is_amendment), last]


async def taker_fills(call: Call, row: Order | ExecutionReport, until_ns: int) -> Reports:
    """An order's fills as the aggressor, up to and including a time: all of them, or none."""
    fills: Reports = []
    request = pb.ListFillsRequest(order_id=row.order_id, symbol=row.symbol, account=row.account)
    request.net, request.oldest_first, request.page_size = True, True, PAGE
    request.end_time.FromNanoseconds(until_ns + 1)
    async with _reading(call, row):
        if row.cum_qty and await call.history.exists():
            fills = [
                _in_its_units(fill)
                async for page in call.history.pages(request)
                for fill in page.fills
                if fill.report.liquidity == api.LIQUIDITY_TAKER
            ]
    return fills


def _in_its_units(fill: pb.FillRecord) -> ExecutionReport:
    for name in ("qty_decimals", "currency", "contract_multiplier"):
        setattr(fill.report.former_terms, name, getattr(fill.display, name))
    return fill.report


@asynccontextmanager
async def _reading(call: Call, row: Order | ExecutionReport) -> AsyncIterator[None]:
    """A failed query must not hide a known outcome: the client might place the order again."""
    try:
        async with asyncio.timeout(WAIT_S):
            yield
    except (ClientError, TimeoutError) as error:
        call.ctx.log.warning("a retry of order %d lacks its history: %r", row.order_id, error)
