"""Business days. Dates are ISO strings, which sort in time order."""

from __future__ import annotations

import logging
from calendar import MONDAY, SATURDAY, SUNDAY, THURSDAY
from datetime import UTC, date, datetime, timedelta
from functools import cache
from zoneinfo import ZoneInfo

from exchange.model.market.instrument import Instrument
from exchange.model.units import NS_PER_S
from exchange.schedule.faults import ScheduleFault
from exchange.schedule.sessions import read_sessions
from exchange.services.clearing.rules import Rules

WEEKDAYS = "weekdays"
FED = "FED"
_JUNETEENTH_FROM = 2022
_NO_MARKET = ("XLOC", "XXXX")  # the defaults; not worth loading the calendar library for


def date_at(ts_ns: int, zone: str = "UTC") -> str:
    """The local date of a moment."""
    return datetime.fromtimestamp(ts_ns // NS_PER_S, ZoneInfo(zone)).date().isoformat()


def time_text(ts_ns: int) -> str:
    """RFC 3339, to the second."""
    return f"{datetime.fromtimestamp(ts_ns // NS_PER_S, UTC):%Y-%m-%dT%H:%M:%SZ}"


def add_days(day: str, count: int) -> str:
    """Add calendar days."""
    return (date.fromisoformat(day) + timedelta(count)).isoformat()


@cache
def end_ns(day: str, zone: str) -> int:
    """The midnight that ends a day."""
    midnight = datetime.fromisoformat(add_days(day, 1)).replace(tzinfo=ZoneInfo(zone))
    return int(midnight.timestamp()) * NS_PER_S


@cache
def sessions(calendar: str, year: int) -> frozenset[date] | None:
    """The trading days of a year; None if the calendar does not cover it."""
    if calendar in {WEEKDAYS, *_NO_MARKET}:
        return None
    try:
        found = read_sessions(calendar, date(year, 1, 1), date(year, 12, 31))
    except ScheduleFault as error:
        logging.getLogger("lockstep.clearing").warning("using weekdays in %d: %s", year, error)
        return None
    return frozenset(session.day for session in found.sessions)


@cache
def _federal_reserve_holidays(year: int) -> frozenset[date]:
    """One on a Sunday is kept on Monday. For one on a Saturday the banks stay open."""

    def first(weekday: int, month: int, start: int) -> date:
        return date(year, month, start + (weekday - date(year, month, start).weekday()) % 7)

    days = [(1, 1), (7, 4), (11, 11), (12, 25), *([(6, 19)] if year >= _JUNETEENTH_FROM else [])]
    fixed = (date(year, *day) for day in days)
    mondays = (first(MONDAY, *start) for start in ((1, 15), (2, 15), (5, 25), (9, 1), (10, 8)))
    observed = (day + timedelta(day.weekday() == SUNDAY) for day in fixed)
    return frozenset({*observed, *mondays, first(THURSDAY, 11, 22)})


def _is_open(calendar: str, when: date) -> bool:
    if calendar.upper() == FED:
        return when.weekday() < SATURDAY and when not in _federal_reserve_holidays(when.year)
    known = sessions(calendar, when.year)
    return when in known if known else when.weekday() < SATURDAY


def trading_calendar(rules: Rules, instrument: Instrument) -> str:
    """The name of the calendar by which the instrument trades."""
    return rules.of(instrument).calendar or rules.calendar or instrument.mic


def is_trading_day(rules: Rules, instrument: Instrument, day: str) -> bool:
    """Whether the instrument trades on that day, which may be a bank holiday."""
    return _is_open(trading_calendar(rules, instrument), date.fromisoformat(day))


def is_business_day(rules: Rules, instrument: Instrument, day: str) -> bool:
    """Whether the instrument settles on that day: its market and the banks are open."""
    when, banks = date.fromisoformat(day), rules.of(instrument).bank_calendar or rules.bank_calendar
    if when in rules.holidays or (banks and not _is_open(banks, when)):
        return False
    return is_trading_day(rules, instrument, day)


def following(rules: Rules, instrument: Instrument, day: str) -> str:
    """The first business day from `day` on."""
    while not is_business_day(rules, instrument, day):
        day = add_days(day, 1)
    return day


def settlement_date(rules: Rules, instrument: Instrument, day: str) -> str:
    """When a trade made on `day` settles."""
    cycle = rules.cycle(instrument)
    if cycle is None:
        return day
    left = cycle or int(not is_business_day(rules, instrument, day))
    while left:
        day = add_days(day, 1)
        left -= is_business_day(rules, instrument, day)
    return day
