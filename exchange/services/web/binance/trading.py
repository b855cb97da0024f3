"""The endpoints for single orders."""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from http import HTTPStatus
from typing import Literal

from exchange.api.v1.common_pb2 import ORD_TYPE_MARKET_IF_TOUCHED, OrderTerms
from exchange.api.v1.order_service_pb2 import NewOrder
from exchange.client import ClientError, new_id
from exchange.client.messages import ExecutionReport, Order
from exchange.errors import invalid
from exchange.model.enums import OrdStatus
from exchange.protocols.gateway_link.commands import PlainOrder
from exchange.protocols.gateway_link.conversions import AnyOrder, order_message
from exchange.services.runtime import Permission
from exchange.services.web.binance import order_lists, orders
from exchange.services.web.binance.account import commission_fields
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.errors import (
    AMEND_REJECTED,
    BOTH_FAILED,
    CANCEL_REJECTED,
    ORDER_REJECTED,
    PARTLY_FAILED,
    BinanceError,
    binance_error,
)
from exchange.services.web.binance.order_shapes import STP_NAMES, canceled_fields, order_fields
from exchange.services.web.binance.orders import OrderRef, Restriction
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.placement import SpotOrderParams
from exchange.services.web.binance.selection import AnySymbol, OneSymbol
from exchange.services.web.decoding import Amount, ClientId, Id
from exchange.services.web.market.history_views import too_late
from exchange.services.web.market.order_entry import check_accepted
from exchange.services.web.market.order_requests import Amendment
from exchange.services.web.market.venue_reports import with_order_terms
from exchange.services.web.problems import Problem, problem_of
from exchange.services.web.trading import retries
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.checks import check_order, check_trigger
from exchange.services.web.trading.orders import OPEN_ORDERS_MAX, find, last_use, list_open
from exchange.services.web.trading.tags import NO_LIST, list_id, order_id


class DryRunOrder(SpotOrderParams, frozen=True):
    """Parameters of a Binance test order, which is only checked."""

    compute_commission_rates: bool = False


class CancelReplace(SpotOrderParams, frozen=True):
    """Parameters of Binance's cancel-replace: a cancel followed by a new order.

    No order rate holds up a cancel, in either mode.
    """

    cancel_replace_mode: Literal["STOP_ON_FAILURE", "ALLOW_FAILURE"] = "STOP_ON_FAILURE"
    cancel_order_id: Id | None = None
    cancel_orig_client_order_id: ClientId = ""
    cancel_new_client_order_id: ClientId = ""
    cancel_restrictions: Restriction | None = None
    order_rate_limit_exceeded_mode: Literal["DO_NOTHING", "CANCEL_ONLY"] = "DO_NOTHING"


class AmendKeepPriority(OneSymbol, frozen=True):
    """Parameters of Binance's amendment that lowers an order's quantity and keeps priority.

    The order then goes by `newClientOrderId`.
    """

    new_qty: Amount
    order_id: Id | None = None
    orig_client_order_id: ClientId = ""
    new_client_order_id: ClientId = ""


def _first_trigger(command: NewOrder) -> NewOrder:
    """Until it is activated, a trailing take-profit order waits like an if-touched one."""
    if not (start := command.terms.activation_price):
        return command
    terms = OrderTerms(stop_price=start)
    return NewOrder(side=command.side, ord_type=ORD_TYPE_MARKET_IF_TOUCHED, terms=terms)


async def _check_stop(call: BinanceCall, pair: Pair, command: AnyOrder, name: str) -> Json | None:
    """Refuse a stop that the market has passed, or return it if a first attempt has placed it."""
    if isinstance(command, PlainOrder) or not call.follows_binance("binance_checks_stops"):
        return None
    try:
        await check_trigger(call, pair, _first_trigger(command))
    except Problem:
        earlier = await last_use(call, pair.symbol, name) if name else None
        if earlier and orders.is_retry_of(command, earlier.order):
            return await orders.found_fields(call, pair, earlier)
        raise
    return None


@endpoint("POST order", "order.place", Permission.TRADE, ORDER_REJECTED)
async def place(call: BinanceCall, params: SpotOrderParams) -> Json:
    """Place an order."""
    pair, name = await call.pairs.get(params.symbol), params.new_client_order_id
    command = params.command(pair, call.account())
    earlier = await _check_stop(call, pair, command, name)
    return earlier or await orders.send(call, pair, command, is_named=bool(name))


@endpoint("POST order/test", "order.test", Permission.TRADE)
async def try_out(call: BinanceCall, params: DryRunOrder) -> Json:
    """Check an order's parameters and filters, but not the account's funds."""
    pair = await call.pairs.get(params.symbol)
    command = params.command(pair, call.account())
    await check_order(call, pair, order_message(command))
    await _check_stop(call, pair, command, "")
    if not params.compute_commission_rates:
        return {}
    return await commission_fields(call, pair, "ForOrder", ("maker", "taker"))


@endpoint("GET order", "order.status", Permission.ACCOUNT_READ)
async def query(call: BinanceCall, params: OrderRef) -> Json:
    """One order."""
    pair = await call.pairs.get(params.symbol)
    record = await find(call, pair.symbol, params.order_id, params.orig_client_order_id)
    return orders.record_fields(pair, record)


@endpoint("DELETE order", "order.cancel", Permission.TRADE, CANCEL_REJECTED)
async def cancel(call: BinanceCall, params: OrderRef) -> Json:
    """Cancel an order, and the rest of its list."""
    pair = await call.pairs.get(params.symbol)
    record = await find(call, pair.symbol, params.order_id, params.orig_client_order_id)
    status = OrdStatus(record.order.ord_status)
    if status.is_live and params.cancel_restrictions not in {None, f"ONLY_{status.name}"}:
        raise Problem(422, "CANCEL_RESTRICTED", f"the order's status is {status.name}")
    if list_id(record.order) == NO_LIST or not status.is_live:
        return await orders.cancel(call, pair, record, params.new_client_order_id)
    return await order_lists.cancel_with(call, pair, record, params.new_client_order_id)


def _failure(error: Problem | ClientError, rejected: int) -> Json:
    """One half of a cancel-replace as an error object, unless its outcome is unknown."""
    problem = problem_of(error)
    if problem.code == "OUTCOME_UNKNOWN":
        raise problem
    return binance_error(problem, rejected)[1]


@endpoint("POST order/cancelReplace", "order.cancelReplace", Permission.TRADE, ORDER_REJECTED)
async def cancel_replace(call: BinanceCall, params: CancelReplace) -> Json:
    """Check a new order, cancel the old one, and place the new one."""
    pair, name = await call.pairs.get(params.symbol), params.new_client_order_id
    if not (params.cancel_order_id or params.cancel_orig_client_order_id):
        raise invalid("cancelOrderId", "it or cancelOrigClientOrderId is required")
    command = params.command(pair, call.account())
    await check_order(call, pair, order_message(command))
    earlier = await _check_stop(call, pair, command, name)
    old = OrderRef(
        params.symbol,
        params.cancel_order_id,
        params.cancel_orig_client_order_id,
        params.cancel_new_client_order_id,
        params.cancel_restrictions,
    )
    result: Json = {"newOrderResult": "NOT_ATTEMPTED", "newOrderResponse": None}
    try:
        result |= {"cancelResult": "SUCCESS", "cancelResponse": await cancel(call, old)}
    except (Problem, ClientError) as error:
        if problem_of(error).status >= HTTPStatus.TOO_MANY_REQUESTS:  # the order may be open
            raise
        result |= {"cancelResult": "FAILURE", "cancelResponse": _failure(error, CANCEL_REJECTED)}
    if result["cancelResult"] == "SUCCESS" or params.cancel_replace_mode == "ALLOW_FAILURE":
        try:
            placed = earlier or await orders.send(call, pair, command, is_named=bool(name))
            result |= {"newOrderResult": "SUCCESS", "newOrderResponse": placed}
        except (Problem, ClientError) as error:
            refusal = _failure(error, ORDER_REJECTED)
            result |= {"newOrderResult": "FAILURE", "newOrderResponse": refusal}
    successes = [result["cancelResult"], result["newOrderResult"]].count("SUCCESS")
    if successes == 1:
        detail = "Order cancel-replace partially failed."
        raise BinanceError(PARTLY_FAILED, "PARTLY_FAILED", detail, status=409, data=result)
    if not successes:
        raise BinanceError(BOTH_FAILED, "BOTH_FAILED", "Order cancel-replace failed.", data=result)
    return result


@endpoint(
    "PUT order/amend/keepPriority", "order.amend.keepPriority", Permission.TRADE, AMEND_REJECTED
)
async def amend(call: BinanceCall, params: AmendKeepPriority) -> Json:
    """Lower an order's quantity. It keeps its place in the queue."""
    pair = await call.pairs.get(params.symbol)
    qty = pair.quantity_units(params.new_qty, "newQty")
    record = await find(call, pair.symbol, params.order_id, params.orig_client_order_id)
    order = record.order
    if not order.leaves_qty:
        raise await too_late(call.markets, record)
    if not order.cum_qty < qty < order.order_qty:
        least, most = map(pair.quantity, (order.cum_qty, order.order_qty))
        raise Problem(422, "NOT_A_REDUCTION", f"newQty must be above {least} and below {most}")
    if list_id(order) != NO_LIST:
        raise Problem(422, "IN_A_LIST", "an order of a list is not amended; place a new list")
    name = params.new_client_order_id or new_id()
    change = Amendment(order.order_id, quantity=params.new_qty, client_order_id=name)
    reports = await retries.send(call, change.command(pair, order))
    reports[-1] = with_order_terms(reports[-1], order.terms)
    fields = order_fields(pair, reports[-1])
    return {
        "transactTime": fields["transactTime"],
        "executionId": reports[0].exec_id,
        "amendedOrder": fields
        | {
            "origClientOrderId": order.cl_ord_id,
            "qty": fields["origQty"],
            "preventedQty": pair.quantity(0),
            "quoteOrderQty": fields["origQuoteOrderQty"],
            "cumulativeQuoteQty": fields["cummulativeQuoteQty"],
            "workingTime": order_fields(pair, order)["workingTime"],
            "selfTradePreventionMode": STP_NAMES[order.stp_mode],
        },
    }


@endpoint("DELETE openOrders", "openOrders.cancelAll", Permission.TRADE, CANCEL_REJECTED)
async def cancel_all(call: BinanceCall, params: OneSymbol) -> list[Json]:
    """Cancel the open orders of an instrument. The orders of a list are returned as that list."""
    pair, account = await call.pairs.get(params.symbol), account_of(call)
    known: dict[int, Order] = {}
    with suppress(ClientError):  # the reports lack some terms, but the cancel matters more
        rows = await call.ctx.client.list_orders(
            member=call.member(),
            account=account,
            symbol=pair.symbol,
            live_only=True,
            limit=OPEN_ORDERS_MAX,
        )
        known = {order_id(row): row for row in rows}
    outcome = await call.client.mass_cancel(symbol=pair.symbol, account=account)
    check_accepted(outcome.report)

    def fields(report: ExecutionReport) -> Json:
        return canceled_fields(pair, report, outcome.report.cl_ord_id, known.get(order_id(report)))

    lists: defaultdict[int, list[ExecutionReport]] = defaultdict(list)
    for report in outcome.reports:
        lists[list_id(report)].append(report)
    return [fields(report) for report in lists.pop(NO_LIST, [])] + [
        order_lists.list_fields(pair, own) | {"orderReports": [fields(one) for one in own]}
        for own in lists.values()
    ]


@endpoint("GET openOrders", "openOrders.status", Permission.ACCOUNT_READ)
async def open_orders(call: BinanceCall, params: AnySymbol) -> list[Json]:
    """Orders that can still trade."""
    rows = await list_open(call, await call.pairs.filter(params.symbol))
    return [order_fields(pair, x) for x in rows if (pair := await call.pairs.served(x.symbol))]
