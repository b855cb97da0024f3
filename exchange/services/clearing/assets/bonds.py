"""Coupon schedules, day counts, accrued interest and coupon payments."""

from __future__ import annotations

from bisect import bisect_right
from calendar import monthrange
from collections import Counter
from collections.abc import Iterator
from datetime import date
from fractions import Fraction
from functools import lru_cache, partial

from exchange.model.enums import DayCount
from exchange.model.market.instrument import BondTerms, Instrument
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.assets import amounts_owed
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.calendars import add_days, date_at, following, settlement_date
from exchange.services.clearing.settlement.netting import open_in

_MONTH_DAYS = 30
_ACTUAL_DAYS = frozenset({DayCount.ACT_360, DayCount.ACT_365})
"""Their coupons vary with the length of the period."""


def face_amount(bond: Instrument, qty: int) -> Fraction:
    """The principal of a quantity, in cash units."""
    return Fraction(qty * bond.bond.face_value * ONE, 10**bond.qty_decimals)


def accrued_amount(bond: Instrument, qty: int, day: str) -> Fraction:
    """Interest from the last coupon to a settlement date, unrounded."""
    if not bond.bond.coupon_ppm:
        return Fraction(0)
    dates, when = _schedule(bond.bond, bond.expiry_ts_ns), date.fromisoformat(day)
    index = bisect_right(dates, when)
    if not 0 < index < len(dates):
        return Fraction(0)
    return face_amount(bond, qty) * _interest(bond.bond, dates[index - 1], dates[index], when)


def pay_coupon(books: ClearingBooks, bond: Instrument, *, final: bool = False) -> None:
    """Pay a coupon that is due today, or the one at maturity.

    It goes to the holders by contract: a trade that settles on or after its date does not count.
    """
    if not bond.bond.coupon_ppm:
        return
    key, today, label = bond.instrument_id, books.head.date, ("coupon", bond.symbol)
    shard = books.shard_of(key)
    if (due := books.coupons_due.get(key)) and (final or due[0] <= today):
        books.coupons_due.drop(key)
        amounts = {account: Fraction(*amount) for account, amount in due[1].items()}
        amounts_owed.pay(books, coupon_name(bond), label, bond.currency, amounts, shard=shard)
    dates = _schedule(bond.bond, bond.expiry_ts_ns)
    when = dates[-1] if final else date.fromisoformat(today)
    if when not in (dates[1:] if final else dates[1:-1]):
        return
    amounts = _coupon(books, bond, when)
    if not final and (day := pay_day(books, bond, today)) > today:
        amounts_owed.declare(books, coupon_name(bond), bond, amounts)
        books.coupons_due.put(key, (day, {a: n.as_integer_ratio() for a, n in amounts.items()}))
    else:
        amounts_owed.pay(books, coupon_name(bond), label, bond.currency, amounts, shard=shard)


def pay_day(books: ClearingBooks, bond: Instrument, due: str) -> str:
    """When a coupon or the principal is paid. The delay earns no interest."""
    return following(books.rules, bond, due) if books.has_risk_model(bond) else due


def unpaid_coupons(books: ClearingBooks) -> Iterator[tuple[int, str, Fraction]]:
    """Account, currency and amount of the coupons that no longer accrue and are not paid yet."""
    for key in books.expiries:
        bond = books.market.instruments[key]
        for account, amount in books.coupons_due.get(key, ("", {}))[1].items():
            yield account, bond.currency, Fraction(*amount)
        if bond.bond.coupon_ppm and date_at(bond.expiry_ts_ns) <= books.head.date:
            maturity = _schedule(bond.bond, bond.expiry_ts_ns)[-1]
            for account, last in _coupon(books, bond, maturity).items():
                yield account, bond.currency, last


def declare_coupon(books: ClearingBooks, bond: Instrument) -> None:
    """The next coupon is owed from its ex-date: the first day whose trades settle too late."""
    if not bond.bond.coupon_ppm or bond.instrument_id not in books.expiries:
        return
    if bond.instrument_id in books.coupons_due:
        return
    dates, today = _schedule(bond.bond, bond.expiry_ts_ns), books.head.date
    when = dates[min(max(bisect_right(dates, date.fromisoformat(today)), 1), len(dates) - 1)]
    is_ex = settlement_date(books.rules, bond, today) >= when.isoformat()
    amounts_owed.declare(
        books, coupon_name(bond), bond, _coupon(books, bond, when) if is_ex else {}
    )


def next_ex_date(books: ClearingBooks, bond: Instrument) -> str:
    """The first ex-date of a coupon after today; "" if there is none."""
    if not bond.bond.coupon_ppm:
        return ""
    settles = partial(settlement_date, books.rules, bond)
    dates = _schedule(bond.bond, bond.expiry_ts_ns)
    index = max(bisect_right(dates, date.fromisoformat(settles(books.head.date))), 1)
    if index >= len(dates):
        return ""
    day = coupon_date = dates[index].isoformat()
    while settles(add_days(day, -1)) >= coupon_date:
        day = add_days(day, -1)
    return day


def coupon_name(bond: Instrument) -> str:
    """The name under which its coupon is owed."""
    return f"coupon {bond.instrument_id}"


def _coupon(books: ClearingBooks, bond: Instrument, when: date) -> dict[int, Fraction]:
    dates = _schedule(bond.bond, bond.expiry_ts_ns)
    terms, previous = bond.bond, dates[dates.index(when) - 1]
    rate = _interest(terms, previous, when, when)
    is_regular = previous.isoformat() >= date_at(terms.issue_ts_ns)
    if is_regular and terms.day_count not in _ACTUAL_DAYS and books.has_risk_model(bond):
        rate = Fraction(terms.coupon_ppm, terms.coupons_per_year * 1_000_000)
    entitled = Counter(books.holders(bond))
    for one in open_in(books, bond):
        if one.date >= when.isoformat():
            entitled.subtract({account: qty for account, (qty, _) in one.parts.items()})
    return {account: face_amount(bond, qty) * rate for account, qty in entitled.items()}


@lru_cache(4096)
def _schedule(terms: BondTerms, maturity_ns: int) -> list[date]:
    """Unadjusted coupon dates, back from maturity to the last one at or before the issue."""
    maturity = date.fromisoformat(date_at(maturity_ns))
    is_month_end = maturity.day == monthrange(maturity.year, maturity.month)[1]
    dates, months = [maturity], maturity.year * 12 + maturity.month - 1
    while dates[-1].isoformat() > date_at(terms.issue_ts_ns):
        months -= 12 // terms.coupons_per_year
        year, month = months // 12, months % 12 + 1
        last = monthrange(year, month)[1]
        dates.append(date(year, month, last if is_month_end else min(maturity.day, last)))
    return dates[::-1]


def _interest(terms: BondTerms, previous: date, next_date: date, end: date) -> Fraction:
    """Interest per unit of principal, from the start of a coupon period up to `end`."""
    start = max(previous, date.fromisoformat(date_at(terms.issue_ts_ns)))
    days, year = (end - start).days, 360
    if terms.day_count == DayCount.ACT_ACT:
        year = (next_date - previous).days * terms.coupons_per_year
    elif terms.day_count == DayCount.ACT_365:
        year = 365
    elif terms.day_count != DayCount.ACT_360:
        first = min(start.day, _MONTH_DAYS)
        is_capped = first == _MONTH_DAYS or terms.day_count == DayCount.THIRTY_E_360
        last = min(end.day, _MONTH_DAYS) if is_capped else end.day
        days = (12 * (end.year - start.year) + end.month - start.month) * _MONTH_DAYS + last - first
    return Fraction(max(days, 0) * terms.coupon_ppm, year * 1_000_000)
