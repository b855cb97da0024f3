"""Restore the CPU priority of a process of consumers while it lags.

Given spare CPU, the native loops write smaller entries and use all of it. On shared cores,
consumers at a fixed low priority would then sustain half the rate.

Only the session's nice value changes, because an unprivileged process cannot reduce its own. That
needs Linux's autogroup scheduling, and has no effect in a CPU cgroup, as under systemd.
"""

from __future__ import annotations

import asyncio
import math
import os
import time
from collections.abc import Iterable
from typing import Any, Final

from exchange.services.runtime.context import Context
from storage.platform import set_session_nice

HOLD_S: Final = 30.0
"""Seconds without lag before the priority is lowered again."""


class ConsumerPriority:
    """Sets the nice value of this process's session. Create it after the priority is lowered."""

    def __init__(self) -> None:
        self._low_nice = os.nice(0)
        self._full_nice = min(self._low_nice, 0)  # a new session has 0
        self._session_nice = self._low_nice
        self._newest_seqs: dict[int, int] = {}  # by shard number
        self._lagged_at = -math.inf

    async def review(self, services: Iterable[Context[Any]]) -> None:
        """Call it about once a second. A service lags if it lacks an event of the previous call."""
        now = time.monotonic()
        # More CPU would not help a service that waits for its database or broker.
        shards = [shard for ctx in services if "stalled" not in ctx.alarms for shard in ctx.shards]
        for shard in shards:
            if shard.seq is not None and shard.seq < self._newest_seqs.get(shard.number, 0):
                self._lagged_at = now
        self._newest_seqs = {shard.number: shard.heard_seq for shard in shards}
        wanted = self._full_nice if now < self._lagged_at + HOLD_S else self._low_nice
        if wanted == self._session_nice:
            return
        if await asyncio.to_thread(set_session_nice, "self", wanted):
            self._session_nice = wanted
