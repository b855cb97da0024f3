"""Python's side of the native thread that multicasts a line's order flow from an event link."""

from __future__ import annotations

import asyncio
import os
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

from exchange.errors import check
from exchange.model.batches.batch import EventBatch
from exchange.native.loop import LOOP
from exchange.protocols.moldudp64 import PAYLOAD_MAX
from exchange.services.itch.feed import ItchFeed
from exchange.services.itch.message_log import MessageLog
from exchange.services.runtime.cluster.live_feed import LinkSource, LiveFeed


class RelayTarget(NamedTuple):
    """Where the relay sends. With `keeps_packets`, Python gets each packet to add its parity."""

    sock: socket.socket
    address: tuple[str, int]
    keeps_packets: bool


class RelayedPage(NamedTuple):
    """What the relay has already sent of a page.

    Attributes:
        batch_count: the messages of this many first batches.
        next_sequence: after those.
        packets: all of them, if the target asks for that.
        error: why one could not be sent.
    """

    batch_count: int = 0
    next_sequence: int = 0
    packets: Sequence[bytes] = ()
    error: OSError | None = None


class _Settings(NamedTuple):
    """The values that `ItchRelay.open` reads by name."""

    session: bytes
    control_kinds: bytes
    encoder_options: int
    socket_fd: int
    group: bytes
    port: int
    keeps_packets: bool
    payload_bytes_max: int = PAYLOAD_MAX


class RelayedFeed(LiveFeed):
    """The reader of an ITCH line. While it has a link, a native thread sends the order flow.

    The feed and the message log get the same batches later. They stay the line's record, and send
    whatever the thread leaves to them.
    """

    def __init__(
        self,
        feed: ItchFeed,
        messages: MessageLog,
        linger_s: Callable[[], float],
        on_fault: Callable[[BaseException], None],
    ) -> None:
        super().__init__(lambda: linger_s() if self._relay else 0)
        self.may_link = False
        self._feed, self._messages, self._on_fault = feed, messages, on_fault
        self._loop = asyncio.get_running_loop()
        self._target: RelayTarget | None = None
        self._relay: LOOP.ItchRelay | None = None
        self._relayed = RelayedPage()

    @property
    def next_sequence(self) -> int:
        """The number of the line's next message."""
        return max(self._messages.next_sequence, self._relay.next_sequence() if self._relay else 0)

    def start(self, target: RelayTarget) -> None:
        """Use event links from now on."""
        self._target, self.may_link = target, True

    def record(self, batches: Sequence[EventBatch]) -> tuple[RelayedPage, list[bytes]]:
        """Fold and log a page. Returns what the relay has sent, and the packets that it has not."""
        relayed, self._relayed = self._relayed, RelayedPage()
        messages, count = self._messages, relayed.batch_count
        if count:
            messages.append(self._feed.apply_all(batches[:count]))
            check(
                messages.next_sequence == relayed.next_sequence,
                "ITCH_RELAY_DIFFERS",
                logged=messages.next_sequence,
                sent=relayed.next_sequence,
            )
        return relayed, messages.append(self._feed.apply_all(batches[count:]))

    def resume(self) -> None:
        """Let the relay go on. Call it once all packets so far are sent."""
        if self._relay is not None:
            feed = self._feed
            self._relay.resume(feed.market.seq, self._messages.next_sequence, feed.symbol_table)

    @contextmanager
    def source(self, reader: LOOP.EventLinkReader, fd: int) -> Iterator[LinkSource]:
        """The relay's pages, or the link's own for a feed that only Python can encode."""
        target, encoding = self._target, self._feed.native_encoding()
        if target is None or encoding is None:
            yield LinkSource(reader.read, fd)
            return
        group, port = target.address
        settings = _Settings(
            session=self._messages.session.encode(),
            control_kinds=encoding.control_kinds,
            encoder_options=encoding.options,
            socket_fd=target.sock.fileno(),
            group=group.encode(),
            port=port,
            keeps_packets=target.keeps_packets,
        )
        relay = LOOP.ItchRelay()
        relay.open(reader, settings, *encoding.queues, encoding.phases)
        del encoding  # it has a copy of every order
        thread = threading.Thread(target=self._run, args=(relay,), name="itch-relay", daemon=True)
        thread.start()
        self._relay = relay
        try:
            self.resume()
            take_page = partial(self._take_page, relay)
            yield LinkSource(take_page, relay.page_fd(), interrupts=True, stop=relay.stop)
        finally:
            relay.stop()
            thread.join()
            self._relay, self._relayed = None, RelayedPage()

    def _run(self, relay: LOOP.ItchRelay) -> None:
        try:
            relay.run()
        except BaseException as error:  # outermost: the service starts again
            self._loop.call_soon_threadsafe(self._on_fault, error)

    def _take_page(self, relay: LOOP.ItchRelay) -> tuple[list[bytes], bool, str]:
        raws, has_more, end_reason, count, next_sequence, packets, errno = relay.take_page()
        error = OSError(errno, os.strerror(errno)) if errno else None
        self._relayed = RelayedPage(count, next_sequence, packets, error)
        return raws, has_more, end_reason
