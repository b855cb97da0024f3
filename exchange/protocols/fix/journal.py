"""What a session keeps between connections: sequence numbers and sent messages."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from typing import Protocol


class Journal(Protocol):
    """A FIX session's message store: its sequence numbers and the sent messages for resends.

    The session changes it; the connection commits it before anything is sent.
    """

    next_in: int
    next_out: int

    def log(self, direction: str, text: str) -> None:
        """Note a frame that is never resent (`in`, `out`), or an `event`."""

    def keep(self, seq: int, frame: str) -> None:
        """Keep an outgoing frame for resending."""

    def kept(self, first: int, last: int) -> Iterator[tuple[int, str]]:
        """The kept frames in this inclusive range, in order."""

    def reset(self) -> None:
        """Start both sequences at 1."""

    def commit(self) -> None:
        """Make all changes durable, or raise."""


def commit_each(journals: Sequence[Journal]) -> dict[Journal, Exception]:
    """Commit journals one by one. Returns the errors of those that failed."""
    failed: dict[Journal, Exception] = {}
    for journal in journals:
        try:
            journal.commit()
        except Exception as error:  # outermost: handed to the journal's connection
            failed[journal] = error
    return failed


class MemoryJournal:
    """An in-memory FIX message store that keeps the newest `frames_max` frames."""

    def __init__(self, frames_max: int = 100_000) -> None:
        self.next_in = self.next_out = 1
        self._frames: deque[tuple[int, str]] = deque(maxlen=frames_max)

    def log(self, direction: str, text: str) -> None:
        """Keep no log."""

    def keep(self, seq: int, frame: str) -> None:
        """Keep an outgoing frame for resending."""
        self._frames.append((seq, frame))

    def kept(self, first: int, last: int) -> Iterator[tuple[int, str]]:
        """The kept frames in this inclusive range, in order."""
        return iter([row for row in self._frames if first <= row[0] <= last])

    def reset(self) -> None:
        """Start both sequences at 1."""
        self.next_in = self.next_out = 1
        self._frames.clear()

    def commit(self) -> None:
        """Nothing is stored."""
