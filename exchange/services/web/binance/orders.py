"""Send and cancel single orders, with the retry rules and responses of the dialect."""

from __future__ import annotations

from secrets import token_hex
from typing import Literal

from msgspec.structs import replace

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2 import OrderRecord
from exchange.client import new_id
from exchange.client.messages import Order
from exchange.protocols.gateway_link.conversions import AnyOrder
from exchange.services.web.binance.endpoints import BinanceCall, Json
from exchange.services.web.binance.order_shapes import (
    STP_NAMES,
    canceled_fields,
    fill_fields,
    order_fields,
)
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.decoding import ClientId, Id
from exchange.services.web.market.order_entry import Reports
from exchange.services.web.market.units import transact_ns
from exchange.services.web.trading import retries
from exchange.services.web.trading.orders import is_recent, send_order, withdraw
from exchange.services.web.trading.tags import Tags, read_tags

SAME_TERMS = ("side", "ord_type", "order_qty")
ONCE_BYTES = 6

Restriction = Literal["ONLY_NEW", "ONLY_PARTIALLY_FILLED"]


class OrderRef(OneSymbol, frozen=True):
    """Parameters that name one Binance spot order, by either id.

    `newClientOrderId` identifies a cancel request.
    """

    order_id: Id | None = None
    orig_client_order_id: ClientId = ""
    new_client_order_id: ClientId = ""
    cancel_restrictions: Restriction | None = None


def is_retry_of(command: pb.NewOrder, order: Order) -> bool:
    """Whether an earlier attempt of a command has placed this order."""
    has_trailed = bool(command.terms.activation_price) and command.tags == order.tags
    prices = (command.price, command.terms.stop_price), (order.price, order.terms.stop_price)
    return (
        not read_tags(order.tags).once
        and all(getattr(command, name) == getattr(order, name) for name in SAME_TERMS)
        and (has_trailed or prices[0] == prices[1])
        and (order.ord_status != api.ORD_STATUS_CANCELED or order.cum_qty > 0)
        and is_recent(order)
    )


def own_tags(call: BinanceCall, command: AnyOrder) -> Tags:
    """A command's tags. Under the Binance profile they make it differ from every other request.

    The engine then refuses its id while an order is open under it, and frees it afterwards (R10.5).
    """
    tags = read_tags(command.tags)
    return replace(tags, once=token_hex(ONCE_BYTES)) if call.gateway.takes_no_retries else tags


def record_fields(pair: Pair, record: OrderRecord) -> Json:
    """An order from the store or from a node, with the units of its time."""
    row = record.order
    then = pair.stored(row.symbol, record.display) if record.HasField("display") else pair.at(row)
    return order_fields(then, row, record.cancel_reason)


def as_response(pair: Pair, record: OrderRecord) -> Json:
    """An order that was looked up, as the response to the request that last changed it."""
    fields = record_fields(pair, record)
    return fields | {"transactTime": fields["updateTime"], "fills": []}


async def found_fields(call: BinanceCall, pair: Pair, record: OrderRecord) -> Json:
    """An order that a retry has found, as the response to its placement."""
    fields = record_fields(pair, record)
    caused = await retries.taker_fills(call, record.order, record.order.entry_time.ToNanoseconds())
    fills = [fill_fields(pair.at(x), x) for x in caused]
    return fields | {"transactTime": fields["time"], "fills": fills}


def entry_times(pair: Pair, reports: Reports, *names: str) -> Json:
    """These fields with the time of the first attempt, if the reports answer a retry."""
    first = reports[0]
    return dict.fromkeys(names, pair.style.time(transact_ns(first))) if first.poss_dup else {}


async def submit(call: BinanceCall, pair: Pair, command: AnyOrder, *, is_named: bool) -> Reports:
    """Place an order. If the client has named it, it may take the id of a finished one."""
    reuses_id = is_named and call.follows_binance("binance_reuses_ids")
    if is_named and call.gateway.takes_no_retries:
        command.tags = own_tags(call, command).text()
    return await send_order(
        call, pair, command, reuses_id=reuses_id, is_strict=pair.style.is_strict
    )


def sent_fields(pair: Pair, command: AnyOrder, reports: Reports) -> Json:
    """The spot API's response to a new order."""
    fields = order_fields(pair, reports[-1])
    if reports[0].poss_dup:
        working = ["workingTime"] if fields["workingTime"] > 0 else []
        fields |= entry_times(pair, reports, "transactTime", *working)
    return fields | {
        "selfTradePreventionMode": STP_NAMES[command.stp_mode or pair.instrument.stp_default],
        "fills": [fill_fields(pair.at(report), report) for report in reports if report.trade_id],
    }


async def send(call: BinanceCall, pair: Pair, command: AnyOrder, *, is_named: bool) -> Json:
    """`submit`, with the answer of the spot API."""
    reports = await submit(call, pair, command, is_named=is_named)
    return sent_fields(pair, command, await retries.with_fills(call, reports))


async def cancel(call: BinanceCall, pair: Pair, record: OrderRecord, request_id: str = "") -> Json:
    """`withdraw`, with the answer of the spot API."""
    request_id = request_id or new_id()
    return canceled_fields(pair, await withdraw(call, record, request_id), request_id, record.order)
