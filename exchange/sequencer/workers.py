"""The committer's worker threads.

The same idle worker is always woken first, so one warm thread does everything at low load
(leader/followers).

Threads: `start` and `join` on the thread of the owner; all else with the owner's lock held, which
`rest` lets go of while it waits.
"""

from __future__ import annotations

import threading
from collections.abc import Callable


class WorkerPool:
    """The committer's pool of worker threads, which all run `work` until it returns."""

    def __init__(
        self, name: str, count: int, work: Callable[[], None], lock: threading.Lock
    ) -> None:
        self._front = threading.Condition(lock)
        self._behind = threading.Condition(lock)
        self._has_front = False
        self._threads = [
            threading.Thread(target=work, name=f"{name}-{number}", daemon=True)
            for number in range(count)
        ]

    def start(self) -> None:
        """Start the threads."""
        for thread in self._threads:
            thread.start()

    def join(self) -> None:
        """Wait for all threads to exit; safe before `start`."""
        for thread in self._threads:
            if thread.ident is not None:
                thread.join()

    def rest(self, timeout_s: float | None) -> None:
        """Block the calling worker until it is woken or times out. Wake-ups may be spurious."""
        if self._has_front:
            self._behind.wait(timeout_s)
            return
        self._has_front = True
        self._front.wait(timeout_s)
        self._has_front = False

    def call_one(self) -> None:
        """Wake one idle worker."""
        (self._front if self._has_front else self._behind).notify()

    def call_all(self) -> None:
        """Wake all idle workers."""
        self._front.notify_all()
        self._behind.notify_all()
