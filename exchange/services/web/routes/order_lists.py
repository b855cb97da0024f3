"""Linked orders in one request: an entry with its exits, and one-cancels-other."""

from __future__ import annotations

from decimal import Decimal
from enum import IntEnum
from typing import Annotated, ClassVar

from msgspec.structs import replace

from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.common_pb2 import OrderTerms
from exchange.client import ClientError
from exchange.errors import invalid
from exchange.model.enums import PositionSide, Side
from exchange.model.venue.editions import default_of
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Amount, ClientId, Name, Params, View, choose, one_of
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.market.account_views import LifetimeName, Order, SideName
from exchange.services.web.market.history_views import record_view
from exchange.services.web.market.order_requests import NewOrder
from exchange.services.web.market.units import Market
from exchange.services.web.problems import Problem
from exchange.services.web.trading import orders
from exchange.services.web.trading.checks import check_order
from exchange.services.web.trading.list_entry import place_list
from exchange.services.web.trading.lists import LinkedOrder, PartlyFailed, records_of


class StopTrigger(IntEnum):
    """The price that the stop of a list watches."""

    TRADE = 1
    MARK = 2
    INDEX = 3


TriggerName = Annotated[str, one_of(StopTrigger)]


class Bracket(NewOrder, frozen=True):
    """A bracket order: an entry with a take-profit, a stop-loss or both.

    The exits are good till canceled and grow with the entry's fills.
    """

    EXAMPLE: ClassVar[object] = {
        "symbol": "ABC",
        "side": "BUY",
        "quantity": "10",
        "price": "99.5",
        "stopLossPrice": "95",
    }

    take_profit_price: Amount | None = None
    stop_loss_price: Amount | None = None
    stop_loss_limit_price: Amount | None = None
    reduce_only_exits: bool = False
    stop_trigger: TriggerName | None = None


class Oco(Params, frozen=True):
    """A one-cancels-other pair: a limit order at `price` and a stop at `stopPrice`, same side."""

    symbol: Name
    side: SideName
    quantity: Amount
    price: Amount
    stop_price: Amount
    stop_limit_price: Amount | None = None
    time_in_force: LifetimeName = "GTC"
    reduce_only: bool = False
    account: Name = ""
    client_order_id: ClientId = ""
    stop_trigger: TriggerName | None = None
    extended_hours: bool = False
    position_side: Annotated[str, one_of(PositionSide)] | None = None


class OrderList(View):
    """The orders of a bracket or OCO list: the entry, the stop and the limit.

    The exits of an entry without a fill end with it.
    """

    orders: list[Order]


@route("POST", "/order-lists/bracket", Permission.TRADE, status=201)
async def place_bracket(call: Call, params: Bracket) -> OrderList:
    """Place an entry with a take-profit, a stop-loss or both.

    All are accepted, or none. A retry with the same clientOrderId returns the same orders.
    """
    profit, stop, limit = (
        params.take_profit_price,
        params.stop_loss_price,
        params.stop_loss_limit_price,
    )
    if stop is None and (profit is None or limit is not None):
        raise invalid("stopLossPrice", "is required, unless takeProfitPrice is the only exit")
    if stop is None and params.stop_trigger is not None:
        raise invalid("stopTrigger", "needs a stopLossPrice")
    if (params.trigger_on_mark or params.trigger_on_index) and params.stop_price is None:
        detail = "triggerOnMark and triggerOnIndex apply to the entry; for the exit use stopTrigger"
        raise Problem(422, "INVALID_COMBINATION", detail)
    if params.quantity is None:
        raise invalid("quantity", "is required, because the exits need one")
    caller, market = await _scope(call, params)
    if params.reduce_only_exits and market.instrument.base_asset:
        raise invalid("reduceOnlyExits", "a spot pair has no position to reduce")
    entry = params.command(market, caller.account())
    side = "SELL" if entry.side == Side.BUY.value else "BUY"
    shared = NewOrder(
        market.symbol,
        side,
        time_in_force="GTC",
        quantity=params.quantity,
        reduce_only=params.reduce_only_exits,
        position_side=params.position_side,
        extended_hours=params.extended_hours,
    )
    prices = {"stopLossPrice": stop, "stopLossLimitPrice": limit, "takeProfitPrice": profit}
    legs = [LinkedOrder(entry, given_id=params.client_order_id or "")]
    for command in await _stop_and_limit(caller, market, shared, prices, params.stop_trigger):
        legs.append(LinkedOrder(command, parent=0, other=1 if legs[1:] else None))
    start = params.stop_price if params.price is None else params.price
    if start is None and not await orders.last_use(caller, market.symbol, entry.cl_ord_id):
        book = await call.ctx.client.order_book(market.symbol, depth=1)
        start = next(
            (Decimal(market.price(x.price)) for x in (book.asks if side == "SELL" else book.bids)),
            None,
        )
    for other in (start, stop):
        _check_beyond("takeProfitPrice", profit, other, side)
    return await _place(caller, market, legs, "OTO")


@route("POST", "/order-lists/oco", Permission.TRADE, status=201)
async def place_oco(call: Call, params: Oco) -> OrderList:
    """Place a stop and a limit order, of which the first to trade cancels the other.

    It is accepted and retried as a bracket is.
    """
    caller, market = await _scope(call, params)
    side = Side(choose(Side, params.side, "side")).name
    shared = NewOrder(
        market.symbol,
        side,
        time_in_force=params.time_in_force,
        quantity=params.quantity,
        reduce_only=params.reduce_only,
        position_side=params.position_side,
        extended_hours=params.extended_hours,
    )
    prices = {
        "stopPrice": params.stop_price,
        "stopLimitPrice": params.stop_limit_price,
        "price": params.price,
    }
    stop, limit = await _stop_and_limit(caller, market, shared, prices, params.stop_trigger)
    _check_beyond("price", params.price, params.stop_price, side)
    legs = [LinkedOrder(stop, given_id=params.client_order_id), LinkedOrder(limit, other=0)]
    return await _place(caller, market, legs, "OCO")


async def _scope(call: Call, params: Bracket | Oco) -> tuple[Call, Market]:
    market = await call.markets.get(params.symbol, status=422)
    account = call.account(params.account)
    await call.ctx.sync()  # the account may be new
    return Call(call.gateway, call.principal, call.address, chosen_account=account), market


def _check_beyond(field: str, limit: Decimal | None, other: Decimal | None, side: str) -> None:
    if limit is None or other is None:
        return
    if limit <= other if side == "SELL" else limit >= other:
        raise invalid(field, f"{limit} must be {'above' if side == 'SELL' else 'below'} {other}")


def _trigger(caller: Call, market: Market, named: str | None) -> StopTrigger:
    """A perpetual is liquidated at its mark, which can pass a stop without any trade."""
    if chosen := choose(StopTrigger, named, "stopTrigger"):
        return StopTrigger(chosen)
    terms = caller.ctx.shard_of(market.symbol).directory.perpetual(market.instrument.instrument_id)
    on_mark = terms and default_of(caller.ctx.home.directory.edition, "list_stops_on_mark")
    return StopTrigger.MARK if on_mark else StopTrigger.TRADE


async def _stop_and_limit(
    caller: Call,
    market: Market,
    shared: NewOrder,
    prices: dict[str, Decimal | None],
    trigger: str | None,
) -> list[pb.NewOrder]:
    """`prices` are the stop, its limit and the other order's limit, by their field names.

    Each is checked here, so that the error names its field.
    """
    for number, (field, price) in enumerate(prices.items()):
        units = market.price_units(price, field)
        probe = (
            pb.NewOrder(price=units) if number else pb.NewOrder(terms=OrderTerms(stop_price=units))
        )
        try:
            await check_order(caller, market, probe)
        except Problem as problem:
            problem.extra["field"] = field
            raise
    stop, stop_limit, limit = prices.values()
    wanted = []
    if stop is not None:
        kind = "STOP" if stop_limit is None else "STOP_LIMIT"
        watched = _trigger(caller, market, trigger)
        wanted.append(
            replace(
                shared,
                order_type=kind,
                stop_price=stop,
                price=stop_limit,
                trigger_on_mark=watched is StopTrigger.MARK,
                trigger_on_index=watched is StopTrigger.INDEX,
            )
        )
    if limit is not None:
        wanted.append(replace(shared, price=limit))
    return [order.command(market, caller.account()) for order in wanted]


async def _place(caller: Call, market: Market, legs: list[LinkedOrder], kind: str) -> OrderList:
    try:
        placed = await place_list(caller, market, legs, kind, reuses_ids=False)
    except PartlyFailed as problem:  # a 4xx would claim that nothing has happened
        raise Problem(502, problem.code, str(problem)) from None
    try:
        records = await records_of(caller, market, placed)
    except ClientError as error:
        detail = f"the orders were placed, but cannot be read now: {error}"
        raise Problem(
            503, "OUTCOME_UNKNOWN", detail, clientOrderId=legs[0].command.cl_ord_id
        ) from None
    return OrderList([await record_view(caller.markets, record) for record in records])
