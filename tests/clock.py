"""The clock that leases and failure detectors read in tests."""

from __future__ import annotations

import threading
import time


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
