"""Read dates as people and their programs write them. Every file and field uses this reader.

    2030-02-01   2030/02/01   20300201          1 Feb 2030   01-FEB-2030   February 1, 2030
    01.02.2030   day first, unless an order is stated
    01/02/2030   01-02-2030   by the stated order; without one, only if a single reading is a date

Month names are English, whatever the locale. A year has four digits.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import date
from functools import lru_cache

from exchange.model.notation.spelling import folded
from exchange.schedule.faults import TimeFault

ORDERS = ("dmy", "mdy")
"""Day first, and month first."""

_CHARS_MAX = 40
_MONTH_NAMES = (
    "january february march april may june july august september october november december"
)
_DAY = r"(?P<day>\d\d?)(?:st|nd|rd|th)?"
_NAMED = [
    re.compile(pattern, re.ASCII | re.IGNORECASE)
    for pattern in (
        rf"{_DAY}[ ./-]*(?P<month>[a-z]{{3,9}})[ ,./-]*(?P<year>\d{{4}})",
        rf"(?P<month>[a-z]{{3,9}})[ ./-]*{_DAY}[ ,./-]+(?P<year>\d{{4}})",
        r"(?P<year>\d{4})[ ./-](?P<month>[a-z]{3,9})[ ./-](?P<day>\d\d?)",
    )
]
_YEAR_FIRST = re.compile(r"(\d{4})([./-])(\d\d?)\2(\d\d?)", re.ASCII)
_YEAR_LAST = re.compile(r"(\d\d?)([./-]) ?(\d\d?)\2 ?(\d{4})", re.ASCII)
_TIME = re.compile(r"(?:T|,? {1,9})(?=\d\d?:\d\d)", re.ASCII | re.IGNORECASE)
_MIDNIGHT = re.compile(r"00?:00(:00)?")


def parse_date(text: str, order: str = "") -> date:
    """A date in a form of the module docstring. Raises TimeFault, also for an ambiguous one."""
    text = text.strip()[:_CHARS_MAX]
    day, clock = split_time(text)
    found = readings(day if _MIDNIGHT.fullmatch(clock) else text, order)
    if len(found) > 1:
        raise TimeFault(
            f"{text!r} is ambiguous; write a date such as 2027-03-31, "
            "or give a file's order with --date-order dmy or mdy"
        )
    if not found:
        stated = f" in the order {order}" if order and readings(text) else ""
        raise TimeFault(f"{text!r} is not a date such as 2027-03-31{stated}")
    return min(found)


def date_order(texts: Iterable[str], stated: str = "") -> str:
    """The order of a file's dates: as stated, else that of its unambiguous ones, else "".

    The texts may have a time after the date. Raises TimeFault for an unknown order.
    """
    if stated:
        name = folded(stated)
        for order, words in zip(ORDERS, ("dayfirst ddmmyyyy", "monthfirst mmddyyyy"), strict=True):
            if name in {order, *words.split()}:
                return order
        raise TimeFault(f"{stated[:_CHARS_MAX]!r} is not a date order; write dmy or mdy")
    days = {split_time(text.strip()[: 2 * _CHARS_MAX])[0] for text in set(texts)}
    fitting = ([order for order in ORDERS if readings(day, order)] for day in days)
    shown = {orders[0] for orders in fitting if len(orders) == 1}
    return shown.pop() if len(shown) == 1 else ""


def split_time(text: str) -> tuple[str, str]:
    """The date of a moment, and the rest from its time of day on."""
    day, *rest = _TIME.split(text, maxsplit=1)
    return day, "".join(rest)


@lru_cache(4096)
def readings(text: str, order: str = "") -> frozenset[date]:
    """Every date that the text can mean."""
    with suppress(ValueError):
        return frozenset({date.fromisoformat(text)})
    found = set()
    for year, month, day in _parts(" ".join(text.split()), order):
        with suppress(ValueError):
            found.add(date(int(year), int(month), int(day)))
    return frozenset(found)


def _parts(text: str, order: str) -> list[tuple[str, str | int, str]]:
    if found := _YEAR_FIRST.fullmatch(text):
        return [(found[1], found[3], found[4])]
    if found := _YEAR_LAST.fullmatch(text):
        first, mark, second, year = found.groups()
        order = order or ("dmy" if mark == "." else "")
        both: dict[str, tuple[str, str | int, str]] = {
            "dmy": (year, second, first),
            "mdy": (year, first, second),
        }
        return [both[order]] if order else list(both.values())
    return [
        (named["year"], number, named["day"])
        for pattern in _NAMED
        if (named := pattern.fullmatch(text))
        for number, month in enumerate(_MONTH_NAMES.split(), 1)
        if month.startswith(named["month"].lower())
    ]
