"""Place, amend, cancel and list orders."""

from __future__ import annotations

from aiohttp import web
from google.protobuf.json_format import MessageToDict
from msgspec import UNSET, UnsetType

from exchange.api.v1 import common_pb2
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.algo_service_pb2 import SubmitParentResponse
from exchange.api.v1.order_history_service_pb2 import GetOrderRecordRequest, OrderRecord
from exchange.api.v1.order_service_pb2_grpc import OrderServiceStub
from exchange.client import ClientError, NotFoundError, new_id
from exchange.client.orders.skipped_cancels import skipped_orders, skipped_text
from exchange.model.enums import OrdStatus, Side
from exchange.model.store.namespaces import MOVES
from exchange.protocols.gateway_link.commands import PlainCancel
from exchange.rpc.translate.page_token import decode_named_token, encode_page_token
from exchange.services.runtime import Permission
from exchange.services.web.decoding import ClientId, Id, Limit, Name, Params, View, choose
from exchange.services.web.gateway import Call
from exchange.services.web.http.responses import json_response
from exchange.services.web.http.routing import route
from exchange.services.web.market import order_requests
from exchange.services.web.market.account_views import Order, SideName, order_view, outcome_view
from exchange.services.web.market.history_views import goes_by, market_of, record_view, too_late
from exchange.services.web.market.order_entry import check_accepted
from exchange.services.web.market.order_requests import Amendment
from exchange.services.web.market.routed_orders import parent_request
from exchange.services.web.market.triggered_stops import is_triggered
from exchange.services.web.problems import Problem, problem_of, retried_with
from exchange.services.web.trading import retries


class NewOrder(order_requests.NewOrder, frozen=True):
    """A new order. The default type is LIMIT, so a forgotten price is never a market order."""

    route: bool = False


class OrderRef(Params, frozen=True):
    """Parameters that select one of the caller's orders by its id."""

    order_id: Id


class CancelRef(OrderRef, frozen=True):
    """A request to cancel one of the caller's orders.

    If the order lacks a given symbol, account or client id, it stays.
    """

    symbol: Name = ""
    account: Name = ""
    orig_client_order_id: ClientId = ""


class OrderFilter(Params, frozen=True):
    """Which orders to list. `clientOrderId` finds one order; `account` and `symbol` pick it."""

    symbol: Name = ""
    account: Name = ""
    member: Name = ""
    open: bool = False
    client_order_id: ClientId = ""
    limit: Limit = 100
    page_token: str = ""


class CancelFilter(Params, frozen=True):
    """Which orders to cancel; by default all."""

    symbol: Name = ""
    account: Name = ""
    side: SideName | None = None
    request_id: ClientId = ""


class OrderPage(View):
    """A page of orders, which may be short. The last one has no nextPageToken."""

    orders: list[Order]
    next_page_token: str | None
    unavailable_shards: list[str] | UnsetType = UNSET


class Canceled(View):
    """How many orders the request canceled; 0 on a retry.

    `warning` appears only if a period without cancels keeps matching orders open.
    """

    canceled_count: int
    warning: str | UnsetType = UNSET


@route("POST", "/orders", Permission.TRADE, status=201, accepted=SubmitParentResponse.DESCRIPTOR)
async def place_order(call: Call, params: NewOrder) -> Order | web.StreamResponse:
    """Place an order.

    A retry with the same clientOrderId returns the same order and places nothing.
    With `route`, it also trades at outside venues, and the answer is 202 with its parent order.
    """
    market = await call.markets.get(params.symbol, status=422)
    if params.route:
        request = parent_request(params, market, call.account(params.account))
        with retried_with("clientOrderId", request.request_id):
            answer = await call.client.call(request)
        return json_response(MessageToDict(answer, always_print_fields_with_no_presence=True), 202)
    command = params.compact_command(market, call.account(params.account))
    return outcome_view(market, await retries.with_fills(call, await retries.send(call, command)))


@route("GET", "/orders", Permission.ACCOUNT_READ)
async def list_orders(call: Call, params: OrderFilter) -> OrderPage:
    """List open orders and those of this trading day, oldest first, shard by shard."""
    member = call.member(params.member)
    if params.client_order_id:
        wanted = GetOrderRecordRequest(
            cl_ord_id=params.client_order_id, member=member, account=call.account(params.account)
        )
        try:
            record = await call.history.order_in(params.symbol, wanted)
        except NotFoundError:
            return OrderPage([], None)
        found = [await record_view(call.markets, record)] if record.order.symbol else []
        return OrderPage(found, None)
    unavailable: list[str] = []
    request = pb.ListOrdersRequest(
        member=member,
        account=call.account(params.account),
        symbol=await call.markets.filter(params.symbol),
        live_only=params.open,
        page_size=params.limit,
        page_token=params.page_token,
    )
    if call.ctx.is_sharded:
        page = await _across_shards(call, request, unavailable)
    else:
        page = await call.client.api(OrderServiceStub).ListOrders(request)
    orders = [
        order_view(await call.markets.get(row.symbol), row) for row in page.orders if row.symbol
    ]
    return OrderPage(orders, page.next_page_token or None, unavailable or UNSET)


async def _across_shards(
    call: Call, request: pb.ListOrdersRequest, unavailable: list[str]
) -> pb.ListOrdersResponse:
    first, request.page_token = decode_named_token(request.page_token)
    shards = [call.ctx.shard_of(request.symbol)] if request.symbol else call.ctx.shards
    page, size = pb.ListOrdersResponse(), request.page_size
    for shard in (shard for shard in shards if shard.number >= first):
        if len(page.orders) == size:
            page.next_page_token = encode_page_token(shard.number)
            break
        request.page_size = size - len(page.orders)
        part = await shard.if_up(call.client_on(shard).api(OrderServiceStub).ListOrders(request))
        request.page_token = ""
        if part is None:
            unavailable.append(shard.name)
            continue
        page.orders.extend([row for row in part.orders if not await _has_left(call, row)])
        if part.next_page_token:
            page.next_page_token = encode_page_token(shard.number, name=part.next_page_token)
            break
    return page


async def _has_left(call: Call, row: common_pb2.Order) -> bool:
    """Whether a row only looks canceled, because its order lives on under another id."""
    home = call.ctx.home.directory
    if row.ord_status != common_pb2.ORD_STATUS_CANCELED:
        return False
    placed = home.shards.placement(row.symbol)
    if not (home.records.version(MOVES, row.symbol) or (placed and placed.moves)):
        return False
    wanted = GetOrderRecordRequest(order_id=row.order_id, member=row.member)
    return (await call.history.order(wanted)).order.order_id != row.order_id


@route("DELETE", "/orders", Permission.TRADE)
async def cancel_orders(call: Call, params: CancelFilter) -> Canceled:
    """Cancel all open orders that match."""
    symbol, account = await call.markets.filter(params.symbol), call.account(params.account)
    side = choose(Side, params.side, "side") or None
    outcome = await call.client.mass_cancel(
        symbol=symbol, account=account, side=side, cl_ord_id=params.request_id
    )
    check_accepted(outcome.report)
    left = await skipped_orders(
        call.ctx.client, symbol=symbol, account=account, side=side or 0, member=call.member()
    )
    return Canceled(outcome.report.canceled_count, skipped_text(left) or UNSET)


@route("GET", "/orders/{orderId}", Permission.ACCOUNT_READ)
async def get_order(call: Call, params: OrderRef) -> Order:
    """Get an order of any day, by any id that it has had."""
    return await record_view(call.markets, await _find(call, params.order_id))


async def _find(call: Call, order_id: int) -> OrderRecord:
    return await call.history.order(GetOrderRecordRequest(order_id=order_id))


@route("PATCH", "/orders/{orderId}", Permission.TRADE)
async def amend_order(call: Call, params: Amendment) -> Order:
    """Amend an order. Asking for the values that it already has succeeds."""
    record = await _find(call, params.order_id)
    market, order = await market_of(call.markets, record), record.order
    command = params.command(market, order)
    command.order_id = order.order_id
    try:
        reports = await retries.send(call, command)
    except Problem as problem:
        if problem.code == "NOTHING_TO_REPLACE":
            return await get_order(call, OrderRef(params.order_id))
        if problem.code in {"UNKNOWN_ORDER", "TOO_LATE"}:  # the engine forgets a finished order
            raise await too_late(call.markets, await _find(call, params.order_id)) from None
        raise
    reports = await retries.with_fills(call, reports)
    return outcome_view(market, reports, was_triggered=is_triggered(order))


@route("DELETE", "/orders/{orderId}", Permission.TRADE)
async def cancel_one_order(call: Call, params: CancelRef) -> Order:
    """Cancel an order. Canceling it again succeeds; a filled or expired order gives 409."""
    if params.symbol or params.account or params.orig_client_order_id:
        await _check_stated(call, params)
    try:
        reports = await retries.send(call, PlainCancel(new_id(), order_id=params.order_id))
    except (Problem, ClientError) as error:
        if problem_of(error).code not in {"TOO_LATE", "UNKNOWN_ORDER", "SYMBOL_MOVED"}:
            raise
        record = await _find(call, params.order_id)
        order = record.order
        if OrdStatus(order.ord_status) is OrdStatus.CANCELED:
            return await record_view(call.markets, record)
        if not OrdStatus(order.ord_status).is_live:
            raise await too_late(call.markets, record) from None
        if order.order_id == params.order_id:
            raise Problem(503, "SYMBOL_MOVED", "its symbol is moving; try again") from None
        return await cancel_one_order(call, CancelRef(order.order_id))
    return outcome_view(await call.markets.get(reports[0].symbol), reports)


async def _check_stated(call: Call, params: CancelRef) -> None:
    record = await _find(call, params.order_id)
    name = params.orig_client_order_id
    for field, given, agrees in (
        ("symbol", params.symbol, await call.markets.filter(params.symbol) == record.order.symbol),
        ("account", params.account, params.account == record.order.account),
        ("origClientOrderId", name, name and await goes_by(call.history, record, name)),
    ):
        if given and not agrees:
            detail = f"{field} {given!r} is not that of order {params.order_id}"
            raise Problem(409, "ORDER_MISMATCH", detail, field=field)
