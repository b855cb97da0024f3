"""Let a background thread share the interpreter with the order path.

A thread that releases the interpreter lock only for an instant, as LMDB does for each record, takes
it back before a waiting thread wakes up, and restarts that thread's timeout. The waiter can then
starve for the whole job. A real pause after each slice hands the lock over.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Final

SLICE_S: Final = 250e-6
PAUSE_S: Final = 30e-6

_thread = threading.local()


def background_thread(name: str) -> ThreadPoolExecutor:
    """Return a single-thread executor on which `paced` inserts pauses."""
    return ThreadPoolExecutor(1, name, initializer=lambda: setattr(_thread, "is_paced", True))


def paced[T](items: Iterable[T]) -> Iterable[T]:
    """Iterate over `items`; on a `background_thread`, pause after every SLICE_S of work."""
    return _with_pauses(items) if hasattr(_thread, "is_paced") else items


def _with_pauses[T](items: Iterable[T]) -> Iterator[T]:
    ends = time.perf_counter() + SLICE_S
    for item in items:
        yield item
        if time.perf_counter() >= ends:
            time.sleep(PAUSE_S)
            ends = time.perf_counter() + SLICE_S
