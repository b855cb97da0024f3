"""Detect changed files by change time, size and inode. SIGHUP counts as a change of all."""

from __future__ import annotations

import math
import signal
from pathlib import Path

AGAIN_S = 60.0
"""After so long, files that could not be used are to be read again: a certificate may have become
valid meanwhile."""

Stamp = tuple[int, ...]


class WatchedFiles:
    """Detects when files such as certificates change on disk. An empty path is ignored."""

    hangups = 0

    def __init__(self, *paths: str | Path) -> None:
        self._paths = [Path(path) for path in paths if path]
        self._known = self._last = self._stamps()
        self._again_s = math.inf

    def changed(self) -> bool:
        """Whether they are others than at the last yes, or at the start."""
        self._last = self._stamps()
        if self._last == self._known:
            return False
        self._known = self._last
        return True

    def settled(self) -> bool:
        """As `changed`, once nothing moved since the last look: for files that must fit."""
        before, self._last = self._last, self._stamps()
        return before == self._last and self.changed()

    def to_be_read(self, now_s: float) -> bool:
        """Whether they have settled, or could not be used AGAIN_S ago."""
        if not self.settled() and now_s < self._again_s:
            return False
        self._again_s = math.inf
        return True

    def could_not_be_used(self, now_s: float) -> None:
        """They are to be read again, also if nothing changes."""
        self._again_s = now_s + AGAIN_S

    def _stamps(self) -> list[Stamp]:
        return [(self.hangups, *_stamp(path)) for path in self._paths]


def reload_on_hangup() -> None:
    """Make SIGHUP reload every watched file, instead of ending the process. Main thread only."""

    def hang_up(*_: object) -> None:
        WatchedFiles.hangups += 1

    signal.signal(signal.SIGHUP, hang_up)


def _stamp(path: Path) -> Stamp:
    try:
        found = path.stat()
    except OSError:
        return ()
    return found.st_ctime_ns, found.st_mtime_ns, found.st_size, found.st_ino
