"""Make a test venue's clock follow that of the test's process, such as a frozen one.

That process keeps a request open, and the venue answers it to ask for the time.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from exchange.cancellation import cancel_until_done

ANSWER_S, POLL_S = 5.0, 0.05


class ClockFollower:
    """Keeps a test venue's clock at the time of the test's process, which it polls.

    `move` gets each reading. It is called with `lock` held.
    """

    def __init__(
        self, number: int, lock: asyncio.Lock, move: Callable[[int], Awaitable[None]]
    ) -> None:
        self.number = number
        self._lock, self._move = lock, move
        self._questions: asyncio.Queue[bool] = asyncio.Queue()
        self._readings: asyncio.Queue[int] = asyncio.Queue()
        self._is_owed = self._is_on = True
        self._polling = asyncio.create_task(self._poll())

    async def reading(self, ns: int) -> bool:
        """Take the process's time. Returns when the next one is wanted, or False if none is."""
        self._readings.put_nowait(ns)
        return await self._questions.get()

    async def catch_up(self) -> None:
        """Move to the time that the process has now, unless it is stopped or gone. Hold `lock`."""
        with suppress(TimeoutError):
            async with asyncio.timeout(ANSWER_S):
                if self._is_owed:  # that answer may be older than the caller's reason to ask
                    await self._readings.get()
                self._is_owed = True
                self._questions.put_nowait(self._is_on)
                ns = await self._readings.get()
                self._is_owed = False
        if not self._is_owed:
            await self._move(ns)

    def stop(self) -> None:
        """Let the process's thread end."""
        cancel_until_done(self._polling)
        self._is_on = False
        self._questions.put_nowait(self._is_on)

    async def _poll(self) -> None:
        """Streams and timers move on although no client sends anything."""
        while True:
            await asyncio.sleep(POLL_S)
            if not (self._is_owed and self._readings.empty()):
                async with self._lock:
                    await self.catch_up()
