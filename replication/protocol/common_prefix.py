"""Find the common prefix of two logs by binary search over chain digests.

A chain digest covers all entries up to its index, so equal digests mean equal logs up to there.
The search finds the highest such index. It relies on content alone, not on epochs or commit
indexes (rule 6).
"""

from __future__ import annotations


class PrefixSearch:
    """Binary search for the highest index at which a primary's and a follower's logs agree.

    Args:
        low: the lowest index that both logs still have.
        high: the highest index that both logs have.
        first: the index to probe first, clamped to the bounds. A good guess saves round trips.
    """

    def __init__(self, low: int, high: int, first: int) -> None:
        self._highest_equal = low - 1  # low - 1 = no index is known to be equal yet
        self._upper_bound = high  # the highest index that may still be equal
        self.low = low
        self.asked = min(max(first, low), high)  # the index being probed

    @property
    def done(self) -> bool:
        return self._highest_equal >= self._upper_bound

    @property
    def common(self) -> int | None:
        """The highest equal index once `done`; None if the logs differ even at `low`."""
        return self._highest_equal if self._highest_equal >= self.low else None

    @property
    def first_different(self) -> int:
        """The index after `common`, or `low` if there is none."""
        return self._highest_equal + 1

    def answer(self, index: int, *, equal: bool) -> None:
        """Record the probe result at `index` and choose the next index to probe."""
        if equal:
            self._highest_equal = max(self._highest_equal, index)
        else:
            self._upper_bound = min(self._upper_bound, index - 1)
        middle = (self._highest_equal + self._upper_bound + 1) // 2
        self.asked = min(max(middle, self.low), self._upper_bound)
