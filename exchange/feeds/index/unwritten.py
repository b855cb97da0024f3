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
"""Appended to a prefix, it sorts after every key with that prefix."""


def page_from(batches: list[EventBatch], seq: int, max_bytes: int) -> list[EventBatch]:
    """Of consecutive batches, about `max_bytes` from the one that holds `seq`; [] if older."""
    page: list[EventBatch] = []
    size = 0
    place = bisect_right(batches, seq, key=lambda each: each.previous_seq + 1) - 1
    while 0 <= place < len(batches) and (not page or size < max_bytes):
        batch = batches[place]
        page.append(batch)
        size += len(batch.raw)
        place += 1
    return page


class UnwrittenBatches:
    """The event batches that wait to be written to the event index, searchable like the index.

    Args:
        keys_of: computes the index keys of a batch.
    """

    def __init__(self, keys_of: Callable[[EventBatch], IndexKeys]) -> None:
        self._keys_of = keys_of
        self._batches: list[EventBatch] = []
        self._keys: Any = SortedDict()
        self._keyed_count = 0

    def __len__(self) -> int:
        return len(self._batches)

    def add(self, batch: EventBatch) -> None:
        self._batches.append(batch)

    def all(self) -> list[EventBatch]:
        """A copy of the list of batches, oldest first."""
        return list(self._batches)

    def drop(self, count: int) -> None:
        """Forget the oldest `count` batches, which have been written."""
        del self._batches[:count]
        self._keys.clear()
        self._keyed_count = 0

    def read_from(self, seq: int, max_bytes: int) -> list[EventBatch]:
        """Batches from the one that holds an event on, about `max_bytes`; [] if it is older."""
        return page_from(self._batches, seq, max_bytes)

    def scan(self, prefix: bytes, start: bytes, limit: int, *, reverse: bool) -> dict[bytes, bytes]:
        """Keys with a prefix from `start` (inclusive) on, as `EventStore.scan_index` finds them."""
        for batch in self._batches[self._keyed_count :]:
            self._keys.update(self._keys_of(batch))
        self._keyed_count = len(self._batches)
        lowest, highest = (prefix, start) if reverse else (start, prefix + _END)
        keys = self._keys.irange(lowest, highest, reverse=reverse)
        return {key: self._keys[key] for key in islice(keys, limit)}
