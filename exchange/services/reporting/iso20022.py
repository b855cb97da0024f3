"""Elements that auth.016 and auth.113 share. A value that does not fit is a problem of the job."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import chain
from typing import Any
from xml.sax.saxutils import escape

from exchange.files.safe_text import printable
from exchange.model.enums import OrderFlag
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.order_state import OrderState
from exchange.services.reporting.job import ReportJob

Tree = dict[str, Any]
"""Children by path, in schema order. A name may carry attributes; None and "" are left out."""

_CAPACITIES = {
    OrderFlag.AGENCY: "AOTC",
    OrderFlag.PRINCIPAL: "DEAL",
    OrderFlag.RISKLESS_PRINCIPAL: "MTCH",
}


def xml(tree: Any) -> str:
    """A tree or value as XML."""
    if not isinstance(tree, dict):
        return str(tree).lower() if isinstance(tree, bool) else escape(printable(str(tree)))
    parts = []
    for path, value in tree.items():
        if value is not None and (text := xml(value)):
            for name in reversed(path.split("/")):
                text = f"<{name}>{text}</{name.split()[0]}>"
            parts.append(text)
    return "".join(parts)


def write_document(job: ReportJob, message: str, root: str, lines: Iterable[str]) -> None:
    """Write a message, which the schemas allow only with at least one record."""
    namespace = f"urn:iso:std:iso:20022:tech:xsd:{message}"
    start = ['<?xml version="1.0" encoding="UTF-8"?>', f'<Document xmlns="{namespace}"><{root}>']
    job.out.writelines(
        f"{line}\n".encode() for line in chain(start, lines, [f"</{root}></Document>"])
    )
    if not job.records:
        job.problems.add("there is nothing to report; widen the period or the filters")


def lei(job: ReportJob, member_id: int) -> str:
    member = job.directory.member(member_id)
    if member and not member.lei:
        job.problems.add(f"member {member.name} has no LEI")
    return member.lei if member else ""


def isin(job: ReportJob, instrument: Instrument) -> str:
    if not instrument.isin:
        job.problems.add(f"instrument {instrument.symbol} has no ISIN")
    return instrument.isin


def capacity(order: OrderState) -> str:
    """The code of an order's capacity; "" if it states none."""
    return next((code for flag, code in _CAPACITIES.items() if order.flags & flag.value), "")


def price(job: ReportJob, instrument: Instrument, units: int) -> Tree:
    """A price: in percent for a bond, otherwise in currency."""
    if units <= 0:
        return {}
    text = PriceScale.of(instrument).text(units)
    if instrument.bond.face_value:
        return {"Pctg": _fitted(job, instrument, text, 11, 10)}
    amount = _fitted(job, instrument, text.lstrip("-"), 18, 13)
    sign = False if text.startswith("-") else None
    return {"MntryVal": {f"Amt {_currency(job, instrument)}": amount, "Sgn": sign}}


def quantity(job: ReportJob, instrument: Instrument, units: int) -> Tree:
    """A quantity: the nominal value of a bond, otherwise units."""
    face = instrument.bond.face_value
    text = decimal_text(units * (face or 1), instrument.qty_decimals)
    name = f"NmnlVal {_currency(job, instrument)}" if face else "Unit"
    return {name: _fitted(job, instrument, text, 18, 5 if face else 17)} if units >= 0 else {}


def _currency(job: ReportJob, instrument: Instrument) -> str:
    if not re.fullmatch(r"[A-Z]{3}", code := instrument.currency):
        job.problems.add(f"{instrument.symbol} is quoted in {code}, not a three-letter currency")
    return f'Ccy="{code}"'


def _fitted(job: ReportJob, instrument: Instrument, text: str, digits: int, decimals: int) -> str:
    whole, _, fraction = text.lstrip("-0").partition(".")
    if len(whole + fraction) > digits or len(fraction) > decimals:
        job.problems.add(
            f"a value of {instrument.symbol} exceeds {digits} digits or {decimals} decimals"
        )
        return ""
    return text
