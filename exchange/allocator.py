"""Memory that the process keeps for the next batch instead of giving it back.

A batch of events or an answer is a few hundred kilobytes, made and freed for every entry: by
default that is mapped, faulted in, cleared and unmapped each time, which cost as much as writing it
to the event index. A service's pages of events, columns and rows are larger still.
"""

from __future__ import annotations

import ctypes

KEPT_BYTES = 64 << 20
"""Free memory at the end of the heap that is kept, at most."""

GROWTH_BYTES = 8 << 20
"""The heap grows by steps of so much."""

MAPPED_FROM_BYTES = 32 << 20
"""What is larger is mapped and given back whole; the most that the library takes."""

_SETTINGS = (
    (-3, MAPPED_FROM_BYTES),  # M_MMAP_THRESHOLD
    (-1, KEPT_BYTES),  # M_TRIM_THRESHOLD
    (-2, GROWTH_BYTES),  # M_TOP_PAD
    (-8, 1),  # M_ARENA_MAX: what one thread frees the next one uses; most calls are under the GIL
)


def keep_memory() -> bool:
    """Set it for this process, before it has other threads; False where the C library cannot."""
    mallopt = getattr(ctypes.CDLL(None), "mallopt", None)
    return mallopt is not None and all(mallopt(*setting) for setting in _SETTINGS)
