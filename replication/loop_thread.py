"""Threads that keep a node's full priority, for its native loop, while all its others yield.

Without privileges a thread can only lower its priority, and new threads inherit it. So the node
first starts one thread that starts those, and then lowers the rest. Linux only.
Real-time priority for the loop would starve the heartbeats.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Any, Final

PYTHON_NICE: Final = 5
"""A third of the loop's weight, which halves OUCH's p99 on shared cores. gRPC is decoded in Python,
so it loses about a third of its rate where the node gets far less CPU than it needs. A higher value
would let other programs of the node's scheduling group starve its heartbeats."""

_jobs: SimpleQueue[tuple[Callable[[], Any], Future[Any]]] = SimpleQueue()
_is_reserved = threading.Event()


def reserve_full_priority() -> None:
    """Lower the priority of this thread and of those that it starts, except for the loop's."""
    threading.Thread(target=_start_threads, name="loop-starter", daemon=True).start()
    _is_reserved.set()
    os.nice(PYTHON_NICE)


def run_at_full_priority[T](run: Callable[[], T]) -> T:
    """Call `run` on a new thread and wait for it, or call it here if no priority was lowered."""
    if not _is_reserved.is_set():
        return run()
    outcome: Future[T] = Future()
    _jobs.put((run, outcome))
    return outcome.result()


def _start_threads() -> None:
    while True:
        run, outcome = _jobs.get()
        thread = threading.Thread(target=_work, args=(run, outcome), name="loop", daemon=True)
        try:
            thread.start()
        except RuntimeError as error:  # the system has no thread left
            outcome.set_exception(error)
        del run, outcome, thread  # an ended grant's loop holds descriptors and memory


def _work[T](run: Callable[[], T], outcome: Future[T]) -> None:
    try:
        outcome.set_result(run())
    except BaseException as error:  # outermost: the waiting thread raises it
        outcome.set_exception(error)
