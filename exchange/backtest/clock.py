"""Simulated time: scheduled calls, and links that delay them."""

from __future__ import annotations

import heapq
import random
from collections import deque
from collections.abc import Callable
from itertools import count
from typing import Any

from exchange.sim import arguments as a


class SimulatedClock:
    """A backtest's simulated clock: a queue of callbacks that run in time order.

    Callbacks of one time run in the order in which they were scheduled.
    """

    def __init__(self, now_ns: int) -> None:
        self.now_ns = now_ns
        self.queue: list[tuple[int, int, Callable[..., object], tuple[Any, ...]]] = []
        self._numbers = count()

    def at(self, ts_ns: int, call: Callable[..., object], *arguments: Any) -> None:
        """Schedule a call."""
        heapq.heappush(self.queue, (ts_ns, next(self._numbers), call, arguments))

    def run_before(self, ts_ns: int) -> None:
        """Make the calls that are due before a time."""
        queue = self.queue
        while queue and queue[0][0] < ts_ns:
            self.now_ns, _, call, arguments = heapq.heappop(queue)
            call(*arguments)


class DelayedConnection:
    """One direction of a simulated connection, with latency. Messages keep their order."""

    def __init__(self, clock: SimulatedClock, latency: a.Duration, seed: str) -> None:
        """`latency` is a duration, or a range such as "1ms..3ms" to draw from uniformly."""
        bounds = latency.split("..", 1) if isinstance(latency, str) else [latency]
        delays = [0 if bound == "0" else a.nanoseconds(bound) for bound in bounds]
        self._low_ns, self.longest_ns = min(delays), max(delays)
        self._clock, self._chance = clock, random.Random(seed)
        self.last_arrival_ns = 0

    def send(self, call: Callable[..., object], *arguments: Any) -> None:
        """Make a call when the delay has passed."""
        low, high = self._low_ns, self.longest_ns
        arrival_ns = self._clock.now_ns + (low if low == high else self._chance.randint(low, high))
        self.last_arrival_ns = max(self.last_arrival_ns, arrival_ns)
        self._clock.at(self.last_arrival_ns, call, *arguments)


class FlushableConnection(DelayedConnection):
    """A simulated connection whose delayed messages can also be delivered at once."""

    def __init__(self, clock: SimulatedClock, latency: a.Duration, seed: str) -> None:
        super().__init__(clock, latency, seed)
        self.in_flight: deque[tuple[Callable[..., object], tuple[Any, ...]]] = deque()
        self._sent = 0

    def send(self, call: Callable[..., object], *arguments: Any) -> None:
        """Make a call when the delay has passed, or at the next flush."""
        self._sent += 1
        self.in_flight.append((call, arguments))
        super().send(self._deliver, self._sent)

    def flush(self) -> bool:
        """Deliver all messages now, and return whether there were any."""
        if not self.in_flight:
            return False
        self._deliver(self._sent)
        if not self.in_flight:
            self.last_arrival_ns = self._clock.now_ns
        return True

    def _deliver(self, number: int) -> None:
        """Deliver the messages up to a number that are still on their way."""
        while self.in_flight and self._sent - len(self.in_flight) < number:
            call, arguments = self.in_flight.popleft()
            call(*arguments)
