"""Keep the event loop polling after a command, so that the next one needs no wake-up."""

from __future__ import annotations

import asyncio
import os
import time


class BusyPoll:
    """Keeps the event loop spinning after a command, so that the next needs no wake-up.

    It spins for `duration_us` after the last call of `extend`. Event loop thread only.
    """

    def __init__(self, duration_us: int) -> None:
        self._duration_ns = duration_us * 1000
        self._until_ns = 0
        self._loop = asyncio.get_running_loop()

    def extend(self, now_ns: int) -> None:
        """Note activity at a monotonic time."""
        if not self._until_ns:
            self._loop.call_soon(self._spin)
        self._until_ns = now_ns + self._duration_ns

    def _spin(self) -> None:
        if time.monotonic_ns() < self._until_ns:
            os.sched_yield()  # the committer may share this core
            self._loop.call_soon(self._spin)
        else:
            self._until_ns = 0
