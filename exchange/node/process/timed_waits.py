"""Keep threads from oversleeping when the wall clock is set back.

A Python that was built for glibc before 2.30, such as conda's, ends the timed waits of locks,
events and conditions by the wall clock. After a step back by an hour, Raft's next tick would come
an hour late. A signal makes the waiting thread compute its deadline again, from monotonic time.
"""

from __future__ import annotations

import asyncio
import signal
import sysconfig
import threading
import time

from storage.platform import signal_thread

CHECK_S = 0.05
STEP_MIN_NS = 20_000_000
ROUNDS = 5
"""A thread that was about to wait misses the first signal."""
WAKE = signal.SIGURG
"""It is ignored once the event loop has removed its handler."""


def guard_timed_waits() -> None:
    """Watch the wall clock while the event loop runs. Call it on the main thread."""
    if sysconfig.get_config_var("HAVE_SEM_CLOCKWAIT"):
        return
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(WAKE, lambda: None)

    def check(last_offset_ns: int, rounds_left: int) -> None:
        offset_ns = _wall_offset_ns()
        if offset_ns < last_offset_ns - STEP_MIN_NS:
            rounds_left = ROUNDS
        if rounds_left:
            _wake_threads()
        loop.call_later(CHECK_S, check, offset_ns, max(rounds_left - 1, 0))

    check(_wall_offset_ns(), 0)


def _wall_offset_ns() -> int:
    return time.time_ns() - time.monotonic_ns()


def _wake_threads() -> None:
    for thread in threading.enumerate():
        if thread.native_id is not None:
            signal_thread(thread.native_id, WAKE)
