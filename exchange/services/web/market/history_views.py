"""Rows of the order store as clients see them, with the symbol and decimals of their time."""

from __future__ import annotations

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.client import NotFoundError
from exchange.model.enums import CancelReason, OrdStatus
from exchange.model.orders.identity import is_session_scope
from exchange.model.reject import RejectReason
from exchange.model.store.shards import id_base, shard_number
from exchange.services.runtime.peers.order_history import OrderHistory, displayed
from exchange.services.web.market.account_views import Fill, Order, fill_view, name_of, order_view
from exchange.services.web.market.units import Market, Markets
from exchange.services.web.problems import Problem


def market_then(symbol: str, terms: pb.DisplayTerms) -> Market:
    """The units of a stored row."""
    return Market(displayed(symbol, terms))


async def market_of(markets: Markets, record: pb.OrderRecord) -> Market:
    """The units of an order from the store or from a node."""
    if record.HasField("display") or not record.order.symbol:
        return market_then(record.order.symbol, record.display)
    return await markets.get(record.order.symbol)


async def record_view(markets: Markets, record: pb.OrderRecord) -> Order:
    """An order with the reason for its end and its earlier ids."""
    row = record.order
    order = order_view(await market_of(markets, record), row)
    if OrdStatus(row.ord_status) in {OrdStatus.CANCELED, OrdStatus.EXPIRED}:
        order.cancel_reason = name_of(CancelReason, record.cancel_reason)
    order.reject_reason = name_of(RejectReason, row.reject_reason)
    order.detail = record.text
    if (first := record.first_order_id or row.first_order_id) not in {0, row.order_id}:
        order.first_order_id = str(first)
    return order


def stored_fill_view(record: pb.FillRecord) -> Fill:
    """A fill, whose `seq` is unique in the venue."""
    report = record.report
    fill = fill_view(market_then(report.symbol, record.display), report)
    fill.seq = str(report.exec_id + id_base(shard_number(report.order_id)))
    return fill


async def too_late(markets: Markets, record: pb.OrderRecord) -> Problem:
    """The Problem of a change to an order that has ended."""
    order, market = record.order, await market_of(markets, record)
    status, filled = OrdStatus(order.ord_status).name, market.quantity(order.cum_qty)
    detail = f"order {order.first_order_id or order.order_id} is already {status.lower()}"
    return Problem(409, "TOO_LATE", detail, orderStatus=status, filledQuantity=filled)


async def goes_by(history: OrderHistory, record: pb.OrderRecord, cl_ord_id: str) -> bool:
    """Whether a client order id is, or once was, that of an order."""
    order = record.order
    if cl_ord_id in {order.cl_ord_id, *record.cl_ord_ids}:
        return True
    scope = order.id_scope if is_session_scope(order.id_scope) else 0
    request = pb.GetOrderRecordRequest(cl_ord_id=cl_ord_id, account=order.account, id_scope=scope)
    request.member = order.member
    try:
        return (await history.order(request)).order.order_id == order.order_id
    except NotFoundError:
        return False
