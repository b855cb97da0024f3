"""Business days. Dates are ISO strings, which sort in time order."""

from __future__ import annotations

import logging
from calendar import SATURDAY
from datetime import UTC, date, datetime, timedelta
from functools import cache
from zoneinfo import ZoneInfo

from exchange.model.instrument import Instrument
from exchange.model.units import NS_PER_S
from exchange.schedule.faults import ScheduleFault
from exchange.schedule.sessions import read_sessions
from exchange.services.clearing.rules import Rules

WEEKDAYS = "weekdays"
_LOCAL_MIC = "XLOC"  # the default of new venues; not worth loading the calendar library for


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
    if calendar in {WEEKDAYS, _LOCAL_MIC}:
        return None
    try:
        found = read_sessions(calendar, date(year, 1, 1), date(year, 12, 31))
    except ScheduleFault as error:
        logging.getLogger("lockstep.clearing").warning("using weekdays in %d: %s", year, error)
        return None
    return frozenset(session.day for session in found.sessions)


def is_business_day(rules: Rules, instrument: Instrument, day: str) -> bool:
    """Whether the instrument settles on that day."""
    when = date.fromisoformat(day)
    known = sessions(rules.of(instrument).calendar or rules.calendar or instrument.mic, when.year)
    return when not in rules.holidays and (when in known if known else when.weekday() < SATURDAY)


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
