"""Order events per member: the execution stream, from any sequence number, never conflated."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Iterator
from itertools import islice
from typing import Any

from msgspec.structs import replace

from exchange.feeds.index.history import History
from exchange.feeds.members.source_filter import of_source
from exchange.feeds.readers.read_scheduler import Turns
from exchange.feeds.readers.subscription import TAKEN_WEIGHT, LiveQueue, Readers
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.excerpt import EXCERPT_EVENTS, By, Excerpt, excerpts

QUEUE_EVENTS = 32_768
"""Events that a reader may be behind before it is dropped; history serves it when it returns. Not
batches, of which one may hold thousands: about 5 MB for a reader who stands still."""

LARGE_EVENTS = 32_768
"""A batch with more (a mass cancel, a kill switch) is taken apart by each reader for itself, part
by part: in one go that would hold up all others, and be too much for any queue."""

LARGE_WEIGHT = QUEUE_EVENTS // 8
"""What such a batch counts in the queue, where its bytes are all that it holds."""

PAGE = 512
"""Batches of history found per index scan."""

LINGER_S = 0.005
"""A reader of one source is woken for the events of other sources at most this often."""


class ExecutionSubscription:
    """One member's order events from `start_seq` on; `history()`, then `live()`, then `close()`.

    With an `account_id` it gets only events about that account, however busy the others are. With
    a `source_prefix` it gets only those that `of_source` keeps.

    Attributes:
        told_seq: how far `history` has come.
    """

    def __init__(
        self,
        feed: ExecutionFeed,
        history: History[Any],
        turns: Turns,
        owner: tuple[int, int],
        start_seq: int,
        *,
        source_prefix: str = "",
    ) -> None:
        self._prefix = source_prefix.encode()
        self.member_id, self.account_id = owner
        self._feed = feed
        self._history = history
        self._turns = turns
        self._live = LiveQueue[Excerpt | Iterator[Excerpt]](QUEUE_EVENTS)
        self._got: deque[Excerpt | Iterator[Excerpt]] = deque()
        self._live_from = history.last_seq + 1
        self._start_seq = start_seq or self._live_from
        self.told_seq = self._start_seq - 1

    def put(self, excerpt: Excerpt) -> None:
        """Queue live events."""
        if not self._prefix:
            self._live.put(self._of_member(excerpt), excerpt.first_seq, excerpt.count)
        elif kept := of_source(excerpt, self._prefix):
            is_own = self._prefix in kept.raw
            self._live.put(self._of_member(kept), kept.first_seq, kept.count, wakes=is_own)
            if not is_own:
                self._feed.wake_soon(self._live)

    def _of_member(self, excerpt: Excerpt) -> Excerpt:
        return replace(excerpt, owner_id=self.member_id) if self.account_id else excerpt

    def put_large(self, batch: EventBatch) -> None:
        """Queue a live batch that is taken apart when it is read."""
        self._live.put(self._mine(batch), batch.head.first_seq, LARGE_WEIGHT)

    def _mine(self, batch: EventBatch) -> Iterator[Excerpt]:
        by, owner = (
            (By.ACCOUNT, self.account_id) if self.account_id else (By.MEMBER, self.member_id)
        )
        found = excerpts(batch, by, (owner,), self._start_seq)
        if self._prefix:
            found = filter(None, (of_source(excerpt, self._prefix) for excerpt in found))
        return map(self._of_member, found)

    async def history(self) -> AsyncIterator[list[Excerpt]]:
        """What happened from start_seq up to the moment of subscription, in pages."""
        if self._start_seq < self._live_from:
            async for page in self._turns.pages(self._past()):
                if page or self.account_id or self._prefix:  # an empty one: the search goes on
                    yield page

    def _past(self) -> Iterator[Excerpt | None]:
        seq = self._start_seq
        while True:
            found = self._history.member_batches(self.member_id, seq, PAGE)
            for first_seq in found:
                if first_seq >= self._live_from:
                    return
                batch = self._history.batch_at(first_seq)
                yield from self._mine(batch)
                self.told_seq = batch.head.last_seq
                seq = self.told_seq + 1
                yield None
            if len(found) < PAGE:
                return

    async def live(self) -> list[Excerpt]:
        """Live events that wait, at least one; [] when the feed is closed; SlowReader if cut."""
        while True:
            if not self._got:
                self._got.extend(await self._live.get())
            if not self._got:
                return []
            first = self._got.popleft()
            if isinstance(first, Excerpt):
                return [first, *self._small()]
            if part := list(islice(first, TAKEN_WEIGHT // EXCERPT_EVENTS)):
                self._got.appendleft(first)
                return part

    def _small(self) -> Iterator[Excerpt]:
        while self._got and isinstance(self._got[0], Excerpt):
            yield self._got[0]
            self._got.popleft()

    def close(self) -> None:
        """Stop following."""
        self._live.close()
        self._feed.forget(self)


class ExecutionFeed:
    """All members' order events. Event loop thread only."""

    def __init__(self, history: History[Any], turns: Turns) -> None:
        self._history = history
        self._turns = turns
        self._readers = {by: Readers[ExecutionSubscription]() for by in (By.MEMBER, By.ACCOUNT)}
        self._all: dict[ExecutionSubscription, None] = {}
        self._lingering: dict[LiveQueue[Any], None] | None = None

    def wake_soon(self, queue: LiveQueue[Any]) -> None:
        """Wake a reader now, or with the others once LINGER_S has passed since the last time."""
        if self._lingering is None:
            self._lingering = {queue: None}
            self._wake_lingering()
        else:
            self._lingering[queue] = None

    def _wake_lingering(self) -> None:
        queues = self._lingering or {}
        self._lingering = {} if queues else None
        for queue in queues:
            queue.wake()
        if queues:
            asyncio.get_running_loop().call_later(LINGER_S, self._wake_lingering)

    def on_batch(self, batch: EventBatch) -> None:
        """Tell the readers; call it after `History.on_batch`."""
        if not self._all:
            return
        if batch.head.event_count > LARGE_EVENTS:
            members = set(batch.overview.concerned.members)
            for reader in [one for one in self._all if one.member_id in members]:
                reader.put_large(batch)
            return
        for by, readers in self._readers.items():
            for excerpt in excerpts(batch, by, readers) if readers else ():
                for reader in readers.of(excerpt.owner_id):
                    reader.put(excerpt)

    def subscribe(
        self, member_id: int, start_seq: int, account_id: int = 0, source_prefix: str = ""
    ) -> ExecutionSubscription:
        """Follow a member, or one of its accounts, from `start_seq` (inclusive; 0 = from now).

        Raises:
            HistoryGone: older than what is kept, or in the future.
        """
        self._history.refuse_start(start_seq)
        owner = (member_id, account_id)
        reader = ExecutionSubscription(
            self, self._history, self._turns, owner, start_seq, source_prefix=source_prefix
        )
        self._readers[By.ACCOUNT if account_id else By.MEMBER].add(account_id or member_id, reader)
        self._all[reader] = None
        return reader

    def forget(self, reader: ExecutionSubscription) -> None:
        """Stop feeding a reader; used by its `close`."""
        readers = self._readers[By.ACCOUNT if reader.account_id else By.MEMBER]
        readers.discard(reader.account_id or reader.member_id, reader)
        self._all.pop(reader, None)

    def close(self) -> None:
        """End all subscriptions (the node stops)."""
        for readers in self._readers.values():
            readers.close()

    @property
    def subscriber_count(self) -> int:
        """Readers now."""
        return len(self._all)
