"""Parse and format dates, and times and durations as nanoseconds.

Text and integers; no clock is read here, `now_ns` is given. A moment is one of

    now                                  +90s   +1h30m        from now
    2026-03-09T09:30:00-04:00            2026-03-09 13:30Z    with its UTC offset
    2026-03-09 09:30 America/New_York    with the name of its zone
    2026-03-09 09:30                     only where a default zone is known
    1773063000000000000                  nanoseconds since the Unix epoch

and a length of time `1h30m`, `5m`, `90s`, `250ms`, `10ns`, or `0s`. A local time that a clock
change skips, or shows twice, is refused by name: the UTC offset says which one is meant.
"""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from fractions import Fraction
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

from exchange.errors import invalid
from exchange.model.market.trading_rules import MINUTE_NS
from exchange.model.units import NS_PER_S, TIMESTAMP_MAX_NS
from exchange.schedule.dates import ORDERS, readings, split_time
from exchange.schedule.dates import parse_date as parse_date  # noqa: PLC0414 - released
from exchange.schedule.faults import TimeFault

HOUR_NS = 60 * MINUTE_NS

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_UNITS_NS = {
    "d": 24 * HOUR_NS,
    "h": HOUR_NS,
    "m": MINUTE_NS,
    "s": NS_PER_S,
    "ms": 1_000_000,
    "us": 1_000,
    "ns": 1,
}
_UNIT_WORDS = {
    "day": "d",
    "hour": "h",
    "hr": "h",
    "minute": "m",
    "min": "m",
    "second": "s",
    "sec": "s",
}
_PART = re.compile(r"(\d{1,20}(?:\.\d{1,9})?) ?([a-z]+) ?", re.ASCII)
_LOCAL = re.compile(
    r"(\d{4}-\d\d-\d\d)[T ] *(\d\d?:\d\d(?::\d\d)?)(?:[.,](\d{1,9}))?"
    r"\s*(Z\b|[+-]\d\d(?::?\d\d)?)?",
    re.ASCII | re.IGNORECASE,
)
_REGIONS = {
    **dict.fromkeys(("ET", "EST", "EDT"), "America/New_York"),
    **dict.fromkeys(("CT", "CST", "CDT"), "America/Chicago"),
    **dict.fromkeys(("MT", "MST", "MDT"), "America/Denver"),
    **dict.fromkeys(("PT", "PST", "PDT"), "America/Los_Angeles"),
    "BST": "Europe/London",
    "CEST": "Europe/Berlin",
}
_DATE_CHARS_MAX = 40
_RAW_DIGITS = 16  # fewer would be a time in the first four months of 1970, or a slip


def zone_of(name: str) -> ZoneInfo:
    """A time zone by its name in the IANA database. Raises TimeFault."""
    try:
        return ZoneInfo(name)
    except (ZoneInfoNotFoundError, ValueError, OSError) as error:
        for known in available_timezones():
            if known.lower() == name.lower().replace(" ", "_"):
                return ZoneInfo(known)
        like = _REGIONS.get(name.upper(), "Europe/Berlin or UTC")
        raise TimeFault(f"{name!r} is not a known time zone; write one like {like}") from error


def parse_moment(text: str, *, now_ns: int, zone: tzinfo | None = None, order: str = "") -> int:
    """Nanoseconds since the Unix epoch.

    Args:
        text: in one of the forms of the module docstring.
        now_ns: what `now` and `+...` count from.
        zone: of a local time that names none; None = then it is refused.
        order: of day and month, for the other forms of a date in `dates.py`.

    Raises:
        TimeFault: it is no moment, has no zone, or is skipped or shown twice by a clock change.
    """
    text = text.strip()
    if text.lower() == "now":
        return now_ns
    if text.startswith("+"):
        return _in_range(now_ns + parse_length(text[1:]), text)
    if text.isascii() and text.isdecimal() and len(text) >= _RAW_DIGITS:
        return _in_range(int(text), text)
    day, rest = split_time(text)
    if rest and not _LOCAL.match(text) and is_date(day):
        text = f"{parse_date(day, order)} {rest}"
    found = _LOCAL.match(text)
    if found is None:
        raise TimeFault(
            f"{text!r} is not a time; write 2026-03-09T09:30:00-04:00, "
            "'2026-03-09 09:30 America/New_York', +10m, now, or nanoseconds"
        )
    day, clock, fraction, offset = found.groups()
    clock = f"0{clock}" if clock[1] == ":" else clock
    name = text[found.end() :].strip()
    if offset and name:
        raise TimeFault(f"{text!r} has an offset and a zone; write one of them")
    try:
        local = datetime.fromisoformat(f"{day}T{clock}")
        if offset:
            local = datetime.fromisoformat(f"{day}T{clock}{offset.upper().replace('Z', '+00:00')}")
    except ValueError as error:
        raise TimeFault(f"{text!r} is not a time: {error}") from error
    if not offset:
        local = _in_zone(local, zone_of(name) if name else zone, text)
    return _in_range(to_ns(local) + int((fraction or "").ljust(9, "0")), text)


def field_date(text: str, field: str, order: str = "") -> date:
    """The date in a request field. Raises ClientFault."""
    try:
        return parse_date(text, order)
    except TimeFault as fault:
        raise invalid(field, str(fault)) from None


def parse_bound(text: str, *, now_ns: int, is_end: bool = False, order: str = "") -> int:
    """A moment, or the first or last nanosecond of a UTC date. Raises TimeFault."""
    if is_date(text):
        text = f"{parse_date(text, order)}T{'23:59:59.999999999' if is_end else '00:00'}Z"
    return parse_moment(text, now_ns=now_ns, order=order)


def is_date(text: str) -> bool:
    """Whether it is a date without a time of day, in any order."""
    return any(readings(text.strip()[:_DATE_CHARS_MAX], order) for order in ORDERS)


def expiry_on(day: date, *, is_bond: bool) -> str:
    """The moment that a date means as an expiry: a bond matures at its start, in UTC."""
    return f"{day}T{'00:00:00' if is_bond else '23:59:59'}Z"


def parse_length(text: str) -> int:
    """Nanoseconds of a length of time. Raises TimeFault."""
    words = text.strip().lower()
    parts = [
        (Fraction(number), _UNIT_WORDS.get(unit.removesuffix("s"), unit))
        for number, unit in _PART.findall(words)
    ]
    if parts and not _PART.sub("", words) and all(unit in _UNITS_NS for _, unit in parts):
        total = sum(number * _UNITS_NS[unit] for number, unit in parts)
        if total == int(total):
            return int(total)
    raise TimeFault(f"{text!r} is not a duration; write one like 5m, 90s or 1h30m")


def show_moment(ns: int, zone: tzinfo = UTC) -> str:
    """ISO 8601 with the UTC offset of the zone; a fraction only where there is one.

    `parse_moment` gives back the same number. `ns` is 0 .. year 9999.
    """
    seconds, fraction = divmod(ns, NS_PER_S)
    text = (_EPOCH + timedelta(seconds=seconds)).astimezone(zone).isoformat()
    if not fraction:
        return text
    head, tail = text[:19], text[19:]
    return f"{head}.{str(fraction).zfill(9).rstrip('0')}{tail}"


def show_length(ns: int) -> str:
    """A length of time as `parse_length` reads it, its largest units first."""
    if not ns:
        return "0s"
    text = ""
    for unit, unit_ns in _UNITS_NS.items():
        count, ns = divmod(ns, unit_ns)
        text += f"{count}{unit}" if count else ""
    return text


def local_moment(day: date, clock: time, zone: tzinfo) -> int:
    """Nanoseconds of a wall-clock time of a day. Raises TimeFault as `parse_moment`."""
    local = datetime.combine(day, clock)
    return to_ns(_in_zone(local, zone, f"{local:%Y-%m-%d %H:%M} {zone}"))


def to_ns(moment: datetime) -> int:
    """Nanoseconds of an aware datetime, exactly."""
    return (moment - _EPOCH) // timedelta(microseconds=1) * 1000


def _in_zone(local: datetime, zone: tzinfo | None, text: str) -> datetime:
    if zone is None:
        raise TimeFault(f"{text!r} names no time zone; add one like America/New_York, or Z")
    first, second = local.replace(tzinfo=zone, fold=0), local.replace(tzinfo=zone, fold=1)
    region = _REGIONS.get(str(zone))
    if region and local.replace(tzinfo=ZoneInfo(region), fold=1).dst():
        raise TimeFault(
            f"{text!r}: {zone} ignores daylight saving time, which applies on that day; "
            f"write {region}, or the offset {first:%z}"
        )
    if first.utcoffset() == second.utcoffset():
        return first
    offsets = f"{first:%z} or {second:%z}"
    if first.astimezone(UTC).astimezone(zone).replace(tzinfo=None) != local:
        raise TimeFault(f"{text!r} does not exist: the clocks skip it ({offsets})")
    raise TimeFault(f"{text!r} comes twice that night; say which by its offset, {offsets}")


def _in_range(ns: int, text: str) -> int:
    if not 0 <= ns <= TIMESTAMP_MAX_NS:
        raise TimeFault(f"{text!r} is out of range: 1970 to 2262")
    return ns
