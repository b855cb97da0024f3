"""Order events per member: the execution stream, from any sequence number, never conflated."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Iterator
from itertools import islice
from typing import Any

from msgspec.structs import replace

from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.members.source_filter import of_source
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.feeds.readers.subscription import (
    TAKEN_WEIGHT,
    LiveQueue,
    Subscribers,
    pruned_reports,
)
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.excerpt import EXCERPT_EVENTS, By, Excerpt, excerpts

QUEUE_EVENTS = 32_768
"""How many events a subscriber may fall behind before it is disconnected and must resume from the
event index. The limit counts events because one batch may hold thousands. A subscriber that reads
nothing costs about 5 MB."""

LARGE_EVENTS = 32_768
"""A batch with more events, such as a mass cancel, is queued whole, and each subscriber splits it
as it reads. Splitting it at once would block the event loop and overflow every queue."""

LARGE_WEIGHT = QUEUE_EVENTS // 8
"""The weight of a large batch in a queue. It is low because the queue holds only its bytes."""

PAGE = 512
"""How many batches one index scan finds."""

LINGER_S = 0.005
"""A reader of one source is woken for the events of other sources at most this often."""


class ExecutionSubscription:
    """A subscription to one member's execution reports from `start_seq` on.

    Call `history`, then `live` repeatedly, then `close`.

    With an `account_id` it gets only events about that account, however busy the others are. With
    a `source_prefix` it gets only those that `of_source` keeps.

    Attributes:
        published_seq: the last event that `history` has covered.
    """

    def __init__(
        self,
        feed: ExecutionFeed,
        history: EventIndex[Any],
        turns: ReadScheduler,
        owner: tuple[int, int],
        start_seq: int,
        *,
        source_prefix: str = "",
    ) -> None:
        self._prefix = source_prefix.encode()
        self.member_id, self.account_id = owner
        self._feed = feed
        self._history = history
        self._read_scheduler = turns
        self._live = LiveQueue[Excerpt | Iterator[Excerpt]](QUEUE_EVENTS)
        self._dequeued: deque[Excerpt | Iterator[Excerpt]] = deque()
        self._live_from = history.last_seq + 1
        self._start_seq = start_seq or self._live_from
        self.published_seq = self._start_seq - 1

    def put(self, excerpt: Excerpt) -> None:
        """Queue live events."""
        if not self._prefix:
            self._live.put(self._with_member_id(excerpt), excerpt.first_seq, excerpt.count)
        elif filtered := of_source(excerpt, self._prefix):
            is_own = self._prefix in filtered.raw
            self._live.put(
                self._with_member_id(filtered), filtered.first_seq, filtered.count, wakes=is_own
            )
            if not is_own:
                self._feed.wake_soon(self._live)

    def _with_member_id(self, excerpt: Excerpt) -> Excerpt:
        return replace(excerpt, owner_id=self.member_id) if self.account_id else excerpt

    def put_large(self, batch: EventBatch) -> None:
        """Queue a live batch that is taken apart when it is read."""
        self._live.put(self._excerpts_in(batch), batch.head.first_seq, LARGE_WEIGHT)

    def _excerpts_in(self, batch: EventBatch) -> Iterator[Excerpt]:
        by = By.ACCOUNT if self.account_id else By.MEMBER
        owner_id = self.account_id or self.member_id
        own_excerpts = excerpts(batch, by, (owner_id,), self._start_seq)
        if self._prefix:
            own_excerpts = filter(
                None, (of_source(excerpt, self._prefix) for excerpt in own_excerpts)
            )
        return map(self._with_member_id, own_excerpts)

    async def history(self) -> AsyncIterator[list[Excerpt]]:
        """Events from `start_seq` up to the moment of subscription, in pages."""
        if self._start_seq < self._live_from:
            with pruned_reports():
                async for page in self._read_scheduler.pages(self._stored_excerpts()):
                    # A filtered search can be long, and an empty page shows that it still runs.
                    if page or self.account_id or self._prefix:
                        yield page

    def _stored_excerpts(self) -> Iterator[Excerpt | None]:
        """Yield the stored events, and None after each batch so that the caller may pause."""
        seq = self._start_seq
        while True:
            batch_seqs = self._history.member_batches(self.member_id, seq, PAGE)
            for first_seq in batch_seqs:
                if first_seq >= self._live_from:
                    return
                batch = self._history.batch_at(first_seq)
                yield from self._excerpts_in(batch)
                self.published_seq = batch.head.last_seq
                seq = self.published_seq + 1
                yield None
            if len(batch_seqs) < PAGE:
                return

    async def live(self) -> list[Excerpt]:
        """Wait for events. Returns [] once closed; raises SlowReader after an overflow."""
        while True:
            if not self._dequeued:
                self._dequeued.extend(await self._live.get())
            if not self._dequeued:
                return []
            item = self._dequeued.popleft()
            if isinstance(item, Excerpt):
                return [item, *self._take_excerpts()]
            if part := list(islice(item, TAKEN_WEIGHT // EXCERPT_EVENTS)):
                self._dequeued.appendleft(item)
                return part

    def _take_excerpts(self) -> Iterator[Excerpt]:
        """Take the dequeued excerpts up to the next large batch."""
        while self._dequeued and isinstance(self._dequeued[0], Excerpt):
            yield self._dequeued[0]
            self._dequeued.popleft()

    def close(self) -> None:
        self._live.close()
        self._feed.forget(self)


class ExecutionFeed:
    """The private feed of all members' execution reports. Event loop thread only."""

    def __init__(self, history: EventIndex[Any], turns: ReadScheduler) -> None:
        self._history = history
        self._read_scheduler = turns
        self._readers = {by: Subscribers[ExecutionSubscription]() for by in (By.MEMBER, By.ACCOUNT)}
        self._subscriptions: dict[ExecutionSubscription, None] = {}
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
        """Publish a batch's order events. Call it after `EventIndex.on_batch`."""
        if not self._subscriptions:
            return
        if batch.head.event_count > LARGE_EVENTS:
            members = set(batch.overview.concerned.members)
            concerned_readers = [
                reader for reader in self._subscriptions if reader.member_id in members
            ]
            for reader in concerned_readers:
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
        with pruned_reports():
            self._history.refuse_start(start_seq)
        owner = (member_id, account_id)
        reader = ExecutionSubscription(
            self, self._history, self._read_scheduler, owner, start_seq, source_prefix=source_prefix
        )
        readers = self._readers[By.ACCOUNT if account_id else By.MEMBER]
        readers.add(account_id or member_id, reader)
        self._subscriptions[reader] = None
        return reader

    def forget(self, reader: ExecutionSubscription) -> None:
        """Remove a subscription. Called by its `close`."""
        readers = self._readers[By.ACCOUNT if reader.account_id else By.MEMBER]
        readers.discard(reader.account_id or reader.member_id, reader)
        self._subscriptions.pop(reader, None)

    def close(self) -> None:
        """End all subscriptions (the node stops)."""
        for readers in self._readers.values():
            readers.close()

    @property
    def subscriber_count(self) -> int:
        return len(self._subscriptions)
