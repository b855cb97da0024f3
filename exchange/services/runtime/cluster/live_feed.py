"""Read a live feed's events from an event link where there is one, and otherwise from gRPC.

A feed starts on the gRPC stream, where the node checks its position. When it has caught up, a link
is dialed beside that stream, and takes over once the stream has reached the link's start. Whatever
ends the link, the feed goes back to the stream at its position, so it misses nothing.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import AsyncExitStack, aclosing, contextmanager, suppress
from typing import NamedTuple

from exchange.cancellation import cancel_until_done
from exchange.client.feeds.events import EventCursor, Page, Position
from exchange.model.batches.batch import EventBatch
from exchange.native.loop import LOOP
from exchange.services.runtime.cluster.connections import ClusterConnection, NodeMonitor, log
from exchange.services.runtime.cluster.event_link_dialer import EventLink, event_link

REDIAL_S, REDIAL_S_MAX = 0.25, 30.0
"""Between two dials. It doubles after each one that gave no link."""

IDLE_S = 2.0
"""A quiet link gives an empty page this often, as a gRPC stream has heartbeats."""

CATCH_UP_S = 0.05
"""How long `LiveFeed.catch_up` waits at most."""


class LinkSource(NamedTuple):
    """Where a feed's pages come from while it has a link.

    Attributes:
        read: as `EventLinkReader.read`.
        fd: readable when `read` has something.
        interrupts: `fd` is readable during a pause only if the pause has to end.
        stop: after this, one more `read` has all that the source has acted on.
    """

    read: Callable[[], tuple[list[bytes], bool, str]]
    fd: int
    interrupts: bool = False
    stop: Callable[[], None] = lambda: None


class LiveFeed:
    """One reader's use of event links. Event loop thread only.

    Args:
        linger_s: how long to collect after a page, while nobody needs the next one at once.
        link_role: of the node to link to; "" = the role that its gRPC stream prefers.

    Attributes:
        may_link: while this is False, the reader stays on its gRPC stream.
        is_linked: its pages now come from a link.
    """

    def __init__(self, linger_s: Callable[[], float] = float, link_role: str = "") -> None:
        self.may_link, self.is_linked = True, False
        self._linger_s, self._link_role = linger_s, link_role
        self._wakeup = asyncio.Event()
        self._is_hurried = self._is_watching = self._wants_input = False
        self._waiters: list[asyncio.Event] = []

    @contextmanager
    def source(self, reader: LOOP.EventLinkReader, fd: int) -> Iterator[LinkSource]:
        """The source of the pages of a link, whose socket is `fd`."""
        yield LinkSource(reader.read, fd)

    def hurry(self) -> None:
        """End the present or next pause."""
        self._is_hurried = True
        self._wakeup.set()

    async def catch_up(self) -> None:
        """Wait until the reader has processed what its link has now."""
        if not self.is_linked:
            return
        done = asyncio.Event()
        self._waiters.append(done)
        self.hurry()
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(CATCH_UP_S):
                    await done.wait()
        finally:
            if done in self._waiters:
                self._waiters.remove(done)

    async def pages(
        self, cluster: ClusterConnection, cursor: EventCursor, prefer: str
    ) -> AsyncGenerator[Page]:
        """As `ClusterConnection.pages`."""
        link_role = self._link_role or prefer
        dialer = _Dialer(cluster, link_role)
        while True:
            async with aclosing(dialer):
                async with aclosing(cluster.pages(cursor, prefer)) as pages:
                    while not (link := dialer.link_for(cursor.position.seq, self)):
                        yield await anext(pages)
                async with aclosing(self.link_pages(cluster, link, cursor, link_role)) as pages:
                    async for page in pages:
                        yield page

    async def link_pages(
        self, cluster: ClusterConnection, link: EventLink, cursor: EventCursor, prefer: str
    ) -> AsyncGenerator[Page]:
        """The pages of a link after a cursor, until it ends or another node should serve."""
        reader = LOOP.EventLinkReader()
        reader.open(link.wire, link.unread, cursor.position.seq)
        link.call.add_done_callback(lambda _: self.hurry())
        with self.source(reader, link.wire.fileno()) as source, self._linked(source, cursor):
            end_reason, paged_s, overdue_seq = "", time.monotonic(), 0
            is_silent = False
            while not end_reason:
                waiters, self._is_hurried = list(self._waiters), False
                why_leave = "it is silent" if is_silent else _why_leave(cluster, link, prefer)
                if why_leave:
                    source.stop()
                raws, has_more, end_reason = source.read()
                end_reason = end_reason or why_leave
                is_quiet = not raws and time.monotonic() >= paged_s + IDLE_S
                if raws:
                    head = EventBatch(raws[-1]).head
                    cursor.position, overdue_seq = Position(head.last_seq, head.ts_ns), 0
                elif is_quiet:
                    is_silent = cursor.position.seq < overdue_seq
                    overdue_seq = cluster.latest.last_seq
                if raws or is_quiet:
                    yield Page(list(map(EventBatch, raws)), cursor.position)
                    paged_s = time.monotonic()
                for waiter in () if has_more else waiters:
                    waiter.set()
                if has_more or end_reason or is_silent or self._is_hurried:
                    await asyncio.sleep(0)
                elif raws and (pause_s := self._linger_s()):
                    await self._wait(source.fd, pause_s, wants_input=source.interrupts)
                else:
                    await self._wait(source.fd, paged_s + IDLE_S - time.monotonic())
        log.info("the event link to %s has ended: %s", link.node.name, end_reason)

    @contextmanager
    def _linked(self, source: LinkSource, cursor: EventCursor) -> Iterator[None]:
        self.is_linked, cursor.on_hurry = True, self.hurry
        try:
            yield
        finally:
            self.is_linked, cursor.on_hurry = False, None
            self._unwatch(source.fd)
            for waiter in self._waiters:
                waiter.set()

    async def _wait(self, fd: int, seconds: float, *, wants_input: bool = True) -> None:
        loop = asyncio.get_running_loop()
        self._wants_input = wants_input
        if not wants_input:
            self._unwatch(fd)
        elif not self._is_watching:
            self._is_watching = True
            loop.add_reader(fd, self._on_input, fd)
        self._wakeup.clear()
        timer = loop.call_later(seconds, self._wakeup.set)
        try:
            await self._wakeup.wait()
        finally:
            timer.cancel()
            self._wants_input = False

    # The descriptor stays watched between two waits, unless it would keep the event loop spinning.
    def _on_input(self, fd: int) -> None:
        if not self._wants_input:
            self._unwatch(fd)
        self._wakeup.set()

    def _unwatch(self, fd: int) -> None:
        if self._is_watching:
            self._is_watching = False
            asyncio.get_running_loop().remove_reader(fd)


def _why_leave(cluster: ClusterConnection, link: EventLink, prefer: str) -> str:
    if link.call.done():
        return "its call has ended"
    if link.node.role != prefer and cluster.ranked(prefer)[:1] != [link.node]:
        return "another node should serve"
    return ""


class _Dialer:
    """Dials an event link in the background, for a reader that is on its gRPC stream meanwhile."""

    def __init__(self, cluster: ClusterConnection, prefer: str) -> None:
        self._cluster, self._prefer = cluster, prefer
        self._stack = AsyncExitStack()
        self._task: asyncio.Task[EventLink | None] | None = None
        self._due_s, self._pause_s = 0.0, REDIAL_S
        self._last_seq = -1

    def link_for(self, seq: int, feed: LiveFeed) -> EventLink | None:
        """The link that can take over from a reader at an event. Call it before each page."""
        has_read, self._last_seq = self._last_seq >= 0, seq
        if self._task is not None and self._task.done():
            link = self._task.result()
            if link is not None:
                return link if seq >= link.after_seq else None
            self._task = None
        is_current = has_read and seq >= self._cluster.latest.last_seq
        is_due = is_current and feed.may_link and time.monotonic() >= self._due_s
        if self._task is None and is_due and (nodes := self._cluster.ranked(self._prefer)):
            self._task = asyncio.create_task(self._dial(nodes[0]), name="event link dialer")
        return None

    async def _dial(self, node: NodeMonitor) -> EventLink | None:
        link = await self._stack.enter_async_context(event_link(self._cluster, node))
        if link is None:
            await self._stack.aclose()
        self._pause_s = REDIAL_S if link else min(2 * self._pause_s, REDIAL_S_MAX)
        self._due_s = time.monotonic() + self._pause_s
        return link

    async def aclose(self) -> None:
        """Close the link, or stop dialing it."""
        if self._task is not None:
            cancel_until_done(self._task)
            await asyncio.wait([self._task])
        self._task, self._last_seq = None, -1
        await self._stack.aclose()
