"""MiFID order records, auth.113.001.01: one for each event of an order."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from exchange.model import event as e
from exchange.model.enums import CancelReason, OrderFlag, Side
from exchange.model.market.instrument import Instrument
from exchange.model.orders.terms import OrderTerms
from exchange.schedule.moments import show_moment
from exchange.services.audit.records import WORDS
from exchange.services.reporting import iso20022 as iso
from exchange.services.reporting import people
from exchange.services.reporting.job import ORDER_EVENTS, ReportJob

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

_CODES: dict[type, str] = {
    e.Accepted: "NEWO",
    e.Rejected: "REMO",
    e.Replaced: "REME",
    e.Restated: "REMA",
    e.Triggered: "TRIG",
    e.Expired: "EXPI",
}
_BY_MEMBER = {
    CancelReason.REQUESTED,
    CancelReason.MASS_CANCEL,
    CancelReason.QUOTE_REPLACED,
    CancelReason.REPLACED_TO_CUM_QTY,
}
_VALIDITY = {"DAY": "DAVY", "GTC": "GTCV", "IOC": "IOCV", "FOK": "FOKV", "GTD": "GTSV"}
_SIDES: dict[int, str] = {Side.BUY: "BUYI", Side.SELL: "SELL"}


def write(job: ReportJob, archive: HistoryArchive) -> None:
    """Orders for an unknown symbol belong to no book and are left out."""
    iso.write_document(job, "auth.113.001.01", "OrdrBookRpt", _lines(job, archive))


def _lines(job: ReportJob, archive: HistoryArchive) -> Iterator[str]:
    for seq, ts_ns, event, order, terms in job.order_events(archive, *ORDER_EVENTS):
        if not (instrument := job.instrument(order.instrument_id, seq)):
            continue
        if not job.records:
            start, end = map(show_moment, (job.period.start, job.period.stop))
            period = {"FrDtTm": start, "ToDtTm": end}
            yield iso.xml(
                {"RptHdr": {"RptgNtty/MktIdCd": instrument.mic, "RptgPrd/FrToDtTm": period}}
            )
            yield "<OrdrRpt><New>" + iso.xml({"RptId": f"{instrument.mic}/{start}/{end}"})
        validity = WORDS["time_in_force"].get(order.time_in_force, "")
        identity = {
            "OrdrBookId": instrument.symbol,
            "SeqNb": seq,
            "TmStmp": show_moment(ts_ns),
            "TradVn": instrument.mic,
            "FinInstrm/Id": iso.isin(job, instrument),
            "OrdrId": order.identity or None,
            "VldtyPrd/VldtyPrdCd": _VALIDITY.get(validity),
            "OrdrRstrctn/OrdrRstrctnCd": "VFAR" if validity.startswith("AT_THE") else None,
            "VldtyDtTm": show_moment(order.expire_ts_ns) if order.expire_ts_ns else None,
            "EvtTp/Cd": _code(event, order),
        }
        job.records += 1
        yield iso.xml(
            {
                "Ordr": {
                    "OrdrIdData": identity,
                    "OrdrData": _data(job, instrument, event, order, terms),
                }
            }
        )
    yield "</New></OrdrRpt>"


def _code(event: Any, order: e.OrderState) -> str:
    if isinstance(event, e.Trade):
        return "PARF" if order.leaves_qty else "FILL"
    if _is_departure(event):
        return "CHMO"
    if isinstance(event, e.Canceled):
        return "CAME" if event.reason in _BY_MEMBER else "CAMO"
    return _CODES[type(event)]


def _is_departure(event: object) -> bool:
    """The order leaves for another shard, where it stays open."""
    return isinstance(event, e.Canceled) and event.reason == CancelReason.MOVED


def _client(job: ReportJob, order: e.OrderState) -> iso.Tree:
    client = people.client(job, order)
    return _actor(client.national_id) or {"LEI": client.lei}


def _actor(who: str) -> iso.Tree:
    if who.startswith("ALGO:"):
        return {"Algo": who.removeprefix("ALGO:")}
    return {"Prsn": people.identification(who)} if who else {}


def _data(
    job: ReportJob, instrument: Instrument, event: Any, order: e.OrderState, more: OrderTerms
) -> iso.Tree:
    capacity, kind = people.capacity(job, order), WORDS["ord_type"].get(order.ord_type, "")
    waits = "STOP" in kind or kind.endswith("IF_TOUCHED")
    # An absurd value in a rejected order is left out, and must not block the whole report.
    terms = job if order.order_id else replace(job, problems=set())
    leaves_qty = event.canceled_qty if _is_departure(event) else order.leaves_qty
    data = {
        "SubmitgNtty": iso.lei(job, order.member_id),
        "ClntId": _client(terms, order) if capacity in people.FOR_CLIENT else None,
        "InvstmtDcsnPrsn": _actor(people.decision_maker(job, order, capacity)),
        "ExctgPrsn": _actor(people.executor(job, order)[0]) if order.order_id else None,
        "TradgCpcty": capacity,
        "OrdrClssfctn": {"OrdrTp": kind, "OrdrTpClssfctn": "STOP" if waits else "LMTO"},
        "OrdrPrics": {
            "LmtPric": iso.price(terms, instrument, order.price),
            "StopPric": iso.price(terms, instrument, more.stop_price),
            "PggdPric": iso.price(terms, instrument, more.peg_limit),
        },
        "InstrData": {
            "BuySellInd": _SIDES.get(order.side),
            "InitlQty": iso.quantity(terms, instrument, order.order_qty),
            "RmngQty": iso.quantity(terms, instrument, leaves_qty),
            "DispdQty": iso.quantity(terms, instrument, min(more.display_qty, leaves_qty))
            if more.display_qty
            else None,
            "MinAccptblQty": iso.quantity(terms, instrument, more.min_qty)
            if more.min_qty
            else None,
            "PssvOnlyInd": bool(order.flags & (OrderFlag.POST_ONLY | OrderFlag.POST_ONLY_REPRICE)),
        },
    }
    if terms is not job and terms.problems:
        data |= {"OrdrPrics": None, "InstrData": None}
    if isinstance(event, e.Trade):
        role = "AGRE" if event.aggressor == order.side else "PASV"
        data["TxData"] = {
            "TxPric/Pric": iso.price(job, instrument, event.price),
            "TraddQty": iso.quantity(job, instrument, event.qty),
            "PssvOrAggrssvInd": role if event.aggressor else None,
            "TxId": event.trade_id,
        }
    return data
