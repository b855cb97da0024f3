"""Measure how long the log's disk takes to flush, apart from any wait for a CPU.

A probe costs the same on every node, whatever its role, load and order path, and goes on while
the venue is idle. The log's own flushes have none of these properties.
"""

from __future__ import annotations

import os
import tempfile
import threading
import time
from pathlib import Path
from typing import Final

from replication.protocol.timing import MS, NS_PER_S
from storage.platform import flush_data

PERIOD_NS: Final = 400 * MS
SAMPLES: Final = 5
SAMPLES_MIN: Final = 3
BLOCK_BYTES: Final = 4096
NAP_NS: Final = MS
SCHEDULER_FILE: Final = Path("/proc/thread-self/schedstat")


class FlushTimes:
    """The disk probe's flush latencies of about the last two seconds.

    Attributes:
        summary: their minimum and median in ns; zeros until there are enough.
    """

    def __init__(self) -> None:
        self.summary = (0, 0)
        self._samples: list[int] = []

    def add(self, took_ns: int) -> None:
        """Record a flush. Fewer samples are enough if they are long."""
        self._samples = [*self._samples[1 - SAMPLES :], max(took_ns, 1)]
        for count in range(SAMPLES_MIN, len(self._samples) + 1):
            recent = sorted(self._samples[-count:])
            if count == SAMPLES or count * recent[0] >= SAMPLES * PERIOD_NS:
                self.summary = recent[0], recent[count // 2]
                return


class FlushProbe:
    """Measures the flush latency of the log's disk with a periodic test write.

    It flushes one block of an unnamed file in `directory`, on its own thread.

    Attributes:
        problem: why the last probe failed, or "".
    """

    def __init__(self, directory: Path) -> None:
        self.times = FlushTimes()
        self.problem = ""
        self._directory = directory
        self._stopping = threading.Event()

    def start(self) -> None:
        """Begin to measure. Call once."""
        threading.Thread(target=self._run, name="flush-probe", daemon=True).start()

    def stop(self) -> None:
        """End the thread without waiting for it, since the disk may hang."""
        self._stopping.set()

    def _run(self) -> None:
        while not self._stopping.is_set():
            try:
                with tempfile.TemporaryFile(dir=self._directory, buffering=0) as file:
                    self._measure(file.fileno())
            except OSError as error:
                self.times = FlushTimes()
                self.problem = (
                    f"a test write in {self._directory} failed ({error.strerror}): check the disk"
                )
                self._stopping.wait(PERIOD_NS / NS_PER_S)

    def _measure(self, fd: int) -> None:
        block, took_ns = os.urandom(BLOCK_BYTES), PERIOD_NS
        while not self._stopping.wait(max(PERIOD_NS - took_ns, 0) / NS_PER_S):
            queued_ns, began_ns = _run_queue_ns(), time.monotonic_ns()
            os.pwrite(fd, block, 0)
            flush_data(fd)
            took_ns = time.monotonic_ns() - began_ns
            starved_ns = _run_queue_ns() - queued_ns
            if took_ns > NAP_NS:  # each of the two calls had to get the interpreter back
                starved_ns = max(starved_ns, _oversleep_ns() + _oversleep_ns())
            self.times.add(took_ns - starved_ns)
            self.problem = ""


def _run_queue_ns() -> int:
    """How long this thread has waited for a CPU; 0 where the kernel does not say."""
    try:
        return int(SCHEDULER_FILE.read_bytes().split()[1])
    except FileNotFoundError, PermissionError:
        return 0


def _oversleep_ns() -> int:
    began_ns = time.monotonic_ns()
    time.sleep(NAP_NS / NS_PER_S)
    return time.monotonic_ns() - began_ns - NAP_NS
