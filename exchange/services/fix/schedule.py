"""When a session may be logged on: a daily or weekly window in a time zone."""

from __future__ import annotations

import re
from datetime import datetime, time, timedelta
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

_DAYS = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_CLOCK = r"((?:[01]?\d|2[0-3]):[0-5]\d(?::[0-5]\d)?|24:00)"
_FORM = re.compile(
    rf"(?:([a-z]+)(?: ?- ?([a-z]+))? )?{_CLOCK} ?- ?(?:([a-z]+) )?{_CLOCK}(?: (\S+))?",
    re.IGNORECASE,
)
_EXAMPLES = "'08:00-17:30', 'Mon-Fri 08:00-17:30 Europe/London' or 'Sun 17:00-Fri 17:00 UTC'"


class FixSessionSchedule:
    """A FIX session schedule: the daily or weekly window in which logons are allowed.

    Raises ValueError for a text that it cannot parse.
    """

    def __init__(self, text: str) -> None:
        found = _FORM.fullmatch(" ".join(text.replace("\N{EN DASH}", "-").split()))
        if found is None or (found[4] and (found[2] or not found[1])):
            raise ValueError(f"schedule {text!r} is not like {_EXAMPLES}")
        first, last, start, end_day, end, zone = found.groups()
        try:
            self._zone = ZoneInfo(zone if zone and zone.upper() != "UTC" else "UTC")
        except ZoneInfoNotFoundError, ValueError, OSError:
            raise ValueError(f"unknown time zone {zone!r}; use one like America/New_York") from None
        self._first_day = _day(first) if first else 0
        self._more_days = (_day(last or first) - self._first_day) % 7 if first else 6
        self._start = _since_midnight(start)
        period = timedelta(days=7 if end_day else 1)
        days = timedelta(days=_day(end_day) - self._first_day if end_day else 0)
        self._length = (days + _since_midnight(end) - self._start) % period or period

    def window(self, now: float) -> tuple[float, float] | None:
        """Start and end of the window that holds `now`, in Unix seconds. None if closed."""
        today = datetime.fromtimestamp(now, self._zone).date()
        for day in (today - timedelta(days=back) for back in range(8)):
            if (day.weekday() - self._first_day) % 7 <= self._more_days:
                start = datetime.combine(day, time(), self._zone) + self._start
                window = start.timestamp(), (start + self._length).timestamp()
                if window[0] <= now < window[1]:
                    return window
        return None


def _day(word: str) -> int:
    found = [number for number, day in enumerate(_DAYS) if day.startswith(word.lower())]
    if len(found) != 1:
        raise ValueError(f"{word!r} is not a weekday; use Mon to Sun")
    return found[0]


def _since_midnight(clock: str) -> timedelta:
    hours, minutes, seconds, *_ = map(int, f"{clock}:0".split(":"))
    return timedelta(hours=hours, minutes=minutes, seconds=seconds)
