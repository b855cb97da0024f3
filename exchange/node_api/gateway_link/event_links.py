"""Python's side of a node's event links: gateway links that carry the committed event batches."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from exchange.model.batches.batch import EventBatch, raws_of
from exchange.native.loop import LOOP
from exchange.node_api.ouch.wire_transport import WireTransport

LINKS_MAX = 16
"""Each costs the native loop one send per entry. Further readers stay on their gRPC streams."""


class EventLink(asyncio.Protocol):
    """The node's end of one event link, from its offer on.

    Attributes:
        started: gives the event after which the link starts, once the service has connected.
        ended: done once the socket has closed.
    """

    def __init__(self, native: LOOP.EventLinks, number: int) -> None:
        loop = asyncio.get_running_loop()
        self.started: asyncio.Future[int] = loop.create_future()
        self.ended: asyncio.Future[None] = loop.create_future()
        self._native, self._number = native, number
        self._transport: WireTransport | None = None

    def accept(self, transport: WireTransport, answer: bytes) -> bool:
        """Answer the greeting, and publish to the socket from now on. False if it has closed."""
        transport.set_protocol(self)
        self._transport = transport
        transport.write(answer)
        if transport.is_closing():
            return False
        transport.resume_reading()
        self.started.set_result(self._native.add(self._number, transport.wire))
        return True

    def data_received(self, _: bytes) -> None:
        """A service sends nothing after its greeting."""
        self.close()

    def connection_lost(self, _: Exception | None) -> None:
        """Stop publishing."""
        self._native.remove(self._number)
        self.ended.set_result(None)

    def flush(self) -> None:
        """Send what the kernel has not taken, when it has room."""
        if self._transport is not None and not self._transport.is_closing():
            self._transport.watch_queue()

    def close(self) -> None:
        """Close the socket. The service reads whatever it misses from a gRPC stream."""
        if self._transport is not None:
            self._transport.abort()


class EventLinks:
    """All event links of a node. Event loop thread only.

    Attributes:
        native: what publishes to them, also on the native loop's thread.
    """

    def __init__(self, applied_index: int, last_seq: int) -> None:
        self.native = LOOP.EventLinks()
        self.native.open(applied_index, last_seq)
        self._links: set[EventLink] = set()

    @property
    def count(self) -> int:
        """Those that are offered or connected."""
        return len(self._links)

    @property
    def is_full(self) -> bool:
        """Whether no further one may be offered."""
        return self.count >= LINKS_MAX

    @contextmanager
    def new_link(self, number: int) -> Iterator[EventLink]:
        """A link that waits for its connection, and is closed after the block."""
        link = EventLink(self.native, number)
        self._links.add(link)
        try:
            yield link
        finally:
            self._links.remove(link)
            link.close()

    def publish(self, batches: Sequence[EventBatch]) -> None:
        """Publish those of the next entries that the loop has not."""
        self.native.publish(raws_of(batches))
        for link in self._links:
            link.flush()
