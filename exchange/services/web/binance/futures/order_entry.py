"""Place, change, cancel and find limit and market orders."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Any, Literal

from exchange.api.v1.order_history_service_pb2 import OrderRecord
from exchange.client import ClientError
from exchange.client.messages import Order
from exchange.errors import ClientFault, invalid
from exchange.model.enums import OrderFlag, Side
from exchange.model.notation.spelling import one_of
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.services.runtime import Permission
from exchange.services.web.binance import orders
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.errors import (
    CANCEL_REJECTED,
    ORDER_REJECTED,
    BinanceError,
    binance_error,
    futures_problem,
)
from exchange.services.web.binance.futures.order_views import is_released, order_view
from exchange.services.web.binance.futures.position_mode import require_mode, require_rules
from exchange.services.web.binance.futures.tickets import FuturesOrderParams
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import AnySymbol, OneSymbol
from exchange.services.web.decoding import Amount, ClientId, Id, Name, Params, convert, json_object
from exchange.services.web.market.history_views import too_late
from exchange.services.web.market.order_requests import Amendment
from exchange.services.web.market.venue_reports import with_order_terms
from exchange.services.web.problems import Problem
from exchange.services.web.trading import retries
from exchange.services.web.trading.checks import check_filters
from exchange.services.web.trading.orders import find, list_open, withdraw

BATCH_MAX, CANCELS_MAX = 5, 10
CANCELS_AT_ONCE = 20


class OrderRef(OneSymbol, frozen=True):
    """Parameters that name one Binance futures order, by either id."""

    order_id: Id | None = None
    orig_client_order_id: ClientId = ""

    async def find(self, call: BinanceCall) -> tuple[Pair, OrderRecord]:
        """The order and its instrument."""
        pair = await call.pairs.get(self.symbol)
        record = await find(call, pair.symbol, self.order_id, self.orig_client_order_id)
        if record.order.leaves_qty and not is_released(record.order):
            raise Problem(404, "UNKNOWN_ORDER", "it waits for its trigger; use /fapi/v1/algoOrder")
        return pair, record


class ModifyOrder(OrderRef, frozen=True, kw_only=True):
    """Parameters that modify a Binance futures order's total quantity and price.

    `modifyId` is only echoed.
    """

    side: Name
    quantity: Amount
    price: Amount
    price_match: Literal["NONE"] = "NONE"
    reduce_only: bool | None = None
    modify_id: Id | None = None


class BatchOrders(Params, frozen=True):
    """Parameters of a batch of Binance futures orders: a JSON array of requests."""

    batch_orders: str


class BatchCancel(Params, frozen=True):
    """Parameters of a batch cancel of Binance futures orders: JSON arrays of ids.

    Clients differ in the case of these names.
    """

    symbol: Name
    orderidlist: str = ""
    origclientorderidlist: str = ""


@endpoint("POST /fapi/v1/order", "order.place", Permission.TRADE, ORDER_REJECTED)
async def place(call: BinanceCall, params: Json) -> Json:
    """Place an order."""
    ticket = FuturesOrderParams.of(params)
    pair = await call.pairs.get(ticket.symbol)
    command = ticket.command(pair, call.account())
    await require_rules(call, pair.symbol, command.terms.position_side)
    reports = await orders.submit(call, pair, command, is_named=bool(ticket.new_client_order_id))
    return order_view(pair, reports[-1]) | orders.entry_times(pair, reports, "time")


@endpoint("POST /fapi/v1/order/test", "", Permission.TRADE)
async def try_out(call: BinanceCall, params: Json) -> Json:
    """Check an order's parameters and filters, but not the account's margin."""
    ticket = FuturesOrderParams.of(params)
    pair = await call.pairs.get(ticket.symbol)
    check_filters(pair, command := ticket.command(pair, call.account()))
    await require_mode(call, command.terms.position_side)
    return {}


@endpoint("PUT /fapi/v1/order", "order.modify", Permission.TRADE, ORDER_REJECTED)
async def modify(call: BinanceCall, params: ModifyOrder) -> Json:
    """Change a limit order. It keeps both its ids."""
    pair, record = await params.find(call)
    order = record.order
    if not order.leaves_qty:
        raise BinanceError(-2013, "TOO_LATE", (await too_late(call.markets, record)).detail)
    if one_of(params.side, Side.__members__, "side") != Side(order.side).name:
        raise invalid("side", f"the order's side is {Side(order.side).name}, and cannot change")
    if params.reduce_only not in {None, bool(order.flags & OrderFlag.REDUCE_ONLY)}:
        raise invalid("reduceOnly", "it cannot change; place a new order")
    change = Amendment(order.order_id, quantity=params.quantity, price=params.price)
    reports = await retries.send(call, change.command(pair, order))
    echo = {"modifyId": params.modify_id} if params.modify_id else {}
    return _changed(pair, order, reports[-1]) | echo


@endpoint("DELETE /fapi/v1/order", "order.cancel", Permission.TRADE, CANCEL_REJECTED)
async def cancel(call: BinanceCall, params: OrderRef) -> Json:
    """Cancel an order."""
    pair, record = await params.find(call)
    return _changed(pair, record.order, await withdraw(call, record))


def _changed(pair: Pair, order: Order, report: AnyReport) -> Json:
    report = with_order_terms(report, order.terms)
    return order_view(pair, report) | {"time": pair.style.time(order.entry_time.ToNanoseconds())}


@endpoint("GET /fapi/v1/order", "order.status", Permission.ACCOUNT_READ)
async def query(call: BinanceCall, params: OrderRef) -> Json:
    """One order."""
    pair, record = await params.find(call)
    return order_view(pair, record.order, record.cancel_reason)


@endpoint("GET /fapi/v1/openOrder", "", Permission.ACCOUNT_READ)
async def query_open(call: BinanceCall, params: OrderRef) -> Json:
    """One order that can still trade."""
    pair, record = await params.find(call)
    if not record.order.leaves_qty:
        raise Problem(404, "UNKNOWN_ORDER", "that order has ended; GET /fapi/v1/order shows it")
    return order_view(pair, record.order)


async def live_orders(
    call: BinanceCall, symbol: str, *, released: bool
) -> list[tuple[Pair, Order]]:
    """The open orders in perpetuals: those in the book, or those that wait for a trigger."""
    return [
        (pair, row)
        for row in await list_open(call, await call.pairs.filter(symbol))
        if is_released(row) == released and (pair := await call.pairs.served(row.symbol))
    ]


@endpoint("GET /fapi/v1/openOrders", "", Permission.ACCOUNT_READ)
async def open_orders(call: BinanceCall, params: AnySymbol) -> list[Json]:
    """The orders in the book."""
    return [order_view(*one) for one in await live_orders(call, params.symbol, released=True)]


async def cancel_live(call: BinanceCall, symbol: str, *, released: bool) -> Json:
    """Cancel `live_orders` one by one, because a mass cancel would take both kinds."""

    async def cancel_one(row: Order) -> None:
        try:
            await withdraw(call, OrderRecord(order=row))
        except Problem as problem:
            if problem.code != "TOO_LATE":
                raise

    rows = await live_orders(call, (await call.pairs.get(symbol)).symbol, released=released)
    for start in range(0, len(rows), CANCELS_AT_ONCE):
        await asyncio.gather(*(cancel_one(row) for _, row in rows[start : start + CANCELS_AT_ONCE]))
    return {"code": 200, "msg": "success"}


@endpoint("DELETE /fapi/v1/allOpenOrders", "", Permission.TRADE, CANCEL_REJECTED)
async def cancel_all(call: BinanceCall, params: OneSymbol) -> Json:
    """Cancel the orders in one book. Waiting stops stay."""
    return await cancel_live(call, params.symbol, released=True)


def _array(text: str, field: str, kind: type, most: int) -> list[Any]:
    items = None
    with suppress(Problem):  # refused below, with the field's name
        items = json_object(f'{{"items":{text}}}')["items"]
    if not (
        isinstance(items, list)
        and 0 < len(items) <= most
        and all(isinstance(x, kind) for x in items)
    ):
        raise invalid(field, f"{text[:60]!r} is not a JSON array of 1 to {most} orders")
    return items


async def _each(
    requests: list[Json], answer: Callable[[Json], Awaitable[Json]], rejected: int
) -> list[Json]:
    """The answer or error object of each request, carried out in order."""
    answers = []
    for fields in requests:
        try:
            answers.append(await answer(fields))
        except (Problem, ClientError, ClientFault) as error:
            answers.append(binance_error(futures_problem(error), rejected)[1])
    return answers


@endpoint("POST /fapi/v1/batchOrders", "", Permission.TRADE, ORDER_REJECTED)
async def place_batch(call: BinanceCall, params: BatchOrders) -> list[Json]:
    """Place several orders."""
    requests = _array(params.batch_orders, "batchOrders", dict, BATCH_MAX)
    return await _each(requests, partial(place, call), ORDER_REJECTED)


@endpoint("PUT /fapi/v1/batchOrders", "", Permission.TRADE, ORDER_REJECTED)
async def modify_batch(call: BinanceCall, params: BatchOrders) -> list[Json]:
    """Change several orders."""
    requests = _array(params.batch_orders, "batchOrders", dict, BATCH_MAX)
    return await _each(requests, lambda x: modify(call, convert(x, ModifyOrder)), ORDER_REJECTED)


@endpoint("DELETE /fapi/v1/batchOrders", "", Permission.TRADE, CANCEL_REJECTED)
async def cancel_batch(call: BinanceCall, params: Json) -> list[Json]:
    """Cancel several orders."""
    given = convert({name.lower(): value for name, value in params.items()}, BatchCancel)
    if bool(given.orderidlist) == bool(given.origclientorderidlist):
        raise invalid("orderIdList", "it or origClientOrderIdList is required, but not both")
    field = "orderId" if given.orderidlist else "origClientOrderId"
    ids = _array(
        given.orderidlist or given.origclientorderidlist, f"{field}List", object, CANCELS_MAX
    )
    requests = [{"symbol": given.symbol, field: one} for one in ids]
    return await _each(requests, lambda x: cancel(call, convert(x, OrderRef)), CANCEL_REJECTED)
