"""A bounded queue between the event loop and one reader that must not miss anything.

Executions and trades are never conflated: a reader that falls behind by more than the bound is
dropped with the sequence number to resume from.
"""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Generic, NamedTuple, Protocol, TypeVar

from exchange.errors import ExchangeError
from exchange.model.store.histories import Fork

T = TypeVar("T")

EVERY = 0
"""Followed instead of an instrument: all of them, also those to come."""

TAKEN_WEIGHT = 4096
"""What a reader takes at a time. It holds that while its client does not read, and nothing more
once it was cut."""


class SlowReader(ExchangeError):
    """The reader fell behind and was dropped; subscribe again from `resume_seq`."""

    def __init__(self, resume_seq: int) -> None:
        super().__init__(f"the reader is too slow and was dropped; resume from seq {resume_seq}")
        self.resume_seq = resume_seq


class HistoryGone(ExchangeError):
    """The sequence asked for is no longer (or not yet) there."""

    def __init__(self, wanted: int, oldest: int, newest: int) -> None:
        super().__init__(f"seq {wanted} is not available; there are {oldest} to {newest}")
        self.wanted = wanted
        self.oldest = oldest
        self.newest = newest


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


class Waiting(NamedTuple, Generic[T]):
    """An item that a reader has yet to take, its sequence number and what it weighs."""

    item: T
    seq: int
    weight: int


class LiveQueue(Generic[T]):
    """Items in order with a bound on what they weigh together. Event loop thread only."""

    def __init__(self, bound: int) -> None:
        self._bound = bound
        self._weight = 0
        self._waiting: deque[Waiting[T]] = deque()
        self._wake = asyncio.Event()
        self._resume_seq = 0
        self._closed = False

    def put(self, item: T, seq: int, weight: int = 1, *, wakes: bool = True) -> None:
        """Add an item; beyond the bound the reader is cut, and resumes at the first that waited.

        An item that alone is heavier than the bound is taken where nothing waits. Without `wakes`,
        a reader that is already waiting gets it with the next item, or after `wake`.
        """
        if self._closed or self._resume_seq:
            return
        if self._waiting and self._weight + weight > self._bound:
            self._resume_seq = self._waiting[0].seq
            self._weight = 0
            self._waiting.clear()
        else:
            self._waiting.append(Waiting(item, seq, weight))
            self._weight += weight
        if wakes or self._resume_seq:
            self._wake.set()

    def wake(self) -> None:
        """Let the reader take what waits."""
        if self._waiting:
            self._wake.set()

    def close(self) -> None:
        """No more items; the reader gets what is there, then the end."""
        self._closed = True
        self._wake.set()

    async def get(self) -> list[T]:
        """The next items that wait, at least one, of TAKEN_WEIGHT at most; [] after `close`.

        Raises:
            SlowReader: the bound was reached; what waited then is to be had from the history.
        """
        if not self._waiting:
            await self._wake.wait()
        if self._resume_seq:
            raise SlowReader(self._resume_seq)
        taken: list[T] = []
        weight = 0
        while self._waiting and (not taken or weight + self._waiting[0].weight <= TAKEN_WEIGHT):
            first = self._waiting.popleft()
            taken.append(first.item)
            weight += first.weight
        self._weight -= weight
        if not (self._waiting or self._closed):
            self._wake.clear()
        return taken


class Reader(Protocol):
    """Someone who follows a feed."""

    def close(self) -> None:
        """Stop following."""


S = TypeVar("S", bound=Reader)


class Readers(Generic[S]):
    """Who follows what: the readers of a feed by the id that they follow. Loop thread only.

    Attributes:
        count: readers now; kept, since every entry asks for it.
    """

    def __init__(self) -> None:
        self._by_id: dict[int, list[S]] = {}
        self.count = 0

    def __contains__(self, followed_id: object) -> bool:
        return followed_id in self._by_id

    def __bool__(self) -> bool:
        return bool(self._by_id)

    def of(self, followed_id: int) -> tuple[S, ...]:
        """The readers of one id, in the order in which they came."""
        return tuple(self._by_id.get(followed_id, ()))

    def add(self, followed_id: int, reader: S) -> None:
        """Begin to feed a reader."""
        self._by_id.setdefault(followed_id, []).append(reader)
        self.count += 1

    def discard(self, followed_id: int, reader: S) -> None:
        """Stop feeding a reader; one that is not fed (any more) is fine."""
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
