"""The `executionReport` and `listStatus` events of one account."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass

from exchange.api.v1 import common_pb2 as api
from exchange.client import NotFoundError
from exchange.client.messages import ExecutionReport, Order
from exchange.model.enums import ExecType
from exchange.services.runtime.shard import while_up
from exchange.services.web.binance.endpoints import BinanceCall, Json
from exchange.services.web.binance.order_lists import list_fields
from exchange.services.web.binance.order_shapes import CONDITIONAL_NAMES, fill_fields, order_fields
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.shapes import abbreviated, event
from exchange.services.web.streaming.topic import Topic
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.orders import OPEN_ORDERS_MAX
from exchange.services.web.trading.tags import NO_LIST, Row, list_id, order_id, read_tags

ORDER = (
    "c=clientOrderId S=side o=type f=timeInForce q=origQty p=price P=stopPrice F=icebergQty "
    "g=orderListId X=status i=orderId z=executedQty Z=cummulativeQuoteQty Q=origQuoteOrderQty "
    "T=transactTime"
)
OPTIONAL = {"d": "trailingDelta", "j": "strategyId", "J": "strategyType", "forced": "forced"}
FILL = "l=qty L=price n=commission N=commissionAsset m=isMaker Y=quoteQty"
LIST = (
    "g=orderListId c=contingencyType l=listStatusType L=listOrderStatus C=listClientOrderId "
    "T=transactionTime"
)
EXECUTIONS: dict[int, str] = {
    ExecType.NEW: "NEW",
    ExecType.TRIGGERED: "NEW",
    ExecType.TRADE: "TRADE",
    ExecType.CANCELED: "CANCELED",
    ExecType.EXPIRED: "EXPIRED",
    ExecType.REPLACED: "REPLACED",
    ExecType.RESTATED: "REPLACED",
}


@dataclass(slots=True)
class _OpenOrder:
    """The facts of an open order that Binance repeats in each event, and the engine sends once.

    `working_ns` is 0 while the order waits for its trigger or its entry.
    """

    entered_ns: int
    working_ns: int
    terms: api.OrderTerms
    is_suspended: bool

    @classmethod
    def of(cls, row: Row) -> _OpenOrder:
        is_suspended = row.ord_status == api.ORD_STATUS_SUSPENDED
        if isinstance(row, Order):
            since, is_waiting = row.entry_time.ToNanoseconds(), row.is_waiting
        else:
            since, is_waiting = row.transact_time.ToNanoseconds(), row.ord_type in CONDITIONAL_NAMES
        return cls(since, 0 if is_waiting or is_suspended else since, row.terms, is_suspended)


async def orders_at_start(call: BinanceCall, topic: Topic) -> list[Order]:
    """They save a query at each one's first event, so none will do while a shard is down."""
    listing = topic.client.list_orders(
        member=call.member(), account=account_of(call), live_only=True, limit=OPEN_ORDERS_MAX
    )
    return await while_up(call.ctx.shards, listing) or []


class OrderEvents:
    """Turns one account's execution reports into Binance's order and order list events."""

    def __init__(self, call: BinanceCall, open_orders: list[Order]) -> None:
        self._call = call
        self._orders = {order_id(row): _OpenOrder.of(row) for row in open_orders}
        self._lists: defaultdict[int, dict[int, Row]] = defaultdict(dict)
        for row in open_orders:
            if list_id(row) != NO_LIST:
                self._lists[list_id(row)][order_id(row)] = row

    async def events(self, reports: list[ExecutionReport]) -> list[Json]:
        """The events of the next reports."""
        events = []
        async for pair, report, known in self.changes(reports):
            events += [_execution(pair, report, known), *self._list_events(pair, report)]
        return events

    async def changes(
        self, reports: list[ExecutionReport]
    ) -> AsyncIterator[tuple[Pair, ExecutionReport, _OpenOrder]]:
        """The reports that have an event in the caller's API, with their terms."""
        for report, has_event in _with_terms(reports):
            known = await self._follow(report)
            if has_event and (pair := await self._call.pairs.served(report.symbol)):
                yield pair.at(report), report, known
            known.is_suspended = report.ord_status == api.ORD_STATUS_SUSPENDED

    async def _follow(self, report: ExecutionReport) -> _OpenOrder:
        key = order_id(report)
        if report.exec_type == api.EXEC_TYPE_NEW:
            self._orders[key] = _OpenOrder.of(report)
        elif key not in self._orders:  # it ended or changed while the stream was starting
            row: Row = report
            with suppress(NotFoundError):
                client, member = self._call.ctx.client, self._call.member()
                row = await client.get_order(order_id=report.order_id, member=member)
            self._orders[key] = _OpenOrder.of(row)
        known = self._orders[key] if report.leaves_qty else self._orders.pop(key)
        if report.HasField("terms"):
            known.terms = report.terms
        else:
            report.terms.CopyFrom(known.terms)
        is_released = known.is_suspended and report.ord_status == api.ORD_STATUS_NEW
        if report.exec_type == api.EXEC_TYPE_TRIGGERED or (
            is_released and report.ord_type not in CONDITIONAL_NAMES
        ):
            known.working_ns = report.transact_time.ToNanoseconds()
        return known

    def _list_events(self, pair: Pair, report: ExecutionReport) -> list[Json]:
        """One when the list's last order is accepted, and one when all have ended."""
        if (number := list_id(report)) == NO_LIST:
            return []
        tags, rows = read_tags(report.tags), self._lists[number]
        rows[order_id(report)] = report
        is_open = any(row.leaves_qty for row in rows.values())
        is_placed = report.exec_type == api.EXEC_TYPE_NEW and tags.leg == tags.legs - 1
        has_last = any(read_tags(row.tags).leg == tags.legs - 1 for row in rows.values())
        if not is_open and (has_last or not report.cum_qty):  # a filled entry awaits its exits
            del self._lists[number]
        elif not is_placed:
            return []
        fields = list_fields(pair, list(rows.values()))
        legs = [abbreviated(one, "s=symbol i=orderId c=clientOrderId") for one in fields["orders"]]
        return [event("listStatus", pair) | abbreviated(fields, LIST) | {"r": "NONE", "O": legs}]


def _with_terms(reports: list[ExecutionReport]) -> list[tuple[ExecutionReport, bool]]:
    """Each report, and whether Binance has an event for it. Terms also go to the report before."""
    merged: list[tuple[ExecutionReport, bool]] = []
    for report in reports:
        if report.HasField("terms"):
            if merged and merged[-1][0].order_id == report.order_id:
                merged[-1][0].terms.CopyFrom(report.terms)
            else:
                merged.append((report, False))
        elif report.exec_type in EXECUTIONS:
            merged.append((report, True))
    return merged


def _execution(pair: Pair, report: ExecutionReport, known: _OpenOrder) -> Json:
    style, order, kind = pair.style, order_fields(pair, report), EXECUTIONS[report.exec_type]
    fields = {
        **event("executionReport", pair),
        **abbreviated(order, ORDER),
        **abbreviated(fill_fields(pair, report), FILL),
        **{letter: order[name] for letter, name in OPTIONAL.items() if name in order},
        "C": order["clientOrderId"] if kind == "CANCELED" else report.orig_cl_ord_id,
        "x": order["status"] if kind == "CANCELED" else kind,
        "r": "NONE",
        "t": report.trade_id or -1,
        "I": report.exec_id,
        "O": style.time(known.entered_ns),
        "w": bool(report.leaves_qty and known.working_ns),
        "M": bool(report.trade_id),
    }
    if known.working_ns:
        fields["W"] = style.time(known.working_ns)
    if known.is_suspended and report.ord_status == api.ORD_STATUS_NEW:
        fields["x"] = "NEW"
    if style.is_strict:
        fields["c"] = report.cl_ord_id
        if report.cancel_reason == api.CANCEL_REASON_SELF_TRADE_PREVENTION:
            fields["x"] = "TRADE_PREVENTION"
        if fields["x"] not in {"CANCELED", "REPLACED"}:
            fields["C"] = ""
        if not report.trade_id:
            fields |= {"n": "0", "N": None}
    return fields
