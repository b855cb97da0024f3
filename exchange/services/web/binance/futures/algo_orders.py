"""Conditional orders, which Binance calls algo orders."""

from __future__ import annotations

import math
from decimal import Decimal
from typing import Literal

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2 import OrderRecord
from exchange.errors import invalid
from exchange.model.enums import OrderFlag
from exchange.model.orders.order_limits import WHOLE_BP
from exchange.model.units import QTY_MAX
from exchange.model.versions.rules_version import RULES_11
from exchange.services.runtime import Permission
from exchange.services.web.binance import orders
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.errors import CANCEL_REJECTED, ORDER_REJECTED, not_served
from exchange.services.web.binance.futures.order_entry import cancel_live, live_orders
from exchange.services.web.binance.futures.order_views import algo_view, is_algo, stored_algo_view
from exchange.services.web.binance.futures.position_mode import require_rules, side_named
from exchange.services.web.binance.futures.tickets import AlgoOrderParams
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import AnySymbol, OneSymbol
from exchange.services.web.decoding import ClientId, Id
from exchange.services.web.problems import Problem
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.checks import check_trigger, require_untriggered
from exchange.services.web.trading.orders import find, last_use, withdraw
from exchange.services.web.trading.tags import order_id

GROWTH_MAX = 1000


class AlgoRef(AnySymbol, frozen=True):
    """Parameters that name one Binance futures algo (conditional) order, by either id."""

    algo_id: Id | None = None
    client_algo_id: ClientId = ""

    async def find(self, call: BinanceCall) -> tuple[Pair, OrderRecord]:
        """The order and its instrument."""
        if not (self.algo_id or self.client_algo_id):
            raise invalid("algoId", "it or clientAlgoId is required")
        symbol = await call.pairs.filter(self.symbol)
        record = await find(call, symbol, self.algo_id, self.client_algo_id)
        pair = await call.pairs.served(symbol or record.order.symbol)
        if not (pair and is_algo(record.order)):
            raise Problem(404, "UNKNOWN_ORDER", "that is not an algo order in a perpetual")
        return pair, record


class OpenAlgos(AnySymbol, frozen=True):
    """Parameters of the request for open Binance futures algo (conditional) orders."""

    algo_type: Literal["CONDITIONAL"] = "CONDITIONAL"
    algo_id: Id | None = None


async def _whole_position(call: BinanceCall, pair: Pair, side: int) -> Decimal:
    """More than the position, which the engine lowers at the release (R18.6).

    It exceeds QTY_MAX only for a large position, since such orders share a limit (R1.7).
    """
    row, state = pair.instrument, await call.client.perpetual_account(account_of(call))
    own = (x for x in state.positions if (x.symbol, x.position_side) == (pair.symbol, side))
    size = next((abs(Decimal(x.qty)) for x in own), None)
    if (held := pair.quantity_units(size or None, "quantity")) > row.max_order_qty:
        most = pair.quantity(row.max_order_qty)
        detail = f"closePosition: {size} is above the largest order, {most}; place several stops"
        raise Problem(422, "ABOVE_MAX_ORDER_QTY", detail)
    entries = [] if held else await live_orders(call, pair.symbol, released=True)
    held += sum(order.leaves_qty for _, order in entries)
    qty = min(row.max_order_qty, max(QTY_MAX, held * GROWTH_MAX))
    return Decimal(pair.quantity(qty - qty % row.lot_size))


async def _add_conditions(call: BinanceCall, params: AlgoOrderParams, command: pb.NewOrder) -> None:
    """Add the terms that need rules version 11. A stop on the mark is protected without them."""
    if not await call.gateway.rules.reaches(call.ctx.shard_of(command.symbol), RULES_11):
        on_trades = not command.flags & OrderFlag.TRIGGER_ON_MARK
        if command.terms.activation_price or (params.price_protect and on_trades):
            raise not_served("activatePrice or priceProtect before rules version 11")
        return
    if command.flags & OrderFlag.REDUCE_ONLY:
        command.terms.more_flags |= OrderFlag.AWAITS_POSITION
    if params.price_protect:
        (contract,) = await call.ctx.client.perpetuals([command.symbol])
        command.terms.trigger_protect_bp = math.ceil(Decimal(contract.terms.price_band) * WHOLE_BP)


async def _check_activation(call: BinanceCall, pair: Pair, side: int, start: int) -> None:
    last = (await call.ctx.client.get_instrument(pair.symbol)).last_px
    if last and (last < start if side == api.SIDE_BUY else last > start):
        where = f"{'above' if side == api.SIDE_BUY else 'below'} the market at {pair.price(last)}"
        raise Problem(422, "WOULD_TRIGGER", f"activatePrice {pair.price(start)} cannot be {where}")


async def _check_trigger(call: BinanceCall, pair: Pair, command: pb.NewOrder) -> None:
    if command.terms.activation_price:
        await _check_activation(call, pair, command.side, command.terms.activation_price)
    if not command.flags & OrderFlag.TRIGGER_ON_MARK:
        await check_trigger(call, pair, command, field="triggerPrice")
        return
    (contract,) = await call.ctx.client.perpetuals([pair.symbol])
    if contract.mark_price:
        mark = pair.price_units(Decimal(contract.mark_price), "markPrice")
        require_untriggered(pair, command, (mark,), "the mark", "triggerPrice")


@endpoint("POST /fapi/v1/algoOrder", "algoOrder.place", Permission.TRADE, ORDER_REJECTED)
async def place(call: BinanceCall, params: AlgoOrderParams) -> Json:
    """Place an order whose trigger the market has not passed."""
    pair, name = await call.pairs.get(params.symbol), params.client_algo_id
    await require_rules(call, pair.symbol, side := side_named(params.position_side))
    quantity = await _whole_position(call, pair, side) if params.close_position else params.quantity
    command = params.command(pair, call.account(), quantity)
    await _add_conditions(call, params, command)
    try:
        await _check_trigger(call, pair, command)
    except Problem:
        if name and (earlier := await last_use(call, pair.symbol, name)):
            if command.flags & OrderFlag.REDUCE_ONLY:  # it was sized at its release
                command.order_qty = min(command.order_qty, earlier.order.order_qty)
            if command.terms.activation_price and command.tags == earlier.order.tags:
                command.terms.stop_price = earlier.order.terms.stop_price  # it has trailed since
            if orders.is_retry_of(command, earlier.order):
                return stored_algo_view(pair, earlier)
        raise
    reports = await orders.submit(call, pair, command, is_named=bool(name))
    is_triggered = any(x.cum_qty or x.exec_type == api.EXEC_TYPE_TRIGGERED for x in reports)
    fields = algo_view(pair, reports[-1], is_triggered=is_triggered)
    return fields | orders.entry_times(pair, reports, "createTime")


@endpoint("GET /fapi/v1/algoOrder", "", Permission.ACCOUNT_READ)
async def query(call: BinanceCall, params: AlgoRef) -> Json:
    """One algo order."""
    return stored_algo_view(*await params.find(call))


@endpoint("DELETE /fapi/v1/algoOrder", "algoOrder.cancel", Permission.TRADE, CANCEL_REJECTED)
async def cancel(call: BinanceCall, params: AlgoRef) -> Json:
    """Cancel an algo order, also after its release."""
    pair, record = await params.find(call)
    await withdraw(call, record)
    view = stored_algo_view(pair, record)
    return {x: view[x] for x in ("algoId", "clientAlgoId")} | {"code": "200", "msg": "success"}


@endpoint("GET /fapi/v1/openAlgoOrders", "", Permission.ACCOUNT_READ)
async def waiting(call: BinanceCall, params: OpenAlgos) -> list[Json]:
    """The orders that wait for their trigger."""
    return [
        algo_view(pair, row, is_triggered=False)
        for pair, row in await live_orders(call, params.symbol, released=False)
        if params.algo_id in {None, order_id(row)}
    ]


@endpoint("DELETE /fapi/v1/algoOpenOrders", "", Permission.TRADE, CANCEL_REJECTED)
async def cancel_all(call: BinanceCall, params: OneSymbol) -> Json:
    """Cancel the waiting orders of one perpetual."""
    return await cancel_live(call, params.symbol, released=False)
