"""Parameter types and table cells for times and durations; see `exchange.schedule.moments`."""

from __future__ import annotations

import time
from collections.abc import Callable
from datetime import UTC, date, tzinfo
from typing import Any, cast

import click


class _Parsed[T](click.ParamType[T]):
    """A click parameter type for a time or duration, parsed by `exchange.schedule.moments`.

    That module is imported on use.
    """

    def __init__(self, name: str, parse: Callable[[Any, str], T]) -> None:
        self.name = name
        self._parse = parse

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> T:
        from exchange.schedule import moments
        from exchange.schedule.faults import TimeFault

        try:
            return self._parse(moments, value) if isinstance(value, str) else cast("T", value)
        except TimeFault as fault:
            self.fail(str(fault), param, ctx)


def _past(moments: Any, text: str) -> Any:
    if text.strip().startswith("-"):
        return max(time.time_ns() - moments.parse_length(text.strip()[1:]), 1)
    return moments.parse_bound(text, now_ns=time.time_ns())


def _moment_or_ago(moments: Any, text: str) -> Any:
    if text.strip().startswith("-"):
        return _past(moments, text)
    return moments.parse_moment(text, now_ns=time.time_ns())


MILLISECOND_NS = 1_000_000
MOMENT = _Parsed[int](
    "time", lambda moments, text: moments.parse_moment(text, now_ns=time.time_ns())
)
MOMENT_OR_DATE = _Parsed[int | date](
    "time",
    lambda moments, text: (
        moments.parse_date(text)
        if moments.is_date(text)
        else moments.parse_moment(text, now_ns=time.time_ns())
    ),
)
PAST = _Parsed[int]("time", _past)
"""A moment, a UTC date, or a duration ago such as -5m."""
MOMENT_OR_AGO = _Parsed[int]("time", _moment_or_ago)
"""Like PAST without dates, which are ambiguous as an inclusive end."""
LENGTH = _Parsed[int]("duration", lambda moments, text: moments.parse_length(text))
DATE = _Parsed[date]("date", lambda moments, text: moments.parse_date(text))
ZONE = _Parsed[tzinfo]("zone", lambda moments, text: moments.zone_of(text))


date_order_option = click.option(
    "--date-order",
    type=click.Choice(["dmy", "mdy"]),
    help="For dates like 06/03/2030. Default: as the file's other dates show.",
)
zone_option = click.option(
    "--zone", type=ZONE, default="UTC", show_default=True, help="Time zone of the output."
)


def show_time(ns: int, zone: tzinfo = UTC) -> str:
    """A time as a table cell, down to the millisecond; 0 means none."""
    from exchange.schedule.moments import show_moment

    return show_moment(ns // MILLISECOND_NS * MILLISECOND_NS, zone) if ns else "none"


def show_span(ns: int) -> str:
    """A duration as a table cell."""
    from exchange.schedule.moments import show_length

    return show_length(ns)
