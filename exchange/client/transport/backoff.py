"""Exponential back-off, for the client and everything built on it."""

from __future__ import annotations


class Backoff:
    """Exponential back-off: retry delays that double from `first_s` up to `most_s`."""

    def __init__(self, first_s: float, most_s: float) -> None:
        self._first_s = self._next_s = first_s
        self._most_s = most_s

    def next_s(self) -> float:
        """The wait after one more failure."""
        wait_s, self._next_s = self._next_s, min(2 * self._next_s, self._most_s)
        return wait_s

    def reset(self) -> None:
        """Start over after a success."""
        self._next_s = self._first_s
