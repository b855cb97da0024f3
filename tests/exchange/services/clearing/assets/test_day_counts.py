"""Accrued interest by day count, and the rounding of an adjusted strike."""

from __future__ import annotations

from datetime import UTC, datetime
from fractions import Fraction

import pytest

from exchange.model.enums import DayCount
from exchange.model.market.instrument import BondTerms
from exchange.model.units import NS_PER_S
from exchange.services.clearing.assets import bonds, option_adjustments
from tests.exchange.services.clearing.plain_books import PlainBooks, cash
from tests.exchange.services.clearing.service_fakes import PX


def ns(day):
    return int(datetime.fromisoformat(day).replace(tzinfo=UTC).timestamp()) * NS_PER_S


@pytest.mark.parametrize(
    ("count", "maturity", "day", "years"),
    [
        (DayCount.ACT_ACT, "2045-07-15", "2040-03-31", Fraction(76, 2 * 182)),
        (DayCount.ACT_365, "2045-07-15", "2040-03-31", Fraction(76, 365)),
        (DayCount.ACT_360, "2045-07-15", "2040-03-31", Fraction(76, 360)),
        (DayCount.THIRTY_360, "2045-07-15", "2040-03-31", Fraction(76, 360)),
        (DayCount.THIRTY_E_360, "2045-07-15", "2040-03-31", Fraction(75, 360)),
        (DayCount.THIRTY_360, "2045-07-31", "2040-03-31", Fraction(60, 360)),
        (DayCount.THIRTY_360, "2045-07-15", "2040-01-14", Fraction(179, 360)),
        (DayCount.ACT_360, "2045-07-15", "2040-01-15", 0),
        (DayCount.ACT_360, "2045-06-30", "2040-01-01", Fraction(1, 360)),
        (DayCount.ACT_360, "2045-08-30", "2040-03-01", Fraction(1, 360)),
        (DayCount.ACT_360, "2045-07-15", "2039-03-11", Fraction(10, 360)),
        (DayCount.ACT_360, "2045-07-15", "2039-02-28", 0),
        (DayCount.ACT_360, "2045-07-15", "2045-07-15", 0),
    ],
)
def test_interest_since_the_last_coupon_or_the_issue(count, maturity, day, years):
    venue = PlainBooks()
    key, terms = venue.add_bond("BND"), BondTerms(1000, 60_000, 2, count, ns("2039-03-01"))
    venue.change(key, bond=terms, expiry_ts_ns=ns(maturity))
    assert bonds.accrued_amount(venue.market.instruments[key], 2, day) == cash(120) * years


@pytest.mark.parametrize(
    ("strike", "rounded"),
    [
        ("100/3", "33.33"),
        ("200/3", "66.67"),
        ("1/300", "0.003333333"),
        ("1e-12", "1e-9"),
        ("0", "0.01"),
    ],
)
def test_a_strike_is_rounded_to_cents_unless_that_changes_it_much(strike, rounded):
    venue = PlainBooks()
    option = venue.market.instruments[venue.add_call("C", 90)]
    found = option_adjustments.rounded_strike(venue.books, option, Fraction(strike), 100)
    assert found == Fraction(rounded) * PX
