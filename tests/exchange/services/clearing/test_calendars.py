"""Business days, and the parsing of numbers and rules in requests."""

from __future__ import annotations

from datetime import date, timedelta
from fractions import Fraction

import pytest

from exchange.model.units import PRICE_MAX
from exchange.services.clearing import calendars, fields
from exchange.services.clearing.rules import InstrumentRules, Rules, patched
from tests.exchange.services.clearing.plain_books import PlainBooks, refused
from tests.exchange.services.clearing.service_fakes import ABC


@pytest.fixture
def share():
    return PlainBooks().market.instruments[ABC]


@pytest.mark.parametrize(
    ("year", "holidays"),
    [
        (2020, "01-01 01-20 02-17 05-25 09-07 10-12 11-11 11-26 12-25"),
        (2021, "01-01 01-18 02-15 05-31 07-05 09-06 10-11 11-11 11-25"),
        (2022, "01-17 02-21 05-30 06-20 07-04 09-05 10-10 11-11 11-24 12-26"),
        (2018, "01-01 01-15 02-19 05-28 07-04 09-03 10-08 11-12 11-22 12-25"),
        (2024, "01-01 01-15 02-19 05-27 06-19 07-04 09-02 10-14 11-11 11-28 12-25"),
        (2025, "01-01 01-20 02-17 05-26 06-19 07-04 09-01 10-13 11-11 11-27 12-25"),
    ],
)
def test_the_weekdays_on_which_the_federal_reserve_is_closed(share, year, holidays):
    rules = Rules(bank_calendar="fed")
    days = (date(year, 1, 1) + timedelta(count) for count in range(365))
    weekdays = (day.isoformat() for day in days if day.isoweekday() < 6)
    closed = [day[5:] for day in weekdays if not calendars.is_business_day(rules, share, day)]
    assert closed == holidays.split()


@pytest.mark.parametrize("calendar", ["FED", "weekdays"])
def test_a_market_is_closed_on_weekends(share, calendar):
    days = (f"2040-01-{day:02}" for day in (6, 7, 8, 9))
    found = [calendars.is_trading_day(Rules(calendar=calendar), share, day) for day in days]
    assert found == [True, False, False, True]


@pytest.mark.parametrize(
    ("cycle", "traded", "due"),
    [
        ("immediate", 14, 14),
        ("T+0", 13, 13),
        ("T+0", 14, 17),
        ("T+1", 13, 17),
        ("T+2", 12, 17),
        ("T+2", 13, 19),
        ("T+2", 16, 19),
    ],
)
def test_settlement_skips_weekends_bank_holidays_and_the_venues_own(share, cycle, traded, due):
    own = InstrumentRules(cycle=cycle, bank_calendar="FED")
    rules = Rules(holidays=(date(2040, 1, 18),), instruments={"ABC": own})
    assert calendars.settlement_date(rules, share, f"2040-01-{traded}") == f"2040-01-{due}"


def test_a_price_is_within_the_engines_range(share):
    highest = f"{PRICE_MAX // 10**9}.{PRICE_MAX % 10**9:09}"
    assert [fields.price(text, share) for text in ("0.000000001", highest)] == [1, PRICE_MAX]
    for text in ("0", "-1", "many"):
        with refused(text, "price"):
            fields.price(text, share)


def test_a_percentage_is_from_0_to_100():
    found = [fields.percent(text, "tax") for text in ("0", " 12.5 % ", "100", "0.000000001")]
    assert found == [0, Fraction(1, 8), 1, Fraction(1, 10**11)]
    for text in ("-0.000000001", "100.000000001"):
        with refused("must be a percentage from 0 to 100", "tax"):
            fields.percent(text, "tax")


@pytest.mark.parametrize(
    ("text", "ratio"),
    [("3:2", "3/2"), ("3-FOR-2", "3/2"), (".5", "1/2"), ("0.000000001", "1/1000000000")],
)
def test_a_ratio_is_exact(text, ratio):
    assert fields.ratio(text) == Fraction(ratio)


def test_a_ratio_has_limits():
    assert fields.ratio(str(fields.RATIO_MAX)) == fields.RATIO_MAX
    for text in ("0", "1:0", "half", f"{fields.RATIO_MAX}.5", "0.000000001:999999999"):
        with refused("must be NEW:OLD", "ratio"):
            fields.ratio(text)


def test_a_date_is_today_only_where_that_is_known_and_within_the_supported_years():
    assert fields.day(" Today ", "day", "2040-01-09") == "2040-01-09"
    for text in ("1970-01-01", "2199-12-31", ""):
        assert fields.day(text, "day", "2040-01-09") == text
    for text in ("1969-12-31", "2200-01-01", "today"):
        with refused(text, "day"):
            fields.day(text, "day")


@pytest.mark.parametrize(
    ("patch", "problem"),
    [
        ('{"zome": "UTC"}', "did you mean"),
        ('{"buy_in_days": -1}', "Expected `int` >= 0"),
        ('{"zone": "Mars/Olympus"}', "'Mars/Olympus' is not a zone"),
        ('{"tier_currency": "u s"}', "'u s' is not a currency code"),
        ('{"interest": {"u s": {}}}', "'u s' is not a currency code"),
        ('{"decimals": {"u s": 2}}', "'u s' is not a currency code"),
        ('{"penalty_bp": -0.5}', "-0.5 must not be negative"),
        ('{"withholding": {"bob": 101}}', "withholding.bob: 101 must be a percentage"),
    ],
)
def test_rules_that_are_refused(patch, problem):
    with refused(problem):
        patched(Rules(), patch)
