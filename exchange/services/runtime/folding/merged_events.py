"""The events of all shards as one stream, in the order of their log times.

An idle log's time stands still, so it cannot say that nothing earlier will follow. Before a batch
is passed on, every shard is therefore asked for its newest event, and read up to there. A shard
that is down is left out, and its events follow late. A `MergeOrder` records where. The consumer can
name a time that the stream must not reach without that shard.

A busy shard is not asked, since its next page is about to say as much. That does not hold while
somebody waits for an event (`Shard.hurry`): then all are asked, and none lingers.
"""

from __future__ import annotations

import asyncio
import heapq
import time
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import aclosing, suppress
from operator import itemgetter
from typing import NamedTuple

from exchange.cancellation import cancel_until_done
from exchange.client import OverloadedError, UnavailableError
from exchange.client.feeds.events import Page, Position
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import Kinds
from exchange.services.runtime.cluster.connections import RETRY_S
from exchange.services.runtime.folding.merge_order import MergeOrder
from exchange.services.runtime.shard import Shard

AHEAD_BYTES = 16 << 20
BUSY_LINGERS = 1.5
"""A shard is busy while its pages follow each other within this many times `linger_ms`."""

_UNASKED = 1 << 64
Limit = Callable[[int], Awaitable[int]]
"""For the number of a shard that is down, the time from which it is waited for; 0 = never."""


class MergedPage(NamedTuple):
    """A page of event batches merged from all shards, with each shard's position after it."""

    batches: list[tuple[int, EventBatch]]
    positions: dict[int, Position]


class _ShardReader:
    """Reads and buffers one shard's events for the time-ordered merge of all shards."""

    def __init__(
        self, shard: Shard, after: Position, order: MergeOrder | None, linger_ms: int = 0
    ) -> None:
        self.shard, self.received, self.passed = shard, after, after
        self.batches: deque[EventBatch] = deque()
        self._read_ns = self._bytes = 0
        self._has_room = asyncio.Event()
        self._order = order
        self.was_left_out = True  # perhaps, before a restart
        self._busy_s = BUSY_LINGERS * linger_ms / 1000
        self._page_at = self._busy_until = float("-inf")

    @property
    def is_busy(self) -> bool:
        """Whether its next page can be expected soon."""
        return time.monotonic() < self._busy_until and not self.shard.is_down

    @property
    def is_awaited(self) -> bool:
        """Whether somebody waits for one of its events that has not been passed on."""
        return self.passed.seq < self.shard.awaited_seq and not self.shard.is_down

    @property
    def ts_ns(self) -> int:
        """The merge time up to which the shard has been read."""
        return self._merge_time(self.received.seq, self._read_ns)

    def time_of(self, batch: EventBatch) -> int:
        return self._merge_time(batch.head.first_seq, batch.head.ts_ns)

    def _merge_time(self, seq: int, ts_ns: int) -> int:
        return self._order.time_of(self.shard.number, seq, ts_ns) if self._order else ts_ns

    def is_late(self) -> bool:
        """Only after an outage: clocks that merely differ would need a record for each batch."""
        if not (self._order and self.batches):
            return False
        if seq := self._order.left_out.get(self.shard.number):
            return self.batches[-1].head.last_seq >= seq
        return self.was_left_out and self.time_of(self.batches[0]) < self._order.passed_ns

    async def read(self, pages: AsyncIterator[Page], news: asyncio.Event) -> None:
        async for page in pages:
            self.batches += page.batches
            self._bytes += sum(len(batch.raw) for batch in page.batches)
            if page.position.seq > self.received.seq:
                now = time.monotonic()
                if now < self._page_at + self._busy_s:
                    self._busy_until = now + self._busy_s
                self._page_at = now
            self.received = page.position
            newest = (batch.head.ts_ns for batch in page.batches[-1:])
            self._read_ns = max(self._read_ns, page.position.ts_ns, *newest)
            news.set()
            while self._bytes > AHEAD_BYTES:
                self._has_room.clear()
                await self._has_room.wait()

    async def newest_seq(self) -> int | None:
        """None if the shard is down."""
        return await self.shard.if_up(self._ask_newest_seq())

    async def _ask_newest_seq(self) -> int:
        while True:
            try:
                return (await self.shard.client.status()).last_seq
            except UnavailableError, OverloadedError:
                await asyncio.sleep(RETRY_S)

    def take(self, until_ns: int) -> list[tuple[int, int, EventBatch]]:
        """The next batches, each after its merge time and shard number."""
        taken = []
        while self.batches and (ts_ns := self.time_of(self.batches[0])) <= until_ns:
            taken.append((ts_ns, self.shard.number, batch := self.batches.popleft()))
            self._bytes -= len(batch.raw)
        if taken:
            last = taken[-1][2].head
            self.passed = Position(last.last_seq, last.ts_ns)
            self.was_left_out = False
        if not self.batches:
            self.passed = self.received
        self._has_room.set()
        return taken


async def merged_events(
    shards: Sequence[Shard],
    after: Mapping[int, Position],
    kinds: Kinds,
    linger_ms: int,
    required: Mapping[int, int] | None = None,
    *,
    order: MergeOrder | None = None,
    limit: Limit | None = None,
    only: Kinds | None = None,
    hurried: asyncio.Event | None = None,
) -> AsyncGenerator[MergedPage]:
    """Every batch of every shard once, each shard's in order. Raises as `Shard.events`.

    Up to its `required` event, a shard is waited for even while it is down. `limit` needs `order`.
    Set `hurried` after `Shard.hurry`, to end a wait for a busy shard.
    """
    required = required or {}

    def events(shard: Shard, start: Position) -> AsyncGenerator[Page]:
        return shard.events(start, kinds=kinds, linger_ms=linger_ms, only=only)

    if len(shards) == 1:
        async with aclosing(events(shards[0], after[0])) as pages:
            async for page in pages:
                yield MergedPage([(0, batch) for batch in page.batches], {0: page.position})
    news = hurried or asyncio.Event()
    readers = [_ShardReader(shard, after[shard.number], order, linger_ms) for shard in shards]
    tasks = [asyncio.create_task(r.read(events(r.shard, r.received), news)) for r in readers]
    for task in tasks:
        task.add_done_callback(lambda _: news.set())

    async def wait(timeout_s: float | None) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await news.wait()
        news.clear()
        for task in filter(asyncio.Task.done, tasks):
            task.result()

    try:
        while True:
            if not any(reader.batches for reader in readers):
                await wait(None)
            horizon = max((r.time_of(r.batches[-1]) for r in readers if r.batches), default=0)
            ends = await _ends(readers) if horizon else [0] * len(readers)
            while True:
                if order and horizon:
                    await _record_order(readers, required, order, limit)
                if _must_ask(readers, ends, is_ordered=bool(order)):
                    break
                behind = _behind(readers, ends, horizon, required)
                until_ns = min([horizon, *behind])
                if order:
                    until_ns, order.awaited = _within_limits(readers, order, until_ns)
                batches = _take(readers, until_ns, order)
                for reader, end in zip(readers, ends, strict=True):
                    reader.was_left_out |= end is None or reader.shard.is_down
                yield MergedPage(batches, {r.shard.number: r.passed for r in readers})
                if not (behind or (order and order.awaited)):
                    break
                await wait(5 * RETRY_S)
    finally:
        for task in tasks:
            cancel_until_done(task)


async def _ends(readers: Sequence[_ShardReader]) -> list[int | None]:
    """Up to which event each shard must be read; None if it is down."""
    is_awaited = any(one.is_awaited for one in readers)
    asked = [one for one in readers if is_awaited or not one.is_busy]
    answers = await asyncio.gather(*(one.newest_seq() for one in asked))
    ends = dict(zip(asked, answers, strict=True))
    return [ends.get(one, _UNASKED) for one in readers]


def _must_ask(
    readers: Sequence[_ShardReader], ends: Sequence[int | None], *, is_ordered: bool
) -> bool:
    """Whether a shard is back, or its next page can no longer stand in for an answer."""
    is_awaited = any(one.is_awaited for one in readers)
    return any(
        (end is None and is_ordered and not one.shard.is_down)
        or (end == _UNASKED and (is_awaited or not one.is_busy))
        for one, end in zip(readers, ends, strict=True)
    )


def _behind(
    readers: Sequence[_ShardReader],
    ends: Sequence[int | None],
    horizon_ns: int,
    required: Mapping[int, int],
) -> list[int]:
    """The times of the shards that may have further events up to the horizon."""
    times = []
    for one, end in zip(readers, ends, strict=True):
        is_unread = one.received.seq < (end or 0) and not one.shard.is_down
        is_required = horizon_ns and one.received.seq < required.get(one.shard.number, 0)
        if one.ts_ns <= horizon_ns and (is_unread or is_required):
            times.append(one.ts_ns)
            if end and end != _UNASKED and any(other.is_awaited for other in readers):
                one.shard.read_ahead_to(end)
    return times


async def _record_order(
    readers: Sequence[_ShardReader],
    required: Mapping[int, int],
    order: MergeOrder,
    limit: Limit | None,
) -> None:
    """When it returns, the log has every departure from the order of log times."""
    recorded = set[int]()

    def is_missed(one: _ShardReader) -> bool:
        is_awaited = one.received.seq < required.get(one.shard.number, 0)
        return one.shard.is_down and not is_awaited and one.shard.number not in recorded

    while True:
        if late := next((one for one in readers if one.is_late()), None):
            await order.delay(late.shard.number, late.batches[0].head.first_seq)
            recorded.discard(late.shard.number)
        elif missed := next(filter(is_missed, readers), None):
            number = missed.shard.number
            limit_ns = await limit(number) if limit else 0
            await order.leave_out(number, missed.received.seq + 1, limit_ns)
            recorded.add(number)
        else:
            return


def _within_limits(
    readers: Sequence[_ShardReader], order: MergeOrder, until_ns: int
) -> tuple[int, Shard | None]:
    """How far the next page can go, and the shard whose limit ends it, if any."""
    awaited = None
    for one in (reader for reader in readers if reader.shard.is_down):
        if one.batches:  # they can change its limit
            last_ns, cause = one.time_of(one.batches[-1]), None
        else:
            last_ns, cause = order.last_without(one.shard.number, until_ns), one.shard
        if last_ns < until_ns:
            until_ns, awaited = last_ns, cause
    return until_ns, awaited


def _take(
    readers: Sequence[_ShardReader], until_ns: int, order: MergeOrder | None
) -> list[tuple[int, EventBatch]]:
    taken = list(heapq.merge(*(one.take(until_ns) for one in readers), key=itemgetter(0)))
    if order and taken:
        order.passed_ns = max(order.passed_ns, taken[-1][0])
    return [(shard, batch) for _, shard, batch in taken]
