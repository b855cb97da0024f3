"""The node's committer, driven by the event loop instead of its worker threads."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any, cast

from exchange.sequencer.committer import Committer
from exchange.sequencer.workers import WorkerPool


class _Idle(Exception):
    """Leaves the committer's work loop where a real worker thread would block."""


class _LoopWorkers:
    """A stand-in for the committer's worker threads that runs their work on the event loop.

    The engine's timers need no wake-up: wall time moves only before a command.
    """

    def __init__(self, work: Callable[[], None]) -> None:
        self.join = work

    def call_one(self) -> None:
        asyncio.get_running_loop().call_soon(self.join)

    start = call_one

    def call_all(self) -> None:
        """Only a stop wakes all workers, and its `join` does the remaining work."""

    def rest(self, timeout_s: float | None) -> None:
        raise _Idle


class InlineCommitter(Committer):
    """A committer without threads, which writes and applies entries in event loop callbacks."""

    def __init__(self, **parts: Any) -> None:
        super().__init__(**parts)
        self._workers = cast("WorkerPool", _LoopWorkers(self._work_until_idle))

    def _work_until_idle(self) -> None:
        with suppress(_Idle):
            while (work := self._next()) is not None:
                work()
