"""How large the write-ahead log should be, so that appends go on while checkpoints are late.

A file that is large from the start would slow every start and take space on every idle node. So it
grows with the load, by a few stripes after each checkpoint, and never delays a flush for long.
"""

from __future__ import annotations

import math
import time
from pathlib import Path
from typing import Final

from storage.disk_room import free_bytes

HOLD_S: Final = 4.0
"""A half should hold the appends of so many seconds, at the rate of the last lap."""

STRIPES_MAX: Final = 80
"""Of each half: 40 MiB, or 2.4 s of 250,000 orders a second."""

GROWN_STRIPES_MIN: Final = 3
"""Enough for a frame with 1 MiB of entries, the largest that default limits give."""

_STEP_STRIPES_MIN: Final = 2


class WalGrowth:
    """Decides to how many stripes the halves of a journal's write-ahead log grow.

    Attributes:
        reserve: bytes that growth leaves free on the disk; None = the file must not grow.
    """

    def __init__(self, directory: Path) -> None:
        self.reserve: int | None = None
        self._directory = directory
        self._lap_began_s = time.monotonic()

    def after_lap(self, stripes: int, filled_stripes: float) -> int:
        """The next size of a half that has `stripes`, after a lap that has just ended."""
        now_s = time.monotonic()
        lap_s = now_s - self._lap_began_s
        self._lap_began_s = now_s
        if self.reserve is None or lap_s >= HOLD_S * filled_stripes:
            return stripes
        # The first stripe is extra, because it can be full when a checkpoint stops.
        needed = 1 + math.ceil(HOLD_S * filled_stripes / max(lap_s, 1e-6))
        step = max(math.ceil(filled_stripes), _STEP_STRIPES_MIN)
        return max(stripes, min(needed, stripes + step, STRIPES_MAX))

    def after_large_append(self, stripes: int, entry_stripes: int) -> int:
        """The next size of a half, after an append whose largest entry needs `entry_stripes`."""
        if self.reserve is None:
            return stripes
        return max(stripes, GROWN_STRIPES_MIN, min(entry_stripes, STRIPES_MAX))

    def has_room(self, stripe_bytes: int) -> bool:
        """Whether the disk has room for the largest file beside its reserve. Raises OSError."""
        largest = 2 * STRIPES_MAX * stripe_bytes
        return self.reserve is not None and free_bytes(self._directory) >= self.reserve + largest
