"""The events of all shards as one stream, in the order of their log times.

An idle log's time stands still, so it cannot say that nothing earlier will follow. Before a batch
is passed on, every shard is therefore asked for its newest event, and read up to there. A shard
that is down is left out, and its events follow late.
"""

from __future__ import annotations

import asyncio
import heapq
from collections import deque
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing, suppress
from typing import NamedTuple

from exchange.cancellation import cancel_until_done
from exchange.client import OverloadedError, UnavailableError
from exchange.client.feeds.events import Position
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import Kinds
from exchange.services.runtime.link.cluster_link import RETRY_S
from exchange.services.runtime.shard import Shard

AHEAD_BYTES = 16 << 20


class MergedPage(NamedTuple):
    """Batches with their shards' numbers, and each shard's position after them."""

    batches: list[tuple[int, EventBatch]]
    positions: dict[int, Position]


class _Reader:
    def __init__(self, shard: Shard, after: Position) -> None:
        self.shard, self.received, self.passed = shard, after, after
        self.batches: deque[EventBatch] = deque()
        self.ts_ns = self._bytes = 0
        self._has_room = asyncio.Event()

    async def read(self, kinds: Kinds, linger_ms: int, news: asyncio.Event) -> None:
        async for page in self.shard.events(self.received, kinds=kinds, linger_ms=linger_ms):
            self.batches += page.batches
            self._bytes += sum(len(batch.raw) for batch in page.batches)
            self.received = page.position
            newest = (batch.head.ts_ns for batch in page.batches[-1:])
            self.ts_ns = max(self.ts_ns, page.position.ts_ns, *newest)
            news.set()
            while self._bytes > AHEAD_BYTES:
                self._has_room.clear()
                await self._has_room.wait()

    async def newest_seq(self) -> int:
        while True:
            try:
                return (await self.shard.client.status()).last_seq
            except (UnavailableError, OverloadedError):
                await asyncio.sleep(RETRY_S)

    def take(self, until_ns: int) -> list[tuple[int, EventBatch]]:
        taken = []
        while self.batches and (head := self.batches[0].head).ts_ns <= until_ns:
            taken.append((self.shard.number, batch := self.batches.popleft()))
            self.passed = Position(head.last_seq, head.ts_ns)
            self._bytes -= len(batch.raw)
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
) -> AsyncGenerator[MergedPage, None]:
    """Every batch of every shard once, each shard's in order. Raises as `Shard.events`.

    Up to its `required` event, a shard is waited for even while it is down.
    """
    required = required or {}
    if len(shards) == 1:
        async with aclosing(shards[0].events(after[0], kinds=kinds, linger_ms=linger_ms)) as pages:
            async for page in pages:
                yield MergedPage([(0, batch) for batch in page.batches], {0: page.position})
    news, readers = asyncio.Event(), [_Reader(shard, after[shard.number]) for shard in shards]
    tasks = [asyncio.create_task(reader.read(kinds, linger_ms, news)) for reader in readers]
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
            horizon = max((r.batches[-1].head.ts_ns for r in readers if r.batches), default=0)
            ends: Sequence[int | None] = [0] * len(readers)
            if horizon:
                ends = await asyncio.gather(*(r.shard.if_up(r.newest_seq()) for r in readers))
            while True:
                behind = [
                    r.ts_ns
                    for r, end in zip(readers, ends, strict=True)
                    if r.ts_ns <= horizon
                    if (r.received.seq < (end or 0) and not r.shard.is_down)
                    or (horizon and r.received.seq < required.get(r.shard.number, 0))
                ]
                taken = (reader.take(min([horizon, *behind])) for reader in readers)
                batches = list(heapq.merge(*taken, key=lambda item: item[1].head.ts_ns))
                yield MergedPage(batches, {r.shard.number: r.passed for r in readers})
                if not behind:
                    break
                await wait(5 * RETRY_S)
    finally:
        for task in tasks:
            cancel_until_done(task)
