"""The clock that leases, failure detectors and timers read in tests."""

from __future__ import annotations

import asyncio
import threading
import time
from unittest import mock

import pytest

from tests.waiting import TIMEOUT_S

LOOP_TICK_S = 0.02


class Clock:
    """Monotonic time that a test can advance, and that leaves out stalls of its process.

    Between two readings it follows real time by at most `longest_step_s`. Choose that above the
    period at which the code reads it, and well below its timeouts.
    """

    def __init__(self, longest_step_s):
        self._longest_step_ns = int(longest_step_s * 1e9)
        self._now_ns = self._read_at_ns = time.monotonic_ns()
        self._lock = threading.Lock()

    def monotonic_ns(self):
        with self._lock:
            before_ns, self._read_at_ns = self._read_at_ns, time.monotonic_ns()
            self._now_ns += min(self._read_at_ns - before_ns, self._longest_step_ns)
            return self._now_ns

    def monotonic(self):
        return self.monotonic_ns() / 1e9

    def advance(self, seconds):
        with self._lock:
            self._now_ns += int(seconds * 1e9)

    async def advance_until(self, condition, step_s=0.1):
        """Advance in steps, with a turn of the event loop after each, until `condition()` holds.

        Sockets and threads do not speed up, so stop before anything that must not time out.
        """
        deadline = time.monotonic() + TIMEOUT_S
        while not condition():
            assert time.monotonic() < deadline, f"waited {TIMEOUT_S} s for {condition}"
            self.advance(step_s)
            await asyncio.sleep(0.001)

    async def fast_forward(self, awaitable, step_s=0.1):
        """Advance until `awaitable` is done, and return its result."""
        task = asyncio.ensure_future(awaitable)
        await self.advance_until(task.done, step_s)
        return task.result()


@pytest.fixture
async def loop_clock():
    """The clock of the test's event loop, and so of its sleeps and timeouts.

    Deadlines of gRPC calls stay on real time.
    """
    loop, clock = asyncio.get_running_loop(), Clock(longest_step_s=2.5 * LOOP_TICK_S)

    def tick():  # an idle loop would not read the clock, and its wait would count as a stall
        nonlocal timer
        timer = loop.call_later(LOOP_TICK_S, tick)

    with mock.patch.object(loop, "time", clock.monotonic):
        timer = loop.call_soon(tick)
        yield clock
        timer.cancel()


@pytest.fixture
def link_clock():
    """The clock of pings and silence timeouts on TLS links. Socket timeouts stay on real time."""
    clock = Clock(longest_step_s=0.05)
    with (
        mock.patch("replication.links.channel.time", clock),
        mock.patch("replication.links.native_channel.time", clock),
        mock.patch("replication.links.peer.time", clock),
        mock.patch("replication.links.tls.time", clock),
    ):
        yield clock
