"""Look up event batches that are not yet in the event index.

Readers then never force a flush, which would delay the log. Keys are computed on demand. Event loop
thread only.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable
from itertools import islice
from typing import Any

from sortedcontainers import SortedDict

from exchange.feeds.index.ports import IndexKeys
from exchange.model.batches.batch import EventBatch

_END = b"\xff" * 8
"""Behind every key of a prefix."""


def page_from(batches: list[EventBatch], seq: int, max_bytes: int) -> list[EventBatch]:
    """As `Unwritten.read_from`, of any consecutive batches."""
    found: list[EventBatch] = []
    size = 0
    place = bisect_right(batches, seq, key=lambda batch: batch.previous_seq + 1) - 1
    while 0 <= place < len(batches) and (not found or size < max_bytes):
        found.append(batches[place])
        size += len(found[-1].raw)
        place += 1
    return found


class Unwritten:
    """Batches in order, the oldest first.

    Args:
        keys_of: the index keys of a batch.
    """

    def __init__(self, keys_of: Callable[[EventBatch], IndexKeys]) -> None:
        self._keys_of = keys_of
        self._batches: list[EventBatch] = []
        self._keys: Any = SortedDict()
        self._keyed = 0

    def __len__(self) -> int:
        return len(self._batches)

    def add(self, batch: EventBatch) -> None:
        """Take the next batch."""
        self._batches.append(batch)

    def all(self) -> list[EventBatch]:
        """All of them, to be written."""
        return list(self._batches)

    def drop(self, count: int) -> None:
        """The oldest `count` are in the index now."""
        del self._batches[:count]
        self._keys.clear()
        self._keyed = 0

    def read_from(self, seq: int, max_bytes: int) -> list[EventBatch]:
        """Batches from the one that holds an event on, about `max_bytes`; [] if it is older."""
        return page_from(self._batches, seq, max_bytes)

    def scan(self, prefix: bytes, start: bytes, limit: int, *, reverse: bool) -> dict[bytes, bytes]:
        """Keys with a prefix from `start` (inclusive) on, as `EventStore.scan_index` finds them."""
        for batch in self._batches[self._keyed :]:
            self._keys.update(self._keys_of(batch))
        self._keyed = len(self._batches)
        first, last = (prefix, start) if reverse else (start, prefix + _END)
        found = self._keys.irange(first, last, reverse=reverse)
        return {key: self._keys[key] for key in islice(found, limit)}
