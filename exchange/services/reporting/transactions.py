"""MiFID transaction reports, auth.016.001.03: one for each side of a trade."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec.structs import fields

from exchange.model.enums import OrderFlag, Side
from exchange.model.event import OrderState, Trade
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.notation.decimals import decimal_text, parse_units
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.units import CASH_DECIMALS
from exchange.schedule.moments import show_moment
from exchange.services.reporting import away_fills, content_rules, people
from exchange.services.reporting import iso20022 as iso
from exchange.services.reporting.job import AMENDMENTS, ReportJob
from exchange.services.runtime.history.files import time_of
from exchange.services.runtime.peers.parties import CCP, VENUE

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

NAME_MAX = 140
_SHORT = {OrderFlag.SHORT_EXEMPT: "SSEX", OrderFlag.SHORT_SELL: "SESH"}


class _ReportedSide(NamedTuple):
    """One side of a trade in a MiFID transaction report. An away fill has the `trade_id` 0."""

    trade_id: int
    ts_ns: int
    price: int
    qty: int
    counterparty_lei: str


def write(job: ReportJob, archive: HistoryArchive) -> None:
    """A bust cancels a report. A correction cancels it and reports again, as of the trade."""
    iso.write_document(job, "auth.016.001.03", "FinInstrmRptgTxRpt", _lines(job, archive))


def _lines(job: ReportJob, archive: HistoryArchive) -> Iterator[str]:
    originals = _originals(job, archive)
    for seq, now_ns, trade in job.events(archive, Trade, *AMENDMENTS):
        ts_ns, instrument = originals.get(trade.trade_id) or (
            now_ns,
            job.instrument(trade.instrument_id, seq),
        )
        if not instrument:
            job.problems.add(f"instrument {trade.instrument_id} is not known yet; try again")
            continue
        for order in job.orders_in(trade):
            reference = f"{instrument.mic}{trade.trade_id}{Side(order.side).name[0]}"
            ids = _ids(job, reference, order.member_id)
            if not isinstance(trade, Trade):
                job.records += 1
                yield iso.xml({"Tx/Cxl": ids})
            if not isinstance(trade, TradeBusted):
                job.records += 1
                other = trade.sell if order is trade.buy else trade.buy
                against = job.parties[CCP].lei or iso.lei(job, other.member_id)
                deal = _ReportedSide(trade.trade_id, ts_ns, trade.price, trade.qty, against)
                yield iso.xml({"Tx/New": ids | _new(job, instrument, deal, order)})
    yield from _away_lines(job, archive)


def _away_lines(job: ReportJob, archive: HistoryArchive) -> Iterator[str]:
    """The member dealt off venue with this exchange's operator, which dealt at the other venue."""
    operator = job.parties[VENUE].lei or job.config.venue_lei
    for member_id, instrument, (fill, account_id, child_id) in away_fills.booked(job, archive):
        if not operator:
            lack = "need the operator as their counterparty; give house:venue an LEI"
            if job.is_regulatory:
                job.problems.add(f"away fills {lack}")
            job.defaults[f"of away fills are left out, as they {lack}"] += 1
            continue
        known: dict[str, Any] = {
            "member_id": member_id,
            "account_id": account_id,
            "side": Side.BUY if fill.side == "buy" else Side.SELL,
            "flags": OrderFlag.SHORT_SELL if fill.side == "sell_short" else 0,
            "cl_ord_id": child_id,
        }
        unknown: dict[str, Any] = {x.name: 0 for x in fields(OrderState) if x.required}
        price = Decimal(fill.price(instrument.contract_multiplier)).scaleb(
            instrument.price_decimals
        )
        qty = parse_units(fill.qty, instrument.qty_decimals)
        deal = _ReportedSide(0, fill.time_ns, round(price) + instrument.price_offset, qty, operator)
        reference = re.sub("[^A-Z0-9]", "", child_id.rpartition(":")[2].upper())
        ids = _ids(job, f"{instrument.mic}R{reference}", member_id)
        job.records += 1
        yield iso.xml({"Tx/New": ids | _new(job, instrument, deal, OrderState(**unknown | known))})


def _ids(job: ReportJob, reference: str, member_id: int) -> iso.Tree:
    firm = iso.lei(job, member_id)
    return {
        "TxId": reference,
        "ExctgPty": firm,
        "InvstmtPtyInd": None,
        "SubmitgPty": job.parties[VENUE].lei or job.config.venue_lei or firm,
    }


def _originals(job: ReportJob, archive: HistoryArchive) -> dict[int, tuple[int, Instrument | None]]:
    """The time and terms of the trades that are corrected in the period."""
    wanted = {
        one.trade_id for _, _, one in job.events(archive, TradeCorrected) if job.orders_in(one)
    }
    times: dict[int, tuple[int, Instrument | None]] = {}
    end_ns = job.period.stop
    for start_ns in map(time_of, reversed(archive.segments)):
        if start_ns < end_ns and len(times) < len(wanted):
            then = replace(job, period=range(start_ns, end_ns))
            if found := [row for row in then.events(archive, Trade) if row[2].trade_id in wanted]:
                then.read_terms(archive)
            for seq, ts_ns, one in found:
                times[one.trade_id] = ts_ns, then.instrument(one.instrument_id, seq)
            end_ns = start_ns
    job.problems |= {f"corrected trade {n} is not in the history" for n in wanted - set(times)}
    return times


def _new(
    job: ReportJob, instrument: Instrument, trade: _ReportedSide, order: OrderState
) -> iso.Tree:
    member, ccp_lei = people.firm(job, order), job.parties[CCP].lei
    if not (capacity := people.capacity(job, order)):
        capacity = job.config.default_capacity
        job.defaults[f"state no capacity and use reporting.default_capacity, {capacity}"] += 1
        if capacity == "none":
            job.problems.add(f"orders of {member.party} state no capacity")
    decided_by = people.decision_maker(job, order, capacity)
    own = _own_side(job, order, capacity, is_discretionary=bool(decided_by))
    other = {"AcctOwnr": {"Id": {"LEI": trade.counterparty_lei}}}
    buyer, seller = (own, other) if order.side == Side.BUY else (other, own)
    short = next((code for flag, code in _SHORT.items() if order.flags & flag), "SELL")
    mic = instrument.mic if trade.trade_id else "XOFF"
    on_venue = mic not in content_rules.NO_VENUE
    is_at_midpoint = order.flags & OrderFlag.DARK_BOOK and order.source not in FORCED_SOURCES
    if not (executor := _actor(*people.executor(job, order))):
        job.defaults["have no algo id and no executor, and give NORE"] += 1
    report: iso.Tree = {
        "InvstmtPtyInd": member.party not in job.config.non_investment_firms,
        "Buyr": buyer,
        "Sellr": seller,
        "OrdrTrnsmssn/TrnsmssnInd": False,
        "Tx": {
            "TradDt": show_moment(trade.ts_ns),
            "TradgCpcty": capacity,
            "Qty": iso.quantity(job, instrument, trade.qty),
            "Pric/Pric": iso.price(job, instrument, trade.price),
            "NetAmt": _net_amount(job, instrument, trade),
            "TradVn": mic,
            "CtryOfBrnch": member.country if on_venue else None,
            "TradPlcMtchgId": trade.trade_id if on_venue else None,
        },
        "FinInstrm/Id": iso.isin(job, instrument),
        "InvstmtDcsnPrsn": _actor(decided_by, member.country),
        "ExctgPrsn": executor or {"Clnt": "NORE"},
        "AddtlAttrbts": {
            "WvrInd": "RFPT" if on_venue and is_at_midpoint else None,
            "ShrtSellgInd": short if order.side == Side.SELL else None,
            "SctiesFincgTxInd": False,
        },
    }
    if any(
        not one["Prsn"]["CtryOfBrnch"]
        for one in (executor, report["InvstmtDcsnPrsn"])
        if "Prsn" in one
    ):
        job.problems.add(f"member {member.party} has no country, which its staff's ids need")
    for rule in content_rules.broken(
        report, member.party, instrument, ccp_lei, is_away=not trade.trade_id
    ):
        if job.is_regulatory:
            job.problems.add(rule)
        else:
            job.defaults[f"break {rule}"] += 1
    return report


def _own_side(
    job: ReportJob, order: OrderState, capacity: str, *, is_discretionary: bool
) -> iso.Tree:
    firm = iso.lei(job, order.member_id)
    if capacity not in people.FOR_CLIENT:
        return {"AcctOwnr": {"Id": {"LEI": firm}}}
    client = people.client(job, order)
    identity: iso.Tree = {"LEI": client.lei}
    if client.national_id:
        person = {
            "FrstNm": client.first_name.upper()[:NAME_MAX],
            "Nm": client.surname.upper()[:NAME_MAX],
            "BirthDt": client.birth_date,
            "Othr": people.identification(client.national_id),
        }
        identity = {"Prsn": person}
    return {
        "AcctOwnr": {"Id": identity, "CtryOfBrnch": people.firm(job, order).country},
        "DcsnMakr/LEI": firm if is_discretionary else None,
    }


def _actor(who: str, country: str) -> iso.Tree:
    if who.startswith("ALGO:"):
        return {"Algo": who.removeprefix("ALGO:")}
    return {"Prsn": {"CtryOfBrnch": country, "Othr": people.identification(who)}} if who else {}


def _net_amount(job: ReportJob, instrument: Instrument, trade: _ReportedSide) -> str:
    """What the buyer of a bond pays, without fees."""
    if not instrument.bond.face_value:
        return ""
    qty = decimal_text(trade.qty, instrument.qty_decimals)
    accrues = instrument.bond.coupon_ppm and trade.trade_id
    accrued = job.accrued(trade.trade_id, qty) if accrues else Decimal(0)
    if accrued is None:
        return ""
    clean = Decimal(decimal_text(instrument.traded_value(trade.price, trade.qty), CASH_DECIMALS))
    return f"{clean + accrued:.5f}".rstrip("0").rstrip(".")
