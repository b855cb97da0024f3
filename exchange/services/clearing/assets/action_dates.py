"""The ex, record and pay dates of a corporate action: their defaults and their order."""

from __future__ import annotations

from datetime import date
from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.market.instrument import Instrument
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.assets import distributions
from exchange.services.clearing.assets.options import displayed
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import CorporateActionRecord
from exchange.services.clearing.calendars import (
    add_days,
    following,
    is_business_day,
    is_trading_day,
    sessions,
    settlement_date,
    trading_calendar,
)

_LARGE = Fraction(1, 4)
"""From this share of the price on, trades carry due bills until the pay date (FINRA Rule 11140)."""
_COMMON_HOLIDAYS = ("-01-01", "-12-25")
_CYCLE_DAYS_MAX = 14


def set_dates(
    books: ClearingBooks, action: CorporateActionRecord, terms: pb.CorporateAction
) -> None:
    """Read the stated dates and derive the others. Raises ClientFault."""
    today, share = books.head.date, books.market.instruments[action.instrument]
    ex, record, pay = (
        fields.day(getattr(terms, name), name, today)
        for name in ("ex_date", "record_date", "pay_date")
    )
    ex = ex or _usual_ex_date(books, action, record, pay)
    if ex < today:
        raise invalid("ex_date", f"{ex!r} must be {today} or later")
    usual = max(settlement_date(books.rules, share, add_days(ex, -1)), ex)
    has_due_bills = bool(record) and record <= (pay or ex) <= ex
    record = record or min(usual, pay or usual)
    pay = pay or max(record, ex)
    if not (ex <= record <= pay or has_due_bills):
        raise invalid(
            "action",
            f"ex {ex}, record {record} and pay {pay} must be in order, "
            "or with due bills in the order record, pay, ex",
        )
    action.ex_date, action.record_date, action.pay_date = ex, record, pay


def warnings(books: ClearingBooks, action: CorporateActionRecord) -> list[str]:
    """Dates on which the market or the banks are closed. They are kept as stated."""
    rules, share = books.rules, books.market.instruments[action.instrument]
    if rules.cycle(share) is None:
        return []
    found = []
    for name, day, is_open, what in (
        ("ex-date", action.ex_date, is_trading_day, "trading"),
        ("pay date", action.pay_date, is_business_day, "business"),
    ):
        when = date.fromisoformat(day)
        if not is_open(rules, share, day):
            found.append(f"the {name}, {when:%A} {day}, is not a {what} day")
        elif day.endswith(_COMMON_HOLIDAYS) and not sessions(
            trading_calendar(rules, share), when.year
        ):
            found.append(f"the {name}, {day}, is a holiday in most markets")
    return found


def _usual_ex_date(
    books: ClearingBooks, action: CorporateActionRecord, record: str, pay: str
) -> str:
    rules, share = books.rules, books.market.instruments[action.instrument]
    size = _size(books, share, action)
    if size is None or not record:
        raise invalid("ex_date", "is required" + ("" if size is None else ", or the record date"))
    if size >= _LARGE:
        if not pay:
            raise invalid(
                "pay_date", "or the ex-date is required for a distribution of 25 % or more"
            )
        return following(rules, share, add_days(pay, 1))
    days = (add_days(record, n) for n in range(-_CYCLE_DAYS_MAX, _CYCLE_DAYS_MAX))
    late = (day for day in days if settlement_date(rules, share, day) > record)
    return next((day for day in late if is_trading_day(rules, share, day)), record)


def _size(
    books: ClearingBooks, share: Instrument, action: CorporateActionRecord
) -> Fraction | None:
    """What is distributed, as a share of the holding; None if it is not a distribution."""
    ratio, price = Fraction(*action.ratio), displayed(share, books.market.mark(share))
    if action.kind == "stock_dividend":
        return ratio
    if action.kind == "split":
        return ratio - 1 if ratio > 1 else None
    if action.kind == "spin_off" and price:
        return distributions.value(books, action) / price
    is_dividend = action.kind in {"cash_dividend", "special_dividend"}
    return Fraction(action.amount, ONE) / price if is_dividend and price else None
