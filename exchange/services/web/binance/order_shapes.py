"""Orders and fills under Binance's field names."""

from __future__ import annotations

from fractions import Fraction

from exchange.api.v1 import common_pb2 as api
from exchange.client.messages import Order
from exchange.model.enums import (
    CancelReason,
    OrderFlag,
    OrdStatus,
    OrdType,
    Side,
    StpMode,
    TimeInForce,
)
from exchange.model.orders.forced import forced_cause
from exchange.model.units import CASH_SCALE
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.rpc.translate.money import cash_text
from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.market.account_views import client_order_id
from exchange.services.web.market.units import transact_ns
from exchange.services.web.market.venue_reports import with_order_terms
from exchange.services.web.trading.tags import Row, list_id, order_id, read_tags

ORDER_TYPES = {
    "LIMIT": "LIMIT",
    "LIMIT_MAKER": "LIMIT",
    "MARKET": "MARKET",
    "STOP_LOSS": "STOP",
    "STOP_LOSS_LIMIT": "STOP_LIMIT",
    "TAKE_PROFIT": "MARKET_IF_TOUCHED",
    "TAKE_PROFIT_LIMIT": "LIMIT_IF_TOUCHED",
}
CONDITIONAL_NAMES: dict[int, str] = {
    OrdType.STOP: "STOP_LOSS",
    OrdType.TRAILING_STOP: "STOP_LOSS",
    OrdType.STOP_LIMIT: "STOP_LOSS_LIMIT",
    OrdType.TRAILING_STOP_LIMIT: "STOP_LOSS_LIMIT",
    OrdType.MARKET_IF_TOUCHED: "TAKE_PROFIT",
    OrdType.LIMIT_IF_TOUCHED: "TAKE_PROFIT_LIMIT",
}
TYPE_NAMES = CONDITIONAL_NAMES | {OrdType.MARKET: "MARKET"}
LIFETIMES: dict[int, str] = {TimeInForce.IOC: "IOC", TimeInForce.FOK: "FOK"}
STP_MODES = {
    "NONE": "ALLOW",
    "EXPIRE_TAKER": "CANCEL_INCOMING",
    "EXPIRE_MAKER": "CANCEL_RESTING",
    "EXPIRE_BOTH": "CANCEL_BOTH",
    "DECREMENT": "DECREMENT_AND_CANCEL",
}
STP_NAMES: dict[int, str] = {StpMode[own]: name for name, own in STP_MODES.items()}
BY_OWNER = frozenset(
    {0, CancelReason.REQUESTED, CancelReason.MASS_CANCEL, CancelReason.REPLACED_TO_CUM_QTY}
)


def status_name(pair: Pair, row: Row, cancel_reason: int) -> str:
    """On Binance only its owner cancels an order. In any other way it expires."""
    if row.ord_status != api.ORD_STATUS_CANCELED:
        return OrdStatus(row.ord_status).name.replace("SUSPENDED", "PENDING_NEW")
    if pair.style.is_strict and cancel_reason not in BY_OWNER:
        is_prevented = cancel_reason == CancelReason.SELF_TRADE_PREVENTION
        return "EXPIRED_IN_MATCH" if is_prevented else "EXPIRED"
    is_remainder = row.time_in_force in LIFETIMES or row.ord_type == api.ORD_TYPE_MARKET
    return "EXPIRED" if is_remainder else "CANCELED"


def forced_field(row: Row) -> Json:
    """This venue's addition to the orders that it entered itself, and to their fills."""
    return {"forced": cause.upper()} if (cause := forced_cause(row)) else {}


def order_fields(pair: Pair, row: Row, cancel_reason: int = 0) -> Json:
    """An order, with the fields of all order responses. A report has its own `cancel_reason`."""
    style, terms, tags = pair.style, row.terms, read_tags(row.tags)
    kind = TYPE_NAMES.get(
        row.ord_type, "LIMIT_MAKER" if row.flags & OrderFlag.POST_ONLY else "LIMIT"
    )
    updated = style.time(transact_ns(row))
    is_waiting = row.ord_status == api.ORD_STATUS_SUSPENDED
    if isinstance(row, Order):
        is_waiting |= row.is_waiting
        since = style.time(row.entry_time.ToNanoseconds())
        more: Json = {"time": since, "updateTime": updated, "isWorking": not is_waiting}
        more |= {"selfTradePreventionMode": STP_NAMES[row.stp_mode]} if row.stp_mode else {}
    else:
        is_waiting |= row.exec_type == api.EXEC_TYPE_RESTATED and terms.stop_price != 0
        since, cancel_reason, more = updated, row.cancel_reason, {"transactTime": updated}
    if terms.trail_unit == api.TRAIL_UNIT_BASIS_POINTS:
        more["trailingDelta"] = terms.trail
    if tags.take:
        kind = kind.replace("STOP_LOSS", "TAKE_PROFIT")
    for name, value in (("strategyId", tags.sid), ("strategyType", tags.stype)):
        if value is not None:
            more[name] = value
    is_market = kind == "MARKET" and style.is_strict
    return {
        "symbol": pair.name,
        "orderId": order_id(row),
        "orderListId": list_id(row),
        "clientOrderId": client_order_id(row),
        "price": pair.price_or_zero(row.price),
        "origQty": pair.quantity(row.order_qty),
        "executedQty": pair.quantity(row.cum_qty),
        "cummulativeQuoteQty": pair.notional(row.cum_notional, row.cum_qty),
        "status": status_name(pair, row, cancel_reason),
        "timeInForce": "GTC" if is_market else LIFETIMES.get(row.time_in_force, "GTC"),
        "type": kind,
        "side": Side(row.side).name,
        "stopPrice": pair.price_or_zero(tags.act if tags.take else terms.stop_price),
        "icebergQty": pair.quantity(terms.display_qty),
        "origQuoteOrderQty": style.amount(terms.cash_qty),
        "workingTime": -1 if is_waiting and style.is_strict else since,
        **more,
        **forced_field(row),
    }


def canceled_fields(pair: Pair, report: AnyReport, request_id: str, order: Order | None) -> Json:
    """An order in the answer to a cancel. On a strict venue `clientOrderId` is the cancel's.

    `order` is its state before, which has the terms that the report lacks.
    """
    if order is not None:
        report = with_order_terms(report, order.terms)
    fields = order_fields(pair, report)
    if order is not None:
        fields["selfTradePreventionMode"] = STP_NAMES[order.stp_mode or pair.instrument.stp_default]
    own = fields["clientOrderId"]
    return fields | {
        "origClientOrderId": own,
        "clientOrderId": request_id if pair.style.is_strict else own,
    }


def fill_fields(pair: Pair, report: AnyReport) -> Json:
    """A fill, for `myTrades` and the `fills` of a new order."""
    fee, asset = report.commission, report.commission_currency or pair.instrument.currency
    if pair.has_coin_fees and report.side == api.SIDE_BUY and report.last_px and fee[:1] != "-":
        coins = Fraction(fee or 0) * CASH_SCALE // Fraction(pair.price(report.last_px))
        fee, asset = cash_text(coins), pair.base_asset
    return {
        "symbol": pair.name,
        "id": report.trade_id,
        "tradeId": report.trade_id,
        "orderId": order_id(report),
        "orderListId": list_id(report),
        "price": pair.price_or_zero(report.last_px),
        "qty": pair.quantity(report.last_qty),
        "quoteQty": pair.notional(report.last_px * report.last_qty, report.last_qty),
        "commission": pair.style.amount(fee),
        "commissionAsset": asset,
        "time": pair.style.time(transact_ns(report)),
        "isBuyer": report.side == api.SIDE_BUY,
        "isMaker": report.liquidity == api.LIQUIDITY_MAKER,
        "isBestMatch": True,
        **forced_field(report),
    }
