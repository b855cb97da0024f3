"""Order lifecycles: a JSON line for each event of each order, linked by order id and trade id."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec

from exchange.model import event as e
from exchange.model.enums import OrderFlag, TrailUnit
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale, shown_price
from exchange.model.orders.term_table import NAMED_TERMS
from exchange.model.orders.terms import NO_TERMS, OrderTerms
from exchange.model.wire.records import EVENT_KIND
from exchange.schedule.moments import show_moment
from exchange.services.audit.records import WORDS, algo_id
from exchange.services.reporting.iso20022 import capacity
from exchange.services.reporting.job import AMENDMENTS, ORDER_EVENTS, ReportJob
from exchange.services.runtime.lookups import account_names, member_name, shown_qty

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

_INSTRUCTIONS = [(flag.value, flag.name) for flag in OrderFlag if flag != OrderFlag.PRICE_SCALED]
_KEYS = {
    "trail": "trailAmount",
    "peg": "pegType",
    "stp_group": "selfTradeGroup",
    "oco_cl_ord_id": "linkedRoutedOrderID",
    "parent_cl_ord_id": "parentRoutedOrderID",
}


def write(job: ReportJob, archive: HistoryArchive) -> None:
    """Fields without a value are left out."""
    directory = job.directory
    events = job.order_events(archive, *ORDER_EVENTS, *AMENDMENTS, with_arrivals=True)
    for seq, ts_ns, event, order, terms in events:
        listed = job.past.instrument_at(order.instrument_id, seq)
        reason, flags = getattr(event, "reason", 0), order.flags | terms.more_flags
        line = {
            "type": e.EventKind(EVENT_KIND[type(event)]).name,
            "sequenceNumber": seq,
            "eventTimestamp": show_moment(ts_ns),
            "symbol": listed.symbol if listed else "",
            "member": member_name(directory, order.member_id),
            "account": account_names(directory, order.account_id)[1],
            "session": order.session_id,
            "orderID": order.order_id,
            "routedOrderID": order.cl_ord_id,
            "priorRoutedOrderID": getattr(event, "orig_cl_ord_id", ""),
            "algoID": algo_id(order.cl_ord_id),
            "side": WORDS["side"].get(order.side),
            "orderType": WORDS["ord_type"].get(order.ord_type),
            "timeInForce": WORDS["time_in_force"].get(order.time_in_force),
            "capacity": capacity(order),
            "price": shown_price(listed, order.price),
            "quantity": shown_qty(listed, order.order_qty),
            "leavesQty": shown_qty(listed, order.leaves_qty),
            "reason": WORDS["reason"].get(reason, reason),
            "expireTime": order.expire_ts_ns > 0 and show_moment(order.expire_ts_ns),
            "handlingInstructions": [name for bit, name in _INSTRUCTIONS if flags & bit],
            "selfTradePrevention": WORDS["stp"].get(order.stp),
            "firstOrderID": order.first_order_id,
            "source": order.source,
            "tags": order.tags,
            "triggerPrice": shown_price(listed, getattr(event, "trigger_price", 0)),
            **({} if terms is NO_TERMS else _terms(listed, terms)),
        }
        if hasattr(event, "trade_id"):
            line["tradeID"] = event.trade_id
            line["tradePrice"] = shown_price(listed, event.price)
            line["tradeQuantity"] = shown_qty(listed, event.qty)
        job.out.write(msgspec.json.encode({k: v for k, v in line.items() if v}) + b"\n")
        job.records += 1


def _terms(listed: Instrument | None, terms: OrderTerms) -> dict[str, Any]:
    scale, decimals = PriceScale.of(listed), listed.qty_decimals if listed else 0
    fields = {
        _KEYS.get(term.name) or term.camel: term.shown(value, scale, decimals)
        for term in NAMED_TERMS
        if (value := getattr(terms, term.name))
    }
    if terms.trail_unit == TrailUnit.BASIS_POINTS:
        fields |= {"trailAmount": "", "trailBasisPoints": terms.trail}
    return fields
