"""Orders under the field names of the futures API.

An algo order and the order that it releases are one order in the engine, and share their ids.
"""

from __future__ import annotations

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_history_service_pb2 import OrderRecord
from exchange.client.messages import Order
from exchange.model.enums import OrderFlag, OrdType
from exchange.model.notation.decimals import decimal_text
from exchange.model.orders.forced import LIQUIDATION, forced_cause
from exchange.services.web.binance import order_shapes
from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.futures.position_mode import SIDE_NAMES, side_of
from exchange.services.web.binance.order_shapes import STP_NAMES
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.trading.tags import CLOSE_POSITION, FUTURES_KINDS, Row, read_tags

ALGO_TYPES = {
    "STOP": OrdType.STOP_LIMIT,
    "STOP_MARKET": OrdType.STOP,
    "TAKE_PROFIT": OrdType.LIMIT_IF_TOUCHED,
    "TAKE_PROFIT_MARKET": OrdType.MARKET_IF_TOUCHED,
    "TRAILING_STOP_MARKET": OrdType.TRAILING_STOP,
}
ALGO_NAMES: dict[int, str] = {own: name for name, own in ALGO_TYPES.items()}
ALGO_NAMES[OrdType.TRAILING_STOP_LIMIT] = "STOP"
LIFETIMES = ("GTC", "IOC", "FOK", "GTX", "GTD")
PERCENT_DECIMALS = 2
AS_IN_SPOT = ("symbol", "orderId", "price", "origQty", "executedQty", "side", "stopPrice")
AS_IN_ORDERS = (
    *("symbol", "side", "positionSide", "timeInForce", "price", "selfTradePreventionMode"),
    *("workingType", "priceMatch", "closePosition", "priceProtect", "reduceOnly"),
    *("updateTime", "goodTillDate"),
)


def is_algo(row: Row) -> bool:
    """Whether an order was entered with a trigger."""
    return row.ord_type in ALGO_NAMES


def is_released(row: Order) -> bool:
    """Whether it counts as an ordinary order. An algo order that ended without a fill does not."""
    is_working = row.ord_status == api.ORD_STATUS_NEW and not row.is_waiting
    return not is_algo(row) or is_working or row.cum_qty > 0


def _client_id(row: Row, present: str) -> str:
    """Clients recognise forced orders by Binance's names for them."""
    if cause := forced_cause(row):
        return f"autoclose-{row.order_id}" if cause == LIQUIDATION else "adl_autoclose"
    return tags.name if (tags := read_tags(row.tags)).kind in FUTURES_KINDS else present


def order_view(pair: Pair, row: Row, cancel_reason: int = 0) -> Json:
    """An order, with the fields of all order responses."""
    spot, style = order_shapes.order_fields(pair, row, cancel_reason), pair.style
    is_market = spot["type"] in {"MARKET", "STOP_LOSS", "TAKE_PROFIT"}
    kind = "MARKET" if is_market else "LIMIT"
    lifetime = "GTD" if row.time_in_force == api.TIME_IN_FORCE_GTD else spot["timeInForce"]
    updated = style.time(row.transact_time.ToNanoseconds())
    return {name: spot[name] for name in AS_IN_SPOT} | {
        "clientOrderId": _client_id(row, spot["clientOrderId"]),
        "status": spot["status"].removeprefix("PENDING_"),
        "avgPrice": pair.price_or_zero(row.avg_px),
        "cumQty": spot["executedQty"],
        "cumQuote": spot["cummulativeQuoteQty"],
        "timeInForce": "GTX" if row.flags & OrderFlag.POST_ONLY else lifetime,
        "type": kind,
        "origType": ALGO_NAMES.get(row.ord_type, kind),
        "reduceOnly": bool(row.flags & OrderFlag.REDUCE_ONLY),
        "closePosition": read_tags(row.tags).kind == CLOSE_POSITION,
        "positionSide": SIDE_NAMES[side_of(row)],
        "workingType": "MARK_PRICE" if row.flags & OrderFlag.TRIGGER_ON_MARK else "CONTRACT_PRICE",
        "priceProtect": bool(row.terms.trigger_protect_bp),
        "priceMatch": "NONE",
        "selfTradePreventionMode": spot.get("selfTradePreventionMode")
        or STP_NAMES.get(read_tags(row.tags).stp or pair.instrument.stp_default, "NONE"),
        "goodTillDate": style.time(row.expire_time.ToNanoseconds()),
        "time": spot.get("time", updated),
        "updateTime": updated,
        **order_shapes.forced_field(row),
    }


def algo_view(pair: Pair, row: Row, cancel_reason: int = 0, *, is_triggered: bool) -> Json:
    """An order with a trigger. The engine does not keep when that was reached."""
    order = order_view(pair, row, cancel_reason)
    status = order["status"].removesuffix("_IN_MATCH")
    if is_triggered:
        status = "TRIGGERED" if row.leaves_qty else "FINISHED"
    fields = {name: order[name] for name in AS_IN_ORDERS} | {
        "algoId": order["orderId"],
        "clientAlgoId": order["clientOrderId"],
        "algoType": "CONDITIONAL",
        "orderType": order["origType"],
        "quantity": pair.quantity(0) if order["closePosition"] else order["origQty"],
        "algoStatus": status,
        "triggerPrice": order["stopPrice"],
        "actualOrderId": str(order["orderId"]) if is_triggered else "",
        "actualPrice": order["avgPrice"],
        "actualQty": order["executedQty"],
        "createTime": order["time"],
        "triggerTime": order["updateTime"] if is_triggered else 0,
    }
    if row.terms.trail_unit == api.TRAIL_UNIT_BASIS_POINTS:
        fields["callbackRate"] = decimal_text(row.terms.trail, PERCENT_DECIMALS)
    if start := row.terms.activation_price or read_tags(row.tags).act:
        fields["activatePrice"] = pair.price(start)
    return fields


def stored_algo_view(pair: Pair, record: OrderRecord) -> Json:
    """`algo_view` of an order that was looked up."""
    row = record.order
    return algo_view(pair, row, record.cancel_reason, is_triggered=is_released(row))
