"""A request rate per caller."""

from __future__ import annotations

import math
import time
from collections import OrderedDict

from exchange.services.runtime.ipc.shared_memory import SharedBuckets
from exchange.services.web.problems import Problem

BURST_S = 2
CALLERS_MAX = 100_000


class RateLimit:
    """A token bucket per caller, holding BURST_S seconds of the rate; `shared` among processes."""

    def __init__(self, rate: int, shared: SharedBuckets | None = None) -> None:
        self._rate, self._shared = rate, shared
        self._take = shared.take if shared else self._take_own
        self._full_at: OrderedDict[str, float] = OrderedDict()

    def take(self, caller: str) -> None:
        """Count one request, or raise a 429 Problem."""
        if not self._take(caller, 1 / self._rate, BURST_S):
            detail = f"more than {self._rate} requests a second; slow down or use the WebSocket"
            raise Problem(429, "RATE_EXCEEDED", detail)

    def used(self, caller: str) -> int:
        """How many of a caller's tokens have not come back yet."""
        if self._shared:
            left_s = self._shared.refill_s(caller)
        else:
            left_s = self._full_at.get(caller, 0) - time.monotonic()
        return max(math.ceil(left_s * self._rate), 0)

    def _take_own(self, key: str, cost_s: float, burst_s: float) -> bool:
        now = time.monotonic()
        full_at = max(self._full_at.get(key, now), now) + cost_s
        if full_at - now > burst_s:
            return False
        self._full_at[key] = full_at
        if len(self._full_at) > CALLERS_MAX:
            self._full_at.popitem(last=False)
        return True
