"""Parameter types and table cells for times and durations; see `exchange.schedule.moments`."""

from __future__ import annotations

import re
import time
from datetime import UTC, tzinfo
from typing import Any

import click


class Moment(click.ParamType[int]):
    """A moment, to nanoseconds since the Unix epoch; the clock of this machine is `now`."""

    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Nanoseconds; a usage error that says why, for what is no moment."""
        from exchange.schedule.faults import TimeFault
        from exchange.schedule.moments import parse_moment

        if isinstance(value, int):
            return value
        try:
            return parse_moment(value, now_ns=time.time_ns())
        except TimeFault as fault:
            self.fail(str(fault), param, ctx)


class PastMoment(Moment):
    """A moment, which may also be a UTC date or a duration ago such as -5m."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Nanoseconds since the Unix epoch."""
        text = str(value).strip()
        if text.startswith("-"):
            return max(time.time_ns() - LENGTH.convert(text[1:], param, ctx), 1)
        is_date = re.fullmatch(r"\d{4}-\d\d-\d\d", text)
        return super().convert(f"{text}T00:00:00Z" if is_date else value, param, ctx)


class Length(click.ParamType[int]):
    """A length of time, to nanoseconds."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Nanoseconds; a usage error that says why, for what is no length."""
        from exchange.schedule.faults import TimeFault
        from exchange.schedule.moments import parse_length

        if isinstance(value, int):
            return value
        try:
            return parse_length(value)
        except TimeFault as fault:
            self.fail(str(fault), param, ctx)


MILLISECOND_NS = 1_000_000
MOMENT = Moment()
PAST = PastMoment()
LENGTH = Length()


class Zone(click.ParamType[tzinfo]):
    """A time zone by name."""

    name = "zone"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> tzinfo:
        """The zone; a usage error for a name that is none."""
        from exchange.schedule.faults import TimeFault
        from exchange.schedule.moments import zone_of

        if isinstance(value, tzinfo):
            return value
        try:
            return zone_of(value)
        except TimeFault as fault:
            self.fail(str(fault), param, ctx)


zone_option = click.option(
    "--zone", type=Zone(), default="UTC", show_default=True, help="Time zone of the output."
)


def show_time(ns: int, zone: tzinfo = UTC) -> str:
    """A moment of a table, down to the millisecond; 0 = none."""
    from exchange.schedule.moments import show_moment

    return show_moment(ns // MILLISECOND_NS * MILLISECOND_NS, zone) if ns else "none"


def show_span(ns: int) -> str:
    """A length of a table."""
    from exchange.schedule.moments import show_length

    return show_length(ns)
