"""Accrued interest, coupon and maturity of the schedules' bond: 6 % in two coupons, on 30/360."""

from __future__ import annotations

from calendar import monthrange
from collections import Counter
from datetime import date
from fractions import Fraction

from chaos.outages.wealth.ledger import Ledger, to_cents

FACE_VALUE = 1000
YEARLY_INTEREST = Fraction(6, 100) * FACE_VALUE
MONTH_DAYS = 30


class Bond:
    """A bond with a coupon date in the week, which may be its maturity."""

    def __init__(self, symbol: str, coupon_day: date, *, matures: bool) -> None:
        self._symbol = symbol
        self._coupon_day = coupon_day
        self._matures = matures
        self._ex_coupon = Counter[str]()

    def buy(self, account: str, qty: int, settlement_day: date) -> Fraction:
        """Note a purchase, or with a negative quantity a sale. Returns its accrued interest."""
        start = _half_a_year_before(self._coupon_day)
        if settlement_day >= self._coupon_day:
            self._ex_coupon[account] += qty
            start = settlement_day if self._matures else self._coupon_day
        return to_cents(qty * YEARLY_INTEREST * _days_30_360(start, settlement_day) / 360)

    def begin_day(self, ledger: Ledger) -> None:
        """The coupon goes to those who hold the bond by trades that were due before its date."""
        if ledger.today != self._coupon_day:
            return
        for account, held in ledger.holdings.items():
            entitled = held[self._symbol] - self._ex_coupon[account]
            ledger.book(account, self._symbol, 0, entitled * YEARLY_INTEREST / 2)
        if self._matures:
            for account, qty in ledger.holders(self._symbol).items():
                ledger.book(account, self._symbol, -qty, Fraction(qty * FACE_VALUE))
            ledger.unsettled = [one for one in ledger.unsettled if one.symbol != self._symbol]


def _half_a_year_before(day: date) -> date:
    """Coupon dates keep to the ends of months."""
    year, month = divmod(day.year * 12 + day.month - 7, 12)
    last = monthrange(year, month + 1)[1]
    is_month_end = day.day == monthrange(day.year, day.month)[1]
    return date(year, month + 1, last if is_month_end else min(day.day, last))


def _days_30_360(start: date, end: date) -> int:
    first = min(start.day, MONTH_DAYS)
    last = min(end.day, MONTH_DAYS) if first == MONTH_DAYS else end.day
    return (12 * (end.year - start.year) + end.month - start.month) * MONTH_DAYS + last - first
