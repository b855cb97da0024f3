"""Dates and times of day in the forms that sources of bars write."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import date
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from exchange.backtest.events.blocks import INT_MAX, Column
from exchange.backtest.readers.bars.numbers import matches
from exchange.backtest.readers.cells import TableChunk
from exchange.backtest.readers.conventions import BarFileOptions, option
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.schedule.moments import zone_of

NONE = -INT_MAX
"""Stands for a time that cannot be read, and for an offset that a time does not state."""
HOUR_NS = 3_600 * NS_PER_S
ISO = "ISO 8601"
_UNITS = {10**9: "seconds", 10**6: "milliseconds", 10**3: "microseconds", 1: "nanoseconds"}
_EARLIEST_S, _USUAL_FROM_S = 10**8, 6 * 10**8
_EPOCH_DAY, _EXCEL_EPOCH_DAY = date(1970, 1, 1).toordinal(), 25_569
_YEARS, _CENTURY_TURN = range(1700, 2200), 69
_QUARTER_DAYS, _MOST_OF_YEAR_DAYS = 93, 300
_ORDERS = {"dmy": "day/month/year", "mdy": "month/day/year", "ymd": "year/month/day"}
_MONTH_NAMES = (
    "jan ene gen|feb fev fév|mar mär mrz|apr abr avr|may mai mag|jun juin giu|jul juil lug|"
    "aug ago aoû|sep set|oct okt out ott|nov|dec dez dic déc"
)
_MONTHS = {x: n for n, names in enumerate(_MONTH_NAMES.split("|"), 1) for x in names.split()}
_WEEKDAY = re.compile(r"\b(mon|tue|wed|thu|fri|sat|sun)[a-z]*|(?<=\d)(st|nd|rd|th)\b|[年月日]")
_HOURS_AHEAD = {"z": 0, "utc": 0, "gmt": 0, "est": -5, "edt": -4, "cdt": -5, "mst": -7, "mdt": -6}
_HOURS_AHEAD |= {"pst": -8, "pdt": -7, "cet": 1, "cest": 2, "eet": 2, "eest": 3, "msk": 3}
_HOURS_AHEAD |= {"jst": 9, "kst": 9, "hkt": 8, "sgt": 8, "aest": 10, "aedt": 11}
_DIGITS = r"^((?:19|20)\d\d(?:0[1-9]|1[0-2])[0-3]\d)(?:[ T_-]*([0-2]\d)([0-5]\d)([0-5]\d)?)?"
_PARTS = (
    r"(?i)^(?P<day>.*?)(?:[\sT_,]+(?P<clock>\d{1,2}(?::\d|[- ]?[ap]m).*)|"
    r"\s*(?P<zone>Z|UTC|GMT|[-+]\d\d:\d\d))?$"
)
_CLOCK = re.compile(
    r"(\d{1,2})(?::(\d\d?)(?::(\d\d?)?(?:[.,:](\d{1,9}))?)?)?(?:[-\s]?([ap])\.?m\b\.?)?\s*(.*)",
    re.IGNORECASE,
)
_OFFSET = re.compile(r"(?:gmt|utc)?\s*([-+])(\d\d?):?(\d\d)?(?:\s*(?:\(.*\)|[a-z]{3,4}))?")
_NOON, _MINUTES = 12, 60


class TimeColumn(NamedTuple):
    """A parsed time column of a bar file: local times with their offsets from UTC.

    Attributes:
        offsets: how far that clock is ahead of UTC, or NONE.
        form: how they are written, in words.
        zone: a region that the cells name.
    """

    local: Column
    offsets: Column
    form: str
    has_clock: bool = True
    zone: str = ""

    def take(self, rows: Column) -> TimeColumn:
        """The times of the selected rows."""
        return self._replace(local=self.local[rows], offsets=self.offsets[rows])

    def in_utc(self, zone: str) -> Column:
        """`zone` is for those without an offset. An hour that comes twice goes by the order."""
        is_stated = self.offsets != NONE
        found: Column = self.local - np.where(is_stated, self.offsets, 0)
        if not zone or is_stated.all() or not len(found):
            return found
        way = -1 if self.local[0] > self.local[-1] else 1
        local = self.local[::way]
        first, second = (
            np.asarray(pc.assume_timezone(pa.array(local, pa.timestamp("ns")), zone, **how)).view(
                np.int64
            )
            for how in ({"ambiguous": x, "nonexistent": "latest"} for x in ("earliest", "latest"))
        )
        is_repeated = local <= np.maximum.accumulate(np.append(NONE, local[:-1]))
        return np.where(is_stated, found, np.where(is_repeated, second, first)[::way])


def read_times(cells: TableChunk, name: str, given: BarFileOptions) -> TimeColumn:
    """A column of times; "time" may be a time of day beside a column "date". Raises DataError."""
    column = cells.columns[name]
    unstated = np.full(len(column), NONE)
    if pa.types.is_timestamp(column.type):
        column = cells.cast(name, column, pa.timestamp("ns", column.type.tz), "a time")
        local = _integers(pc.local_timestamp(column))
        offsets = local - _integers(column) if column.type.tz else unstated
        return TimeColumn(local, offsets, "timestamps", bool((local[local != NONE] % DAY_NS).any()))
    text = cells.text(name)
    if name == "time" and "date" in cells.columns:
        text = _joined(cells.text("date"), text)
    with suppress(pa.ArrowInvalid):  # another form, or one with offsets
        local = _integers(text.cast(pa.timestamp("ns")))
        longest = pc.max(pc.binary_length(text)).as_py() or 0
        return TimeColumn(local, unstated, ISO, longest > len("2024-03-05"))
    is_count = matches(text, r"^-?\d+(\.\d*)?([eE]\+?\d+)?$")
    is_date = matches(text, rf"{_DIGITS}(\.0)?$|^\d{{6}}$")
    if is_count.sum() > 2 * is_date.sum() and 2 * is_count.sum() >= matches(text, r"\d").sum():
        return _counted(cells, name, pc.if_else(is_count, text, None))
    return _written(cells, name, text, given)


def _integers(column: pa.Array) -> Column:
    return np.asarray(column.cast(pa.int64()).fill_null(NONE))


def _joined(days: pa.Array, times: pa.Array) -> pa.Array:
    """The days with the times, if those are times of day: 9:30, 0930 or 93000."""
    if days.equals(times):
        return times
    is_digits, has_digit = matches(times, r"^\d{1,6}$"), matches(times, r"\d")
    if not has_digit.any():
        return days
    if 2 * is_digits.sum() > has_digit.sum():
        longest = pc.max(pc.utf8_length(times.filter(is_digits))).as_py()
        padded = pc.utf8_lpad(times, longest + longest % 2, "0")
        times = pc.utf8_rpad(padded, len("HHMMSS"), "0")
        times = pc.replace_substring_regex(times, r"^(\d\d)(\d\d)(\d\d)$", r"\1:\2:\3")
    elif not matches(times, r"^\d{1,2}:").any():
        return times
    days = pc.replace_substring_regex(days, r"[ T]00:00:00(\.0+)?$", "")
    return pc.binary_join_element_wise(days, times, " ")


def _counted(cells: TableChunk, name: str, text: pa.Array) -> TimeColumn:
    """Seconds to nanoseconds since 1970, also mixed, or a spreadsheet's days."""
    is_given = np.asarray(text.is_valid())
    sizes = np.asarray(text.cast(pa.float64()).fill_null(0))
    usual = float(np.median(np.abs(sizes[is_given])))
    if _EXCEL_EPOCH_DAY < usual < 3 * _EXCEL_EPOCH_DAY and sizes.max() < 3 * _EXCEL_EPOCH_DAY:
        is_given &= sizes > 0
        local = np.rint((sizes - _EXCEL_EPOCH_DAY) * 86_400).astype(np.int64) * NS_PER_S
        form, has_clock = "a spreadsheet's day numbers", bool((sizes % 1).any())
        return TimeColumn(
            np.where(is_given, local, NONE), np.full(len(text), NONE), form, has_clock
        )
    unit = next((one for one in _UNITS if usual * one <= INT_MAX), 1)
    units = np.full(len(text), unit)
    for one in _UNITS:
        units[(sizes * one >= _USUAL_FROM_S * NS_PER_S) & (sizes * one < INT_MAX)] = one
    is_wrong = (np.abs(sizes) * units >= INT_MAX) | (usual * unit < _EARLIEST_S * NS_PER_S)
    cells.refuse(is_wrong & is_given, name, f"is not in {_UNITS[unit]} since 1970")
    shortened = matches(text, r"^\d(\.\d{1,5})?E\+\d+$")
    cells.refuse(shortened, name, "was rounded by a spreadsheet; export the file again")
    exact = cells.cast(name, text, pa.decimal128(28, 9), "a time")
    whole = pc.floor(exact)
    rest = np.asarray(pc.subtract(exact, whole).cast(pa.float64()).fill_null(0))
    local = np.asarray(whole.cast(pa.int64()).fill_null(0)) * units
    local += np.rint(rest * units).astype(np.int64)
    form = f"{_UNITS[unit]} since 1970"
    return TimeColumn(np.where(is_given, local, NONE), np.zeros(len(text), np.int64), form)


def _written(cells: TableChunk, name: str, text: pa.Array, given: BarFileOptions) -> TimeColumn:
    """Each distinct date and each distinct time of day is parsed once."""
    text = pc.replace_substring_regex(text.fill_null(""), r"[\s\x{A0}\x{202F}]+", " ")
    text = pc.replace_substring_regex(text, r"^(\d{8,14})\.0$", r"\1")
    is_packed = matches(text, r"^\d{8}[ T_-]*\d{4}")
    text = pc.if_else(is_packed, pc.replace_substring_regex(text, _DIGITS, r"\1 \2:\3:\4"), text)
    parts = pc.extract_regex(text, _PARTS)
    days = parts.field("day").dictionary_encode()
    clocks = pc.binary_join_element_wise(parts.field("clock"), parts.field("zone"), "")
    clocks = clocks.dictionary_encode()
    day_codes, clock_codes = np.asarray(days.indices), np.asarray(clocks.indices)
    numbers, form = _days(cells, name, days.dictionary.to_pylist(), day_codes, given.date_order)
    read = [_clock(one) for one in clocks.dictionary.to_pylist()]
    zones = np.array([zone for *_, zone in read])
    regions = {zone: _region(zone) for zone in zones.tolist() if zone}
    if not given.zone and (len(regions) > 1 or not all(regions.values())):
        cause = f"has no clear time zone; state {option('zone', 'America/Chicago')}"
        cells.refuse((zones != "")[clock_codes] & (numbers != NONE)[day_codes], name, cause)
    times, offsets = np.array([one[:2] for one in read]).T[:, clock_codes]
    numbers = numbers[day_codes]
    local = np.where((numbers == NONE) | (times == NONE), NONE, numbers * DAY_NS + times)
    has_clock = bool(matches(parts.field("clock"), ".")[local != NONE].any())
    return TimeColumn(local, offsets, form, has_clock, next(iter(regions.values()), ""))


def _region(name: str) -> str:
    if name.upper() == "ET":
        return "America/New_York"
    try:
        return str(zone_of(name)) if "/" in name else ""
    except ValueError:
        return ""


def _clock(text: str) -> tuple[int, int, str]:
    """The time of day, the offset, and a zone's name that gives no offset."""
    found = _CLOCK.fullmatch(text if text[:1].isdigit() else f"0 {text}")
    if not found:
        return NONE, NONE, ""
    hour, minute, second = (int(one or 0) for one in found.groups()[:3])
    fraction, half, zone = found.groups("")[3:]
    if max(minute, second) >= _MINUTES or hour > (_NOON if half else 2 * _NOON):
        return NONE, NONE, ""
    if half:
        hour = hour % _NOON + _NOON * (half.lower() == "p")
    ns = hour * HOUR_NS + (minute * _MINUTES + second) * NS_PER_S + int(fraction.ljust(9, "0"))
    if offset := _OFFSET.fullmatch(zone.lower()):
        minutes = int(offset[2]) * _MINUTES + int(offset[3] or 0)
        return ns, int(f"{offset[1]}{minutes}") * _MINUTES * NS_PER_S, ""
    if zone.lower() in _HOURS_AHEAD:
        return ns, _HOURS_AHEAD[zone.lower()] * HOUR_NS, ""
    return (ns, NONE, zone) if re.fullmatch(r"[A-Za-z_/]*", zone) else (NONE, NONE, "")


def _days(
    cells: TableChunk, name: str, texts: list[str], codes: Column, order: str
) -> tuple[Column, str]:
    """The days since 1970 of the distinct dates, in their order of appearance, and their form."""
    fields = [_fields(text) for text in texts]
    is_open = np.array([bool(one) and not one[0] for one in fields])
    if not is_open.any():
        days = np.array([_day(one, "ymd") for one in fields])
        sample = texts[int((days != NONE).argmax())]
        is_iso = re.fullmatch(r"\d{4}-\d\d-\d\d", sample)
        names = any(map(str.isalpha, sample))
        return days, ISO if is_iso else "dates with month names" if names else _ORDERS["ymd"]
    readings = {
        x: np.array([_day(one, x) for one in fields]) for x in ([order] if order else _ORDERS)
    }
    misses = {key: int((days[is_open] == NONE).sum()) for key, days in readings.items()}
    fitting = {key: days for key, days in readings.items() if misses[key] == min(misses.values())}
    if len(fitting) > 1 and not min(misses.values()):
        has_dots = "." in texts[int(is_open.argmax())]
        fitting = _likeliest(fitting, has_dots=has_dots)
        (key, first), *others = fitting.items()
        for other, days in others:
            cause = f"may be {_ORDERS[key]} or {_ORDERS[other]}; state "
            shown = "date" if name == "time" and "date" in cells.columns else name
            cells.refuse((days != first)[codes], shown, cause + option("date_order", *fitting))
    key, days = next(iter(fitting.items()))
    cause = f"is not {_ORDERS[key]}; write all dates alike, or state "
    cells.refuse(((days == NONE) & is_open)[codes], name, cause + option("date_order", *_ORDERS))
    return days, _ORDERS[key]


def _likeliest(readings: dict[str, Column], *, has_dots: bool) -> dict[str, Column]:
    """Drop readings that put the rows out of order, or that alone leave most of a year empty."""
    steps = {key: np.diff(days[days != NONE]) for key, days in readings.items()}
    keys = [k for k, x in steps.items() if (x >= 0).all() or (x <= 0).all()] or list(steps)
    longest = {key: np.abs(steps[key]).max(initial=0) for key in keys}
    if min(longest.values()) <= _QUARTER_DAYS:
        keys = [key for key in keys if longest[key] < _MOST_OF_YEAR_DAYS]
    if has_dots and "dmy" in keys:  # no country writes the month first with dots
        keys = [key for key in keys if key != "mdy"]
    return {key: readings[key] for key in keys}


def _fields(text: str) -> tuple[str, ...]:
    """The order if the text shows it or else "", and three numbers; empty if it is no date."""
    if packed := re.fullmatch(r"(\d{4}|\d\d)(\d\d)(\d\d)", text):
        words = list(packed.groups())
    else:
        words = re.findall(r"[0-9]+|[^\W\d_]+", _WEEKDAY.sub(" ", text.lower()))
    numbers = [word for word in words if word.isdecimal()]
    names = [word for word in words if not word.isdecimal()]
    months = [str(_MONTHS.get(x[:4]) or _MONTHS.get(x[:3], 0)) for x in names]
    match [len(one) for one in numbers], months:
        case [4, 1 | 2, 1 | 2], []:
            return "ymd", *numbers
        case [1 | 2, 1 | 2, 2 | 4], []:
            return "", *numbers
        case [4, 2], []:
            return "ymd", *numbers, "1"
        case [4, 1 | 2] | [4], [month]:
            return "ymd", numbers[0], month, (*numbers, "1")[1]
        case [1 | 2, 2 | 4], [month]:
            return "dmy", numbers[0], month, numbers[1]
    return ()


def _day(fields: tuple[str, ...], order: str) -> int:
    if not fields:
        return NONE
    parts = dict(zip(fields[0] or order, fields[1:], strict=True))
    year = int(parts["y"])
    if len(parts["y"]) == len("YY"):
        year += 1900 if year >= _CENTURY_TURN else 2000
    try:
        day = date(year, int(parts["m"]), int(parts["d"]))
    except ValueError:
        return NONE
    return day.toordinal() - _EPOCH_DAY if year in _YEARS else NONE
