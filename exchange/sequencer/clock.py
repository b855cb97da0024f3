"""The clock that stamps entries: the only wall clock between the socket and the log.

Log time never goes back. A brief forward jump would run auctions early and then freeze time, so
large steps are followed only after a delay.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from storage.platform import monotonic_ns

__all__ = ["FOLLOW_NS", "STEP_NS", "BackdatedClock", "BentClock", "SystemClock", "monotonic_ns"]

STEP_NS: Final = 2_000_000_000
"""A smaller step of the system clock counts as a correction and is followed at once."""

FOLLOW_NS: Final = 600_000_000_000
"""A larger step is followed after this long, which leaves time to undo a mistake."""


class SystemClock:
    """Thread-safe Unix time in nanoseconds that delays large steps of the system clock.

    Args:
        wall_ns: the system clock, which may jump.
        steady_ns: a monotonic clock.
    """

    def __init__(
        self,
        wall_ns: Callable[[], int] = time.time_ns,
        steady_ns: Callable[[], int] = monotonic_ns,
    ) -> None:
        self._wall_ns = wall_ns
        self._steady_ns = steady_ns
        self._offset_ns = wall_ns() - steady_ns()
        self._stepped_at_ns: int | None = None

    def now_ns(self) -> int:
        """The current time, excluding any step that has not been accepted yet."""
        steady_ns = self._steady_ns()
        offset_ns = self._wall_ns() - steady_ns
        since_ns = self._stepped_at_ns
        if abs(offset_ns - self._offset_ns) < STEP_NS:
            since_ns = None
        elif since_ns is None:
            since_ns = steady_ns
        elif steady_ns - since_ns >= FOLLOW_NS:
            since_ns = None
        self._stepped_at_ns = since_ns
        if since_ns is None:
            self._offset_ns = offset_ns
        return steady_ns + self._offset_ns

    def follow_step(self) -> None:
        """Take the machine's time now, because the other voters confirm it."""
        self._offset_ns, self._stepped_at_ns = self._wall_ns() - self._steady_ns(), None

    def ignore_step(self) -> None:
        """Start the delay again, because the other voters contradict the machine's time."""
        self._stepped_at_ns = None

    @property
    def step_ns(self) -> int:
        """Size of the clock step that has not been accepted yet; negative = backwards."""
        step_ns = self._wall_ns() - self._steady_ns() - self._offset_ns
        return step_ns if abs(step_ns) >= STEP_NS else 0


class BackdatedClock:
    """A clock that lags by the nanoseconds in a file, so that a new demo can trade its past.

    That ends for good when the file is gone, and at the latest after FOLLOW_NS.
    """

    def __init__(self, now_ns: Callable[[], int], path: Path) -> None:
        self._now_ns, self._path = now_ns, path
        self._until_ns = monotonic_ns() + FOLLOW_NS

    def now_ns(self) -> int:
        """Now, less the lag."""
        if monotonic_ns() < self._until_ns:
            try:
                return self._now_ns() - max(int(self._path.read_text("ascii")), 0)
            except FileNotFoundError:
                self._until_ns = 0
        return self._now_ns()


class BentClock(SystemClock):
    """The system clock plus an offset from a file, so that tests can make time jump.

    The file is followed at once, and a step of the machine's clock with the usual delay.

    Args:
        path: holds a decimal number of nanoseconds, negative to go back; absent = the true time.
            Read again for each stamp. ValueError when it holds something else.
    """

    def __init__(self, path: Path, wall_ns: Callable[[], int] = time.time_ns) -> None:
        super().__init__(wall_ns)
        self._path = path

    def now_ns(self) -> int:
        """The current time plus the file's offset."""
        try:
            text = self._path.read_text("ascii")
        except FileNotFoundError:
            return super().now_ns()
        return super().now_ns() + int(text)
