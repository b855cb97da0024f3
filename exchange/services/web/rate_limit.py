"""A request rate per caller."""

from __future__ import annotations

import time
from collections import OrderedDict

from exchange.services.web.problems import Problem

BURST_S = 2.0
CALLERS_MAX = 100_000


class RateLimit:
    """A token bucket per caller, holding BURST_S seconds of the rate."""

    def __init__(self, rate: int) -> None:
        self._rate = rate
        self._full_at: OrderedDict[str, float] = OrderedDict()

    def take(self, caller: str) -> None:
        """Count one request, or raise a 429 Problem."""
        now = time.monotonic()
        full_at = max(self._full_at.get(caller, now), now) + 1 / self._rate
        if full_at - now > BURST_S:
            detail = f"more than {self._rate} requests a second; slow down or use the WebSocket"
            raise Problem(429, "RATE_EXCEEDED", detail)
        self._full_at[caller] = full_at
        if len(self._full_at) > CALLERS_MAX:
            self._full_at.popitem(last=False)
