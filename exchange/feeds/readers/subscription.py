"""A bounded queue between the event loop and one reader that must not miss anything.

Executions and trades are never conflated: a reader that falls behind by more than the bound is
dropped with the sequence number to resume from.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple, Protocol

from exchange.errors import ExchangeError
from exchange.model.store.histories import Fork

EVERY = 0
"""The instrument id that subscribes to all instruments, including those listed later."""

TAKEN_WEIGHT = 4096
"""The most weight that one `LiveQueue.get` returns. After an overflow, this is all the memory that
a stalled client still holds."""

WHERE_TO_QUERY = (
    "query your orders and fills with ListOrderHistory and ListFills, or at "
    "/api/v1/order-history and /api/v1/trades"
)


class SlowReader(ExchangeError):
    """A subscriber fell too far behind and was dropped. It can resume from `resume_seq`."""

    def __init__(self, resume_seq: int) -> None:
        super().__init__(f"the reader is too slow and was dropped; resume from seq {resume_seq}")
        self.resume_seq = resume_seq


class HistoryGone(ExchangeError):
    """The requested event sequence number is no longer stored, or does not exist yet."""

    def __init__(self, wanted: int, oldest: int, newest: int) -> None:
        super().__init__(f"seq {wanted} is not available; there are {oldest} to {newest}")
        self.wanted = wanted
        self.oldest = oldest
        self.newest = newest


class ReportsPruned(HistoryGone):
    """A member asks for execution reports that are older than the events which the node keeps."""

    def __str__(self) -> str:
        return (
            f"{super().__str__()}. Missing: any reports from seq {self.wanted} to "
            f"{self.oldest - 1}, which this node no longer keeps; {WHERE_TO_QUERY}"
        )


class HistoryDiverged(HistoryGone):
    """The reader has seen events that a restore or a DR promotion took back."""

    def __init__(self, wanted: int, oldest: int, newest: int, fork: Fork) -> None:
        super().__init__(wanted, oldest, newest)
        self.fork = fork

    def __str__(self) -> str:
        return (
            f"the events after seq {self.fork.fork_seq} were lost in a restore or DR promotion, "
            f"and the reader has seen seq {self.wanted - 1}; discard what it has from those events "
            f"and resume after seq {self.fork.fork_seq}"
        )


@contextmanager
def pruned_reports() -> Iterator[None]:
    """Raise ReportsPruned in place of a HistoryGone that is due to pruning."""
    try:
        yield
    except HistoryDiverged:
        raise
    except HistoryGone as gone:
        if gone.wanted < gone.oldest:
            raise ReportsPruned(gone.wanted, gone.oldest, gone.newest) from gone
        raise


class QueuedItem[T](NamedTuple):
    """An item in a subscriber's queue, with its sequence number and its weight."""

    item: T
    seq: int
    weight: int


class LiveQueue[T]:
    """A subscriber's queue of live events, bounded by total weight. Event loop thread only."""

    def __init__(self, bound: int) -> None:
        self._bound = bound
        self._weight = 0
        self._waiting: deque[QueuedItem[T]] = deque()
        self._wake = asyncio.Event()
        self._resume_seq = 0
        self._closed = False

    def put(self, item: T, seq: int, weight: int = 1, *, wakes: bool = True) -> None:
        """Add an item. On overflow the queue is emptied, and `get` raises SlowReader.

        An empty queue accepts even an item that is heavier than the bound. Without `wakes`, a
        waiting reader gets the item with the next one, or after `wake`.
        """
        if self._closed or self._resume_seq:
            return
        if self._waiting and self._weight + weight > self._bound:
            self._resume_seq = self._waiting[0].seq
            self._weight = 0
            self._waiting.clear()
        else:
            self._waiting.append(QueuedItem(item, seq, weight))
            self._weight += weight
        if wakes or self._resume_seq:
            self._wake.set()

    def wake(self) -> None:
        """Wake the reader if any item is queued."""
        if self._waiting:
            self._wake.set()

    def close(self) -> None:
        """Accept no more items. The reader still gets those that are queued."""
        self._closed = True
        self._wake.set()

    async def get(self) -> list[T]:
        """Wait for items and take up to TAKEN_WEIGHT of them. Returns [] after `close`.

        Raises:
            SlowReader: the queue overflowed. The dropped items are in the event index.
        """
        if not self._waiting:
            await self._wake.wait()
        if self._resume_seq:
            raise SlowReader(self._resume_seq)
        taken: list[T] = []
        weight = 0
        while self._waiting:
            if taken and weight + self._waiting[0].weight > TAKEN_WEIGHT:
                break
            first = self._waiting.popleft()
            taken.append(first.item)
            weight += first.weight
        self._weight -= weight
        if not (self._waiting or self._closed):
            self._wake.clear()
        return taken


class Reader(Protocol):
    """A subscription to a feed, which the feed closes when the node stops."""

    def close(self) -> None:
        """Stop following."""


class Subscribers[S: Reader]:
    """A feed's subscriptions, by the instrument, member or account id that they follow.

    Event loop thread only.

    Attributes:
        count: the number of subscriptions, stored because it is read for every log entry.
    """

    def __init__(self) -> None:
        self._by_id: dict[int, list[S]] = {}
        self.count = 0

    def __contains__(self, followed_id: object) -> bool:
        return followed_id in self._by_id

    def __bool__(self) -> bool:
        return bool(self._by_id)

    def of(self, followed_id: int) -> tuple[S, ...]:
        """The subscriptions to one id, oldest first."""
        return tuple(self._by_id.get(followed_id, ()))

    def add(self, followed_id: int, reader: S) -> None:
        self._by_id.setdefault(followed_id, []).append(reader)
        self.count += 1

    def discard(self, followed_id: int, reader: S) -> None:
        """Remove a subscription if it is present."""
        readers = self._by_id.get(followed_id, [])
        if reader in readers:
            readers.remove(reader)
            self.count -= 1
        if not readers:
            self._by_id.pop(followed_id, None)

    def close(self) -> None:
        """End all subscriptions."""
        for readers in list(self._by_id.values()):
            for reader in list(readers):
                reader.close()
