"""Complete the answer to a retry, whether the client or the gateway itself has sent it.

The engine answers one with the order's present state alone, stamped with the retry's time (R10.1).
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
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
from exchange.services.web.problems import Problem

PAGE = 1000
_CUT_SHORT = frozenset({api.ORD_STATUS_CANCELED, api.ORD_STATUS_EXPIRED})
_NOT_KEPT = frozenset({"UNKNOWN_ORDER", "BEYOND_RETENTION"})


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
    with _reading(call, report):
        held = None if needs_reason else await call.history.held(request)
        record = pb.OrderRecord(order=held) if held else await call.history.order(request)
    return record  # noqa: RET504 - None if the venue no longer has the order


async def with_fills(call: Call, reports: Reports) -> Reports:
    """Add to `restored` reports the order's fills so far; for an amendment, those under its id."""
    first, last = reports[0], reports[-1]
    if not (last.poss_dup and isinstance(last, ExecutionReport)):
        return reports
    fills = await fills_of(call, last)
    if first.exec_type == api.EXEC_TYPE_REPLACED:
        fills = [fill for fill in fills if fill.cl_ord_id == first.cl_ord_id]
    return [first, *fills, last]


async def fills_of(call: Call, row: Order | ExecutionReport) -> Reports:
    """The fills that make up an order's `cum_qty`; none on a venue that does not keep them."""
    fills: Reports = []
    missing, history = row.cum_qty, call.history
    request = pb.ListFillsRequest(order_id=row.order_id, symbol=row.symbol, account=row.account)
    request.net, request.oldest_first, request.page_size = True, True, PAGE
    with _reading(call, row):
        if missing and await history.exists():
            for fill in [fill async for page in history.pages(request) for fill in page.fills]:
                if missing > 0:  # the order may have traded again since `row`
                    missing -= fill.report.last_qty
                    fills.append(_in_its_units(fill))
    return fills


def _in_its_units(fill: pb.FillRecord) -> ExecutionReport:
    for name in ("qty_decimals", "currency", "contract_multiplier"):
        setattr(fill.report.former_terms, name, getattr(fill.display, name))
    return fill.report


@contextmanager
def _reading(call: Call, row: Order | ExecutionReport) -> Iterator[None]:
    """A failed query must not look like a refusal, nor ask for retries that can never succeed."""
    try:
        yield
    except ClientError as error:
        if error.reason in _NOT_KEPT:
            call.ctx.log.info("a retry of order %d lacks its history: %s", row.order_id, error)
            return
        detail = (
            f"the request took effect, but order {row.order_id} cannot be read now: "
            f"{error.message}; repeat it with client order id {row.cl_ord_id!r}"
        )
        ids = {"clientOrderId": row.cl_ord_id, "orderId": str(row.order_id)}
        raise Problem(503, "OUTCOME_UNKNOWN", detail, **ids) from error
