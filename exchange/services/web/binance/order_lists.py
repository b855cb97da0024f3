"""Place, find and cancel order lists.

A list is its orders: their tags say where each belongs, and the engine links them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import aclosing
from typing import Annotated

import msgspec

from exchange.api.v1.order_history_service_pb2 import ListOrderHistoryRequest, OrderRecord
from exchange.errors import invalid
from exchange.services.runtime import Permission
from exchange.services.web.binance import orders
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.errors import (
    BAD_COMBINATION,
    CANCEL_REJECTED,
    ORDER_REJECTED,
    PARTLY_FAILED,
    BinanceError,
)
from exchange.services.web.binance.history import bound
from exchange.services.web.binance.list_requests import ListLeg, ListRequest
from exchange.services.web.binance.order_shapes import canceled_fields
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import OneSymbol, Window
from exchange.services.web.decoding import ClientId, Id, Params, convert
from exchange.services.web.market.account_views import client_order_id
from exchange.services.web.problems import Problem
from exchange.services.web.trading import retries
from exchange.services.web.trading.checks import check_order
from exchange.services.web.trading.list_entry import place_list
from exchange.services.web.trading.lists import (
    OPEN,
    ExistingOrder,
    LinkedOrder,
    Outcome,
    PartlyFailed,
    PlacedOrder,
    cancel_each,
    row_of,
)
from exchange.services.web.trading.orders import Records, find, legs_of, list_open, search
from exchange.services.web.trading.tags import NO_LIST, Row, list_id, order_id, read_tags


class ListQuery(Params, frozen=True):
    """Parameters that name one Binance order list, by either id."""

    order_list_id: Id | None = None
    orig_client_order_id: ClientId = ""


class ListCancel(OneSymbol, frozen=True):
    """Parameters that cancel a Binance order list: either of its ids, and the cancel's own."""

    order_list_id: Id | None = None
    list_client_order_id: ClientId = ""
    new_client_order_id: ClientId = ""


class Lists(Window, frozen=True):
    """Parameters of Binance's request for past order lists, by time or from an id on."""

    from_id: Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)] | None = None


def list_fields(pair: Pair, rows: Sequence[Row]) -> Json:
    """A list, from the newest state of each of its orders."""
    tags, is_open = read_tags(rows[0].tags), any(row.leaves_qty for row in rows)
    return {
        "orderListId": list_id(rows[0]),
        "contingencyType": tags.kind,
        "listStatusType": "EXEC_STARTED" if is_open else "ALL_DONE",
        "listOrderStatus": "EXECUTING" if is_open else "ALL_DONE",
        "listClientOrderId": tags.name,
        "transactionTime": pair.style.time(max(row.transact_time.ToNanoseconds() for row in rows)),
        "symbol": pair.name,
        "orders": [
            {"symbol": pair.name, "orderId": order_id(row), "clientOrderId": client_order_id(row)}
            for row in sorted(rows, key=lambda row: read_tags(row.tags).leg)
        ],
    }


async def _fields(call: BinanceCall, records: Records) -> Json:
    pair = await call.pairs.get(records[0].order.symbol)
    return list_fields(pair, [record.order for record in records])


async def _open_lists(call: BinanceCall, symbol: str = "") -> list[Records]:
    """The open orders of each open list. They come from the nodes, so no cancel needs the store."""
    lists: defaultdict[int, Records] = defaultdict(list)
    for row in await list_open(call, symbol):
        if list_id(row) != NO_LIST:
            lists[list_id(row)].append(OrderRecord(order=row))
    return [sorted(own, key=lambda one: read_tags(one.order.tags).leg) for own in lists.values()]


async def _whole(call: BinanceCall, some: Records) -> Records:
    is_whole = len(some) == read_tags(some[0].order.tags).legs
    return some if is_whole else await legs_of(call, some[0])


async def _find(call: BinanceCall, symbol: str, number: int | None, name: str) -> OrderRecord:
    """One order of a list."""
    if number:
        record = await find(call, symbol, number, "")
        if list_id(record.order) != number:
            raise Problem(404, "UNKNOWN_ORDER", f"there is no order list {number}")
        if name not in {"", read_tags(record.order.tags).name}:
            raise Problem(409, "ORDER_MISMATCH", f"order list {number} is not {name!r}")
        return record
    if not name:
        raise invalid("orderListId", "it or the list's client id is required")
    for record, *_ in await _open_lists(call, symbol):
        if read_tags(record.order.tags).name == name:
            return record
    request = ListOrderHistoryRequest(symbol=symbol)
    async with aclosing(search(call, request)) as records:
        async for record in records:
            if read_tags(record.order.tags).name == name:
                return record
    raise Problem(404, "UNKNOWN_ORDER", f"there is no order list {name!r}")


async def _response(call: BinanceCall, pair: Pair, one: Outcome) -> Json:
    if isinstance(one, PlacedOrder):
        return orders.sent_fields(pair, one.command, await retries.with_fills(call, one.reports))
    if isinstance(one, ExistingOrder):
        return await orders.found_fields(call, pair, one.record)
    if one.report:
        return canceled_fields(pair, one.report, one.request_id, one.record.order)
    fields = orders.as_response(pair, one.record)
    return fields | {"origClientOrderId": fields["clientOrderId"]}


async def _place(
    call: BinanceCall, fields: Json, kind: str, read: Callable[[ListRequest], list[ListLeg]]
) -> Json:
    symbol = convert({name: fields[name] for name in fields.keys() & {"symbol"}}, OneSymbol).symbol
    pair = await call.pairs.get(symbol)
    request = ListRequest(fields, pair, call.account())
    legs = [
        LinkedOrder(
            command, parent, other, params.new_client_order_id, orders.own_tags(call, command)
        )
        for params, command, parent, other in read(request)
    ]
    for leg in legs:
        await check_order(call, pair, leg.command)
    try:
        placed = await place_list(call, pair, legs, kind, name=request.name, reuses_ids=True)
    except PartlyFailed as error:
        data = {"orderReports": [await _response(call, pair, one) for one in error.outcomes]}
        raise BinanceError(PARTLY_FAILED, error.code, error.detail, status=409, data=data) from None
    reports = [await _response(call, pair, one) for one in placed]
    is_open = any(row_of(one).ord_status in OPEN for one in placed)
    return {
        "orderListId": reports[0]["orderListId"],
        "contingencyType": kind,
        "listStatusType": "EXEC_STARTED" if is_open else "ALL_DONE",
        "listOrderStatus": "EXECUTING" if is_open else "ALL_DONE",
        "listClientOrderId": read_tags(legs[0].command.tags).name,
        "transactionTime": reports[-1]["transactTime"],
        "symbol": pair.name,
        "orders": [
            {name: one[name] for name in ("symbol", "orderId", "clientOrderId")} for one in reports
        ],
        "orderReports": reports,
    }


async def _cancel_list(call: BinanceCall, pair: Pair, number: int, request_id: str) -> Json:
    for records in await _open_lists(call, pair.symbol):
        if list_id(records[0].order) == number:
            canceled = await cancel_each(call, pair, records, request_id)
            reports = [await _response(call, pair, one) for one in canceled]
            return list_fields(pair, [record.order for record in records]) | {
                **dict.fromkeys(("listStatusType", "listOrderStatus"), "ALL_DONE"),
                "transactionTime": max(one["transactTime"] for one in reports),
                "orderReports": reports,
            }
    raise Problem(409, "TOO_LATE", f"order list {number} has ended")


async def cancel_with(call: BinanceCall, pair: Pair, record: OrderRecord, request_id: str) -> Json:
    """Cancel the list of an order. The answer has the fields of both."""
    answer = await _cancel_list(call, pair, list_id(record.order), request_id)
    for report in answer["orderReports"]:
        if report["orderId"] == order_id(record.order) and report["status"] != "FILLED":
            return {**answer, **report}
    raise Problem(409, "TOO_LATE", f"order {order_id(record.order)} has ended")


@endpoint("POST orderList/oco", "orderList.place.oco", Permission.TRADE, ORDER_REJECTED)
async def place_oco(call: BinanceCall, params: Json) -> Json:
    """Two orders, of which the first to trade cancels the other."""
    return await _place(call, params, "OCO", ListRequest.oco)


@endpoint("POST order/oco", "orderList.place", Permission.TRADE, ORDER_REJECTED)
async def place_former_oco(call: BinanceCall, params: Json) -> Json:
    """Place an OCO list that is given in Binance's older parameters."""
    return await _place(call, params, "OCO", ListRequest.former_oco)


@endpoint("POST orderList/oto", "orderList.place.oto", Permission.TRADE, ORDER_REJECTED)
async def place_oto(call: BinanceCall, params: Json) -> Json:
    """An entry with one exit."""
    return await _place(call, params, "OTO", ListRequest.oto)


@endpoint("POST orderList/otoco", "orderList.place.otoco", Permission.TRADE, ORDER_REJECTED)
async def place_otoco(call: BinanceCall, params: Json) -> Json:
    """An entry with two exits."""
    return await _place(call, params, "OTO", ListRequest.otoco)


@endpoint("DELETE orderList", "orderList.cancel", Permission.TRADE, CANCEL_REJECTED)
async def cancel(call: BinanceCall, params: ListCancel) -> Json:
    """Cancel the open orders of a list."""
    pair = await call.pairs.get(params.symbol)
    record = await _find(call, pair.symbol, params.order_list_id, params.list_client_order_id)
    return await _cancel_list(call, pair, list_id(record.order), params.new_client_order_id)


@endpoint("GET orderList", "orderList.status", Permission.ACCOUNT_READ)
async def query(call: BinanceCall, params: ListQuery) -> Json:
    """One list."""
    record = await _find(call, "", params.order_list_id, params.orig_client_order_id)
    return await _fields(call, await legs_of(call, record))


@endpoint("GET openOrderList", "openOrderLists.status", Permission.ACCOUNT_READ)
async def open_lists(call: BinanceCall) -> list[Json]:
    """Lists with an order that can still trade."""
    return [await _fields(call, await _whole(call, some)) for some in await _open_lists(call)]


@endpoint("GET allOrderList", "allOrderLists", Permission.ACCOUNT_READ)
async def all_lists(call: BinanceCall, params: Lists) -> list[Json]:
    """Open and finished lists, oldest first."""
    if params.from_id is not None and (params.start_time, params.end_time) != (None, None):
        raise BinanceError(BAD_COMBINATION, "INVALID_FIELD", "send fromId or a period, not both")
    request = ListOrderHistoryRequest(from_order_id=params.from_id)
    if not bound(request, params, has_id=params.from_id is not None):
        return []
    lists: defaultdict[int, Records] = defaultdict(list)
    async with aclosing(search(call, request)) as records:
        async for record in records:
            if (number := list_id(record.order)) != NO_LIST:
                if number not in lists and len(lists) == params.limit:
                    break
                if number in lists or not (
                    request.oldest_first and read_tags(record.order.tags).leg
                ):
                    lists[number].append(record)
    rows = [await _fields(call, await _whole(call, some)) for some in lists.values()]
    return rows if request.oldest_first else rows[::-1]
