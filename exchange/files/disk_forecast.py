"""Estimate the days until a disk is full, from its free space over the last day."""

from __future__ import annotations

import math
from collections import deque

DAY_S = 86_400
SAMPLE_S = 300
EDGE_SAMPLES = 12
"""Each end of the window counts with its most free space, so a staged backup is not growth."""

WARNING_DAYS = 14


class DiskForecast:
    """Estimates the days until a disk is full. Call `note` at least every few minutes."""

    def __init__(self) -> None:
        self._samples: deque[tuple[float, int]] = deque(maxlen=DAY_S // SAMPLE_S + EDGE_SAMPLES)
        self.days_left = math.inf
        """Infinite if the disk is not filling, and for the first two hours."""

    def note(self, now_s: float, free_bytes: int) -> None:
        """Take a reading."""
        if self._samples and now_s < self._samples[-1][0] + SAMPLE_S:
            return
        self._samples.append((now_s, free_bytes))
        if len(self._samples) >= 2 * EDGE_SAMPLES:
            times, free = zip(*self._samples, strict=True)
            used = max(free[:EDGE_SAMPLES]) - max(free[-EDGE_SAMPLES:])
            days = (times[-EDGE_SAMPLES] - times[0]) / DAY_S
            self.days_left = free_bytes * days / used if used > 0 else math.inf
