"""Counts in fixed windows of time, and the ban of a client that does not back off.

Windows follow the venue's clock, which a test may stop or set. So that a client who waits is served
again, each one also ends once its length, or the wait that a refusal asked for, has really passed.
"""

from __future__ import annotations

import math
import time
from collections.abc import Iterable

import msgspec

from exchange.model.units import NS_PER_MS, NS_PER_S
from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.errors import BinanceError
from exchange.services.web.binance.profile.settings import RateLimitRule

REFUSALS_MAX = 10
"""Requests that may follow a 429 before its wait is over. Binance publishes no number."""
BAN_S, BAN_MAX_S = 120, 3 * 86_400
HEADERS = {"REQUEST_WEIGHT": "X-MBX-USED-WEIGHT", "ORDERS": "X-MBX-ORDER-COUNT"}
EXCEEDED = {
    "REQUEST_WEIGHT": "Too much request weight used; current limit is {} request weight per {}.",
    "RAW_REQUESTS": "Too many requests; current limit is {} requests per {}.",
    "CONNECTIONS": "Too many connection attempts from IP; current limit is {} per {}.",
    "ORDERS": "Too many new orders; current limit is {} orders per {}.",
}
CODES = {"ORDERS": -1015, "CONNECTIONS": -1034}


class Span:
    """A period on the venue's clock, for a Binance rate limit's window or ban."""

    def __init__(self, start_ns: int = 0, seconds: int = 0) -> None:
        self.start_ns, self.end_ns = start_ns, start_ns + seconds * NS_PER_S
        self._deadline = time.monotonic() + seconds

    def is_over(self) -> bool:
        """Also if the clock was set to before its start."""
        is_within = self.start_ns <= time.time_ns() < self.end_ns
        return not is_within or time.monotonic() >= self._deadline

    def refusal(self, status: int, number: int, message: str) -> BinanceError:
        """An error that asks the client to wait for the end."""
        now_ns, now = time.time_ns(), time.monotonic()
        wait_s = max(math.ceil(min((self.end_ns - now_ns) / NS_PER_S, self._deadline - now)), 1)
        self._deadline = min(self._deadline, now + wait_s)
        times = {"serverTime": now_ns // NS_PER_MS, "retryAfter": self.end_ns // NS_PER_MS}
        refusal = BinanceError(number, "RATE_EXCEEDED", message, status=status, data=times)
        refusal.headers["Retry-After"] = str(wait_s)
        return refusal


class RateWindow:
    """The current window of one Binance rate limit, with its use so far.

    `refusals` counts the requests that it has turned away.
    """

    def __init__(self, limit: RateLimitRule) -> None:
        self.limit, self.span = limit, Span()
        self.count = self.refusals = 0

    def roll(self) -> RateWindow:
        """Reset the count if the window has ended."""
        if self.span.is_over():
            now_ns, seconds = time.time_ns(), self.limit.seconds
            self.span = Span(now_ns - now_ns % (seconds * NS_PER_S), seconds)
            self.count = self.refusals = 0
        return self

    def refusal(self) -> BinanceError:
        """The 429."""
        limit, kind = self.limit, self.limit.rate_limit_type
        message = EXCEEDED[kind].format(limit.limit, f"{limit.interval_num} {limit.interval}")
        self.refusals += 1
        return self.span.refusal(429, CODES.get(kind, -1003), message)


class RateWindows:
    """All Binance rate limits of one type, for one address or account."""

    def __init__(self, limits: Iterable[RateLimitRule], kind: str) -> None:
        self._windows = [RateWindow(limit) for limit in limits if limit.rate_limit_type == kind]

    def exceeded(self, costs: dict[int, int] | int = 0) -> RateWindow | None:
        """The longest window without room. `costs` may differ by a window's seconds; 0 = others."""
        full = [x for x in self._windows if x.roll().count + _cost(x, costs) > x.limit.limit]
        return max(full, key=lambda window: window.span.end_ns, default=None)

    def add(self, costs: dict[int, int] | int) -> None:
        """Count."""
        for window in self._windows:
            window.roll().count += _cost(window, costs)

    def give_back(self, costs: dict[int, int] | int, at_ns: int) -> None:
        """Lower the counts of the windows that had begun at a time."""
        for window in self._windows:
            if window.roll().span.start_ns <= at_ns:
                window.count = max(window.count - _cost(window, costs), 0)

    def rows(self) -> list[Json]:
        """As in `rateLimits`."""
        return [msgspec.to_builtins(x.limit) | {"count": x.roll().count} for x in self._windows]


def _cost(window: RateWindow, costs: dict[int, int] | int) -> int:
    return costs if isinstance(costs, int) else costs.get(window.limit.seconds, costs[0])


def headers(rows: list[Json]) -> dict[str, str]:
    """The response headers of `RateWindows.rows`."""
    found = {
        f"{HEADERS[x['rateLimitType']]}-{x['intervalNum']}{x['interval'][0]}": str(x["count"])
        for x in rows
    }
    used = found.get("X-MBX-USED-WEIGHT-1M")
    return found | ({"X-MBX-USED-WEIGHT": used} if used else {})


class AddressUsage:
    """The request weight and ban of one IP address, on Binance's spot or futures API."""

    def __init__(self, limits: Iterable[RateLimitRule], *, refuses: bool, bans: bool) -> None:
        self.weight = RateWindows(limits, "REQUEST_WEIGHT")
        self.requests = RateWindows(limits, "RAW_REQUESTS")
        self.connections = RateWindows(limits, "CONNECTIONS")
        self._refuses, self._bans = refuses, bans
        self._ban, self._next_ban_s = Span(), BAN_S

    def charge(self, weight: int, also: RateWindows | None = None) -> None:
        """Count a request, also one that is refused, and raise 429 or 418 beyond a limit."""
        if self._ban.is_over():
            self._ban = Span()  # it stays over if the clock goes back
            self.weight.add(weight)
            if also:
                also.add(1)
            full = (self.weight.exceeded() if weight else None) or (also and also.exceeded())
            if not (full and self._refuses):
                return
            if full.refusals <= REFUSALS_MAX or not self._bans:
                raise full.refusal()
            self._ban = Span(time.time_ns(), self._next_ban_s)
            self._next_ban_s = min(2 * self._next_ban_s, BAN_MAX_S)
        until = self._ban.end_ns // NS_PER_MS
        message = f"Way too much request weight used; IP banned until {until}."
        raise self._ban.refusal(418, -1003, message)
