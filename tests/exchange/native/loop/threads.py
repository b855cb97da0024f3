"""A thread for native code that runs until it is told to stop."""

from __future__ import annotations

import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.waiting import TIMEOUT_S


class NativeThread:
    """Calls `run` until the stack closes, which calls `stop` first."""

    def __init__(self, stack, run, stop):
        pool = stack.enter_context(ThreadPoolExecutor(1))
        self._thread = pool.submit(threading.current_thread).result()
        self._running = pool.submit(run)
        stack.callback(stop)

    def result(self):
        """Wait for `run` to return or raise."""
        return self._running.result(TIMEOUT_S)

    def send_signal(self, number):
        signal.pthread_kill(self._thread.ident, number)

    def is_asleep(self):
        """Whether the kernel has put it to sleep, as it never does with a thread that spins."""
        status = Path(f"/proc/self/task/{self._thread.native_id}/status").read_text("utf-8")
        return "State:\tS" in status and not self._running.done()
