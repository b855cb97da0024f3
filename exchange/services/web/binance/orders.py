"""Find, send and cancel single orders. A key trades one account: its own, or its member's first."""

from __future__ import annotations

import time
from typing import Literal

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2 import GetOrderRecordRequest, OrderRecord
from exchange.client import NotFoundError, RefusedError, cancel_order, new_id
from exchange.client.messages import ExecutionReport, Order
from exchange.errors import invalid
from exchange.model.orders.identity import REUSE_ID, is_session_scope
from exchange.model.orders.retirement import DEFAULT_WINDOW
from exchange.services.web.binance.account import account_of
from exchange.services.web.binance.endpoints import Caller, Json
from exchange.services.web.binance.order_shapes import (
    STP_NAMES,
    canceled_fields,
    fill_fields,
    order_fields,
)
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.binance.tags import read_tags
from exchange.services.web.decoding import ClientId, Id
from exchange.services.web.market.history_views import goes_by, too_late
from exchange.services.web.market.order_entry import Rejection, Reports
from exchange.services.web.problems import Problem

OPEN_ORDERS_MAX = 20_000
SAME_TERMS = ("side", "ord_type", "order_qty", "price")

Restriction = Literal["ONLY_NEW", "ONLY_PARTIALLY_FILLED"]


class OrderRef(OneSymbol, frozen=True):
    """An order by either id. `newClientOrderId` identifies a cancel request."""

    order_id: Id | None = None
    orig_client_order_id: ClientId = ""
    new_client_order_id: ClientId = ""
    cancel_restrictions: Restriction | None = None


async def find(call: Caller, symbol: str, order_id: int | None, name: str) -> OrderRecord:
    """An order by its order id, its client order id or both; `symbol` may be ""."""
    if not (order_id or name):
        raise invalid("orderId", "it or origClientOrderId is required")
    request = GetOrderRecordRequest(
        cl_ord_id="" if order_id else name, order_id=order_id, member=call.member(), symbol=symbol
    )
    if not order_id:  # a broker's customers may use the same client order id
        request.account = account_of(call)
    try:
        record = await call.history.order(request)
    except NotFoundError as unknown:
        if request.account == call.account():
            raise
        request.account = ""  # the member's shared accounts, but not its customers
        try:
            record = await call.history.order(request)
        except RefusedError as error:
            raise unknown if error.reason == "AMBIGUOUS_CL_ORD_ID" else error from None
        if record.order.id_scope and not is_session_scope(record.order.id_scope):
            raise
    if order_id and name and not await goes_by(call.history, record, name):
        raise Problem(409, "ORDER_MISMATCH", f"order {order_id} is not {name!r}")
    if not record.order.order_id:
        raise Problem(404, "UNKNOWN_ORDER", f"that order was rejected: {record.text}")
    return record


async def last_use(call: Caller, symbol: str, name: str) -> OrderRecord | None:
    """The order that last had a client order id, unless it was rejected."""
    try:
        return await find(call, symbol, None, name)
    except NotFoundError:
        return None
    except Problem as problem:
        if problem.code != "UNKNOWN_ORDER":
            raise
        return None


def is_recent(order: Order) -> bool:
    """Whether a request with its terms may still be a retry of it."""
    age_s = time.time() - order.transact_time.seconds
    return bool(order.leaves_qty) or age_s <= DEFAULT_WINDOW.horizon_s


def is_retry_of(command: pb.NewOrder, order: Order) -> bool:
    """Whether an earlier attempt of a command has placed this order."""
    return (
        all(getattr(command, name) == getattr(order, name) for name in SAME_TERMS)
        and command.terms.stop_price == order.terms.stop_price
        and (order.ord_status != api.ORD_STATUS_CANCELED or order.cum_qty > 0)
        and is_recent(order)
    )


async def open_orders(call: Caller, symbol: str = "") -> list[Order]:
    """The account's orders that can still trade."""
    rows: list[Order] = await call.client.list_orders(
        symbol=symbol, account=account_of(call), live_only=True, limit=OPEN_ORDERS_MAX + 1
    )
    if len(rows) > OPEN_ORDERS_MAX:
        raise invalid("orders", f"more than {OPEN_ORDERS_MAX} match; page through /api/v1/orders")
    return rows


def record_fields(pair: Pair, record: OrderRecord) -> Json:
    """An order from the store or from a node, with the units of its time."""
    row = record.order
    then = pair.stored(row.symbol, record.display) if record.HasField("display") else pair.at(row)
    return order_fields(then, row, record.cancel_reason)


def as_response(pair: Pair, record: OrderRecord) -> Json:
    """An order that a retry has found, as the response to its placement."""
    fields = record_fields(pair, record)
    return fields | {"transactTime": fields["updateTime"], "fills": []}


async def require_tags(call: Caller, pair: Pair) -> None:
    """Refuse what needs an order's tags if the pair's shard has none yet."""
    if not await call.gateway.rules.has_identity(call.ctx.shard_of(pair.symbol)):
        detail = "order lists and strategies need rules version 10; run `exctl cluster upgrade`"
        raise Problem(422, "RULES_VERSION_TOO_OLD", detail)


async def _send_unless_spent(call: Caller, command: pb.NewOrder) -> Reports | None:
    """None if the id is in use, unless by the same order, and that is open or has traded.

    Programs written for 0.2.0 may repeat an order all day, so the retry horizon does not apply.
    """
    try:
        reports = await call.gateway.orders.send(call.principal, command)
    except Rejection as rejection:
        if rejection.is_repeat or rejection.code == "DUPLICATE_CL_ORD_ID":
            return None
        raise
    last = reports[-1]
    return None if last.poss_dup and not (last.leaves_qty or last.cum_qty) else reports


async def submit(call: Caller, pair: Pair, command: pb.NewOrder, *, is_named: bool) -> Reports:
    """Place an order. If the client has named it, it may take the id of a finished one."""
    if command.tags:
        await require_tags(call, pair)
    is_leg = bool(read_tags(command.tags).legs)
    may_reuse = (
        is_named
        and (is_leg or call.follows_binance("binance_reuses_ids"))
        and await call.gateway.rules.has_identity(call.ctx.shard_of(pair.symbol))
    )
    reports = None
    try:
        if may_reuse and not (pair.style.is_strict or is_leg):
            reports = await _send_unless_spent(call, command)
        if reports is None:
            command.flags |= REUSE_ID * may_reuse
            reports = await call.gateway.orders.send(call.principal, command)
    except Rejection as rejection:
        if call.ctx.is_sharded and rejection.code.startswith("INSUFFICIENT_"):
            shard = call.ctx.shard_of(pair.symbol).name
            rejection.detail += (
                f"; only funds on shard {shard} count, and `exctl shard transfer` moves them there"
            )
        raise
    if command.HasField("terms") and not reports[-1].HasField("terms"):
        reports[-1].terms.CopyFrom(command.terms)
    return reports


async def send(call: Caller, pair: Pair, command: pb.NewOrder, *, is_named: bool) -> Json:
    """`submit`, with the answer of the spot API."""
    reports = await submit(call, pair, command, is_named=is_named)
    return order_fields(pair, reports[-1]) | {
        "selfTradePreventionMode": STP_NAMES[command.stp_mode or pair.instrument.stp_default],
        "fills": [fill_fields(pair, report) for report in reports if report.trade_id],
    }


async def cancel(call: Caller, pair: Pair, record: OrderRecord, request_id: str = "") -> Json:
    """`withdraw`, with the answer of the spot API."""
    request_id = request_id or new_id()
    return canceled_fields(pair, await withdraw(call, record, request_id), request_id, record.order)


async def withdraw(call: Caller, record: OrderRecord, request_id: str = "") -> ExecutionReport:
    """Cancel one order."""
    command = cancel_order(order_id=record.order.order_id, cl_ord_id=request_id or None)
    try:
        report = (await call.gateway.orders.send(call.principal, command))[-1]
    except Problem as problem:
        if problem.code == "UNKNOWN_ORDER":  # it ended so long ago that the engine forgot it
            raise await too_late(call.markets, record) from None
        if problem.code != "DUPLICATE_CL_ORD_ID" or not request_id:
            raise
        command = cancel_order(order_id=record.order.order_id)  # Binance takes any id here
        report = (await call.gateway.orders.send(call.principal, command))[-1]
    return report
