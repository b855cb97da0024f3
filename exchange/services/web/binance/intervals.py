"""Kline intervals in a time zone. Each is numbered from the Unix epoch."""

from __future__ import annotations

import math
import re
from datetime import UTC, datetime
from typing import NamedTuple

from exchange.errors import invalid
from exchange.model.units import NS_PER_S

DAY_S, HOUR_S = 86_400, 3600
UNITS_S = {"s": 1, "m": 60, "h": HOUR_S, "d": DAY_S, "w": 7 * DAY_S, "M": DAY_S}
NAMES = (
    *("1s", "1m", "3m", "5m", "15m", "30m", "1h", "2h"),
    *("4h", "6h", "8h", "12h", "1d", "3d", "1w", "1M"),
)
MONTH, EPOCH_YEAR, MONTHS = "1M", 1970, 12
FIRST_MONDAY_S = 4 * DAY_S
ZONE = re.compile(r"([-+]?)(\d{1,2})(?::(00|15|30|45))?", re.ASCII)
ZONES_S = range(-12 * HOUR_S, 14 * HOUR_S + 1)


def zone_offset_s(zone: str) -> int:
    """The offset of a `timeZone` such as "8" or "-03:30"."""
    if found := ZONE.fullmatch(zone.strip()):
        seconds = int(found[2]) * HOUR_S + int(found[3] or 0) * 60
        if (seconds := -seconds if found[1] == "-" else seconds) in ZONES_S:
            return seconds
    raise invalid("timeZone", f"{zone[:20]!r} is not a quarter hour from -12:00 to +14:00")


class Interval(NamedTuple):
    """A Binance kline interval, such as 1m or 1d, in a time zone.

    Interval number 0 begins at `origin_s`. A month has the `length_s` of a day.
    """

    name: str
    length_s: int
    origin_s: int

    @classmethod
    def of(cls, name: str, zone: str = "0") -> Interval:
        """From the parameters of a request."""
        if name not in NAMES:
            raise invalid("interval", f"{name[:20]!r} is not one of {', '.join(NAMES)}")
        origin_s = FIRST_MONDAY_S * (name == "1w") - zone_offset_s(zone)
        return cls(name, int(name[:-1]) * UNITS_S[name[-1]], origin_s)

    @property
    def part(self) -> str:
        """The longest interval of the market data service that its klines consist of."""
        return f"{math.gcd(self.length_s, self.origin_s, DAY_S)}s"

    @property
    def is_one_part(self) -> bool:
        """Whether the market data service has it as it is."""
        return self.name != MONTH and self.part == f"{self.length_s}s"

    def number(self, ns: int) -> int:
        """The interval that holds a time."""
        seconds = ns // NS_PER_S - self.origin_s
        if self.name != MONTH:
            return seconds // self.length_s
        day = datetime.fromtimestamp(seconds, UTC)
        return (day.year - EPOCH_YEAR) * MONTHS + day.month - 1

    def start_ns(self, number: int) -> int:
        """When an interval begins."""
        seconds = number * self.length_s
        if self.name == MONTH:
            years, month = divmod(number, MONTHS)
            seconds = int(datetime(EPOCH_YEAR + years, month + 1, 1, tzinfo=UTC).timestamp())
        return (seconds + self.origin_s) * NS_PER_S
