"""Queue and rate-limit unauthenticated calls.

Refusing a call costs the event loop as much as an order does, so members' calls go first.

- Within the rate, an unauthenticated call proceeds at once.
- Above it, calls wait and proceed at that rate, round robin by connection. A client that opens
  thousands of calls therefore delays only itself.
- If too many calls wait or run, the connection with the most is closed (`connection_shedding.py`).
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from exchange.rpc.access.call_limits.connection_shedding import ConnectionShedder

log = logging.getLogger("lockstep.gateway")

BURST_S = 1.0
"""The size of a burst that proceeds at once, in seconds of the rate."""

WARN_AGAIN_S = 60.0


class UnauthenticatedQueue:
    """A rate-limited queue of unauthenticated gRPC calls, which keeps them behind members' calls.

    Event loop thread only.

    Args:
        rate: calls a second, for all hosts together; 0 = no limit.
        waiting: limits the calls that wait in the queue.
        heard: limits the calls that have been admitted and still run.
        clock: returns monotonic seconds.
        pause: sleeps for so many seconds.
    """

    def __init__(
        self,
        rate: int,
        waiting: ConnectionShedder,
        heard: ConnectionShedder,
        *,
        clock: Callable[[], float] = time.monotonic,
        pause: Callable[[float], Awaitable[None]] = asyncio.sleep,
    ) -> None:
        self._rate = rate
        self._waiting = waiting
        self._running = heard
        self._clock = clock
        self._pause = pause
        self._rate_used_until_s = 0.0
        self._warn_at_s = 0.0
        self._queues: dict[str, deque[asyncio.Future[None]]] = {}
        self._admitting_task: asyncio.Task[None] | None = None

    @asynccontextmanager
    async def turn_of(self, peer: str) -> AsyncIterator[None]:
        """Wait until a call of `peer` may go on, and hold its place until it ends."""
        is_admitted = self._try_admit()
        if not is_admitted:
            self._warn(peer)
            turn = asyncio.get_running_loop().create_future()
            self._queues.setdefault(peer, deque()).append(turn)
            if self._admitting_task is None:
                self._admitting_task = asyncio.create_task(self._admit_at_rate(), name="strangers")
            with self._waiting.with_call_of(peer):
                await turn
        with self._running.with_call_of(peer):
            yield

    def _warn(self, peer: str) -> None:
        now_s = self._clock()
        if now_s >= self._warn_at_s:
            self._warn_at_s = now_s + WARN_AGAIN_S
            log.warning(
                "more than %s calls a second come without valid credentials, one of them from %s; "
                "some wait (limits.stranger_rate)",
                self._rate,
                peer,
            )

    def _try_admit(self) -> bool:
        """Admit a call at once if the rate allows that and none waits. Returns whether it did."""
        if not self._rate:
            return True
        if self._queues or self._rate_used_until_s - self._clock() >= BURST_S:
            return False
        self._charge_one_call()
        return True

    def _charge_one_call(self) -> None:
        self._rate_used_until_s = max(self._rate_used_until_s, self._clock()) + 1 / self._rate

    async def _admit_at_rate(self) -> None:
        while self._queues:
            await self._pause(1 / self._rate)
            self._admit_next()
        self._admitting_task = None

    def _admit_next(self) -> None:
        """Admit the first waiting call, and move its connection to the back of the rotation."""
        while self._queues:
            peer = next(iter(self._queues))
            queue = self._queues.pop(peer)
            turn = queue.popleft()
            if queue:
                self._queues[peer] = queue
            # A call that was cancelled while it waited has left its future in the queue.
            if not turn.done():
                self._charge_one_call()
                turn.set_result(None)
                return
