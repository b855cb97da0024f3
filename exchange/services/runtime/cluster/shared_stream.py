"""One read of the event stream for all services of a process.

A reader starts on a stream of its own, where the node checks its position, and moves to the shared
one when it has caught up. The shared stream runs at the pace of its fastest reader, and each takes
pages from it at its own. One that falls BUFFER_BYTES behind goes back to its own stream, so it
holds up nobody and memory stays bounded.
After any error all go back, and each gets from the node the answer for its own position. So do
readers of a few kinds of event when the last reader of all events leaves.
"""

from __future__ import annotations

import asyncio
import time
from bisect import bisect_right
from collections.abc import AsyncGenerator
from contextlib import aclosing
from functools import partial
from operator import attrgetter
from typing import NamedTuple

from exchange.cancellation import cancel_until_done
from exchange.client import ClientError
from exchange.client.feeds.events import EventCursor, Page, Position
from exchange.model.batches.batch import EventBatch, having, raws_of
from exchange.model.batches.event_scan import Kinds
from exchange.services.runtime.cluster.connections import STANDBY, ClusterConnection, log

BUFFER_BYTES = 128 << 20
"""Some seconds at the top rate, so that a reader stays while it writes a file or a checkpoint."""

LEAD_BYTES = 8 << 20
"""How far the stream is read ahead of its fastest reader."""

PAGE_BYTES = 2 << 20
"""A reader that is behind gets so much at a time, and keeps the event loop meanwhile."""

REST_FACTOR, REST_S_MAX, PAUSE_S_MIN = 4, 0.05, 0.002
BATCH_BYTES = 400
"""The memory of a batch's Python objects."""


class BufferedPage(NamedTuple):
    """One buffered page of a process's shared event stream.

    `end` counts the bytes of the stream up to and including it.
    """

    page: Page
    end: int


class StreamCursor:
    """One service's cursor on its process's shared event stream.

    `offset` is the `end` of the last chunk that it has taken.
    """

    def __init__(
        self, cursor: EventCursor, kinds: Kinds | None, linger_ms: int, prefer: str
    ) -> None:
        self.cursor, self.kinds, self.linger_ms, self.prefer = cursor, kinds, linger_ms, prefer
        self.offset = 0
        self.left_at = -1
        self.wake, self.hurried = asyncio.Event(), asyncio.Event()

    async def pause(self, took_s: float) -> None:
        """A page has a fixed cost, so a reader that needs long for one gets fewer of them."""
        rest_s = min(REST_FACTOR * took_s, REST_S_MAX) if self.linger_ms else 0
        pause_s = max(self.linger_ms / 1000 - took_s, rest_s)
        if pause_s >= PAUSE_S_MIN and not self.cursor.is_awaited:
            self.hurried.clear()
            timer = asyncio.get_running_loop().call_later(pause_s, self.hurried.set)
            try:
                await self.hurried.wait()
            finally:
                timer.cancel()


class SharedEventStream:
    """One subscription to a log's events that all services of a process read.

    It buffers the newest events. Event loop thread only.
    """

    def __init__(self, link: ClusterConnection) -> None:
        self._link = link
        self._readers: set[StreamCursor] = set()
        self._chunks: list[BufferedPage] = []
        self._start = self._last = BufferedPage(Page([], Position()), 0)
        self._task: asyncio.Task[None] | None = None
        self._options = (0, STANDBY)
        self._cursor = EventCursor(0, None, 0)
        self._taken = asyncio.Event()

    async def pages(
        self, cursor: EventCursor, kinds: Kinds | None, linger_ms: int, prefer: str
    ) -> AsyncGenerator[Page]:
        """As `ClusterConnection.pages`. The batches are shared, and must not be changed."""
        reader = StreamCursor(cursor, kinds, linger_ms, prefer)
        while True:
            async with aclosing(self._link.pages(cursor, prefer)) as pages:
                async for page in pages:
                    yield page
                    if self._may_join(reader):
                        break
            if not self._may_join(reader):
                continue
            self._join(reader)
            try:
                is_aligned = False
                while reader in self._readers:
                    if reader.offset == self._last.end:
                        reader.wake.clear()
                        await reader.wake.wait()
                    elif shared := self._take(reader, is_aligned=is_aligned):
                        is_aligned, began = True, time.monotonic()
                        is_current = reader.offset == self._last.end
                        yield shared
                        await (
                            reader.pause(time.monotonic() - began)
                            if is_current
                            else asyncio.sleep(0)
                        )
            finally:
                cursor.on_hurry = None
                self._leave(reader)
            reader.left_at = cursor.position.seq

    async def close(self) -> None:
        """Stop reading, once no service runs."""
        if task := self._task:
            cancel_until_done(task)
            await asyncio.wait([task])

    def _hurry(self, reader: StreamCursor) -> None:
        reader.hurried.set()
        self._cursor.hurry(reader.cursor.awaited_seq)

    def _may_join(self, reader: StreamCursor) -> bool:
        seq, heard = reader.cursor.position.seq, self._link.latest.last_seq
        if seq == reader.left_at:
            return False
        if not self._readers:  # a few kinds of event are cheaper to filter on the node
            return reader.kinds is None and seq >= heard
        if len({reader.prefer, self._options[1]} - {STANDBY}) > 1:
            return False
        return self._start.page.position.seq <= seq and self._last.page.position.seq >= min(
            seq, heard
        )

    def _join(self, reader: StreamCursor) -> None:
        position = reader.cursor.position
        if not self._readers:
            self._start = self._last = BufferedPage(Page([], position), 0)
        read = bisect_right(self._chunks, position.seq, key=lambda chunk: chunk.page.position.seq)
        reader.offset = (self._chunks[read - 1] if read else self._start).end
        reader.cursor.on_hurry = partial(self._hurry, reader)
        self._readers.add(reader)
        self._adjust()

    def _leave(self, reader: StreamCursor) -> None:
        if reader in self._readers:
            self._readers.remove(reader)
            reader.wake.set()
            if all(one.kinds for one in self._readers):
                for one in self._readers:
                    one.wake.set()
                self._readers.clear()
            self._adjust()

    def _adjust(self) -> None:
        """Subscribe as the most demanding reader wants it. The standby is only a default."""
        linger_ms = min((one.linger_ms for one in self._readers), default=-1)
        prefer = next((one.prefer for one in self._readers if one.prefer != STANDBY), STANDBY)
        if self._task and (linger_ms, prefer) != self._options:
            cancel_until_done(self._task)
            self._task = None
        if not self._readers:
            self._chunks.clear()
        elif not self._task:
            self._options = linger_ms, prefer
            self._cursor = EventCursor(self._last.page.position, None, linger_ms)
            self._task = asyncio.create_task(self._read(self._cursor, prefer), name="event stream")
        self._cursor.hurry(max((one.cursor.awaited_seq for one in self._readers), default=0))
        self._taken.set()

    def _take(self, reader: StreamCursor, *, is_aligned: bool) -> Page | None:
        """The reader's next page; None until the stream has passed the position it joined at."""
        chunks, position = self._chunks, reader.cursor.position
        first = bisect_right(chunks, reader.offset, key=_end)
        stop = max(bisect_right(chunks, reader.offset + PAGE_BYTES, key=_end), first + 1)
        before, last = chunks[first - 1] if first else self._start, chunks[stop - 1]
        batches: list[EventBatch] = []
        for chunk in chunks[first:stop]:
            batches += chunk.page.batches
        reader.offset = last.end
        self._taken.set()
        if not is_aligned:
            if last.page.position.seq < position.seq:
                return None
            read = bisect_right(batches, position.seq, key=lambda batch: batch.head.last_seq)
            head = batches[read - 1].head if read else None
            found = Position(head.last_seq, head.ts_ns) if head else before.page.position
            is_other_time = position.ts_ns and found.ts_ns and found.ts_ns != position.ts_ns
            if found.seq != position.seq or is_other_time:  # inside a batch, or of another history
                self._leave(reader)
                return None
            batches = batches[read:]
        reader.cursor.position = last.page.position
        return Page(having(batches, reader.kinds) if reader.kinds else batches, last.page.position)

    async def _read(self, cursor: EventCursor, prefer: str) -> None:
        try:
            async with aclosing(self._link.pages(cursor, prefer)) as pages:
                async for page in pages:
                    if self._task is not asyncio.current_task():
                        return
                    self._add(page)
                    while self._readers and self._lead() > min(LEAD_BYTES, BUFFER_BYTES // 4):
                        self._taken.clear()
                        await self._taken.wait()
        except ClientError as error:
            log.info("the shared event stream has ended: %s", error.message)
        finally:
            if self._task is asyncio.current_task():
                self._task = None
                for reader in self._readers:
                    reader.wake.set()
                self._readers.clear()
                self._chunks.clear()

    def _lead(self) -> int:
        return self._last.end - max(one.offset for one in self._readers)

    def _add(self, page: Page) -> None:
        size = sum(map(len, raws_of(page.batches))) + BATCH_BYTES * (len(page.batches) + 1)
        for reader in [one for one in self._readers if self._last.end - one.offset > BUFFER_BYTES]:
            self._leave(reader)
        self._last = BufferedPage(page, self._last.end + size)
        self._chunks.append(self._last)
        slowest = min((one.offset for one in self._readers), default=0)
        # A little stays behind the slowest reader, for one that is about to join.
        if done := bisect_right(self._chunks, slowest - PAGE_BYTES, key=_end):
            gone = self._chunks[done - 1]
            self._start = BufferedPage(Page([], gone.page.position), gone.end)
            del self._chunks[:done]
        for reader in sorted(self._readers, key=attrgetter("linger_ms")):  # live feeds run first
            reader.wake.set()


def _end(chunk: BufferedPage) -> int:
    return chunk.end
