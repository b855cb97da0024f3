"""Calls from the committer to the event loop, in order, with one wake-up for all that wait."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any


class CallbackQueue:
    """Passes callbacks from the committer's threads to the event loop, in order.

    It is made on the event loop thread.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._calls: deque[tuple[Callable[[Any], None], Any]] = deque()
        self._is_due = False

    def put[T](self, call: Callable[[T], None], argument: T) -> None:
        """Have the loop make a call; any thread."""
        self._calls.append((call, argument))
        if not self._is_due:
            self._is_due = True
            self._loop.call_soon_threadsafe(self._run)

    def _run(self) -> None:
        self._is_due = False
        calls = self._calls
        try:
            for _ in range(len(calls)):
                call, argument = calls.popleft()
                call(argument)
        except BaseException:
            self._loop.call_soon(self._run)  # the others are still made
            raise
