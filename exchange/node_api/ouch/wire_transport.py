"""An asyncio transport whose socket and TLS session the native loop can borrow."""

from __future__ import annotations

import asyncio
import logging
import os
import select
import socket
from collections import deque
from collections.abc import Callable
from typing import cast

from exchange.native.loop import LOOP
from exchange.rpc.access.tls.listener_tls import RenewingWires

log = logging.getLogger("lockstep.gateway")

HANDSHAKE_S = 5.0
HIGH_WATER_BYTES = 64 << 10
QUEUE_BYTES_MAX = 1 << 30
"""For one entry's reports. The connection drops a slow reader long before."""


class WireTransport(asyncio.Transport):
    """An asyncio transport whose socket and TLS session the native loop can borrow.

    It makes its protocol once the handshake is complete. Event loop thread only.
    """

    def __init__(
        self, wire: LOOP.Wire, address: object, make: Callable[[], asyncio.Protocol]
    ) -> None:
        self._facts = {"peername": address}
        super().__init__(self._facts)
        self.wire, self._fd, self._make = wire, wire.fileno(), make
        self._loop = asyncio.get_running_loop()
        self._protocol = asyncio.Protocol()
        self._is_reading = self._is_writing = self._is_full = self.is_established = False
        self._is_at_end = self._is_closing = self._is_gone = False
        self._timeout = self._loop.call_later(HANDSHAKE_S, self.abort)
        self._loop.add_reader(self._fd, self._shake_hands)
        self._shake_hands()

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        """Give all further input and news to another protocol."""
        self._protocol = cast("asyncio.Protocol", protocol)

    def is_closing(self) -> bool:
        """Whether it takes no more data."""
        return self._is_closing

    def get_write_buffer_size(self) -> int:
        """Bytes that the kernel has not taken."""
        return self.wire.queued()

    def has_unread(self) -> bool:
        """Whether the kernel holds input."""
        poller = select.poll()
        poller.register(self._fd, select.POLLIN)
        return not self._is_gone and bool(poller.poll(0))

    def pause_reading(self) -> None:
        """Stop reading, as a loan needs."""
        if self._is_reading:
            self._is_reading = False
            self._loop.remove_reader(self._fd)

    def resume_reading(self) -> None:
        """Read again."""
        if not (self._is_reading or self._is_closing or self._is_at_end):
            self._is_reading = True
            self._loop.add_reader(self._fd, self._read)
            self._loop.call_soon(self._read)  # the wire may hold data, or know of the end

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Send data, or queue it."""
        if self.wire.send(bytes(data)):
            self.watch_queue()
        else:
            self.abort()

    def watch_queue(self) -> None:
        """Send what is queued, by whomever, when the socket has room."""
        queued = self.wire.queued()
        if queued and not self._is_writing:
            self._is_writing = True
            self._loop.add_writer(self._fd, self._flush)
        if queued > HIGH_WATER_BYTES and not self._is_full:
            self._is_full = True
            self._protocol.pause_writing()

    def close(self) -> None:
        """Close once the queue is sent."""
        if not self._is_closing:
            self._is_closing = True
            self.pause_reading()
            self.wire.send_close_notify()
            self.watch_queue()
            self._flush()

    def abort(self) -> None:
        """Close now."""
        if self._is_gone:
            return
        self._is_gone = self._is_closing = True
        self._is_reading = False
        self._timeout.cancel()
        self._loop.remove_reader(self._fd)
        self._loop.remove_writer(self._fd)
        self.wire.release()
        self._loop.call_soon(self._protocol.connection_lost, None)

    def _shake_hands(self) -> None:
        is_done = self.wire.handshake()
        self.watch_queue()
        if self.wire.closed():
            self.abort()
        elif is_done:
            self.is_established = True
            self._timeout.cancel()
            self._facts["certificate"] = self.wire.peer()[0] or None
            self._protocol = self._make()
            self.resume_reading()
            self._protocol.connection_made(self)

    def _read(self) -> None:
        if not self._is_reading:
            return
        data, is_open = self.wire.read()
        try:
            if data:
                self._protocol.data_received(data)
        except Exception:
            self.abort()
            raise
        if self.wire.closed():
            self.abort()
        elif not is_open and self._is_reading:
            self._is_at_end = True
            self.pause_reading()
            if not self._protocol.eof_received():
                self.close()

    def _flush(self) -> None:
        self.wire.flush()
        if self.wire.queued():
            return
        self._is_writing = False
        self._loop.remove_writer(self._fd)
        if self._is_closing or self.wire.closed():
            self.abort()
        elif self._is_full:
            self._is_full = False
            self._protocol.resume_writing()


class WireAcceptor(asyncio.Protocol):
    """Moves each socket that asyncio accepts to a `WireTransport`.

    A handshake fails once `handshakes_max` newer connections have come; 0 = only by its timeout.
    """

    def __init__(
        self, wires: RenewingWires, make: Callable[[], asyncio.Protocol], handshakes_max: int = 0
    ) -> None:
        self._newest = deque[WireTransport](maxlen=handshakes_max)
        self._wires, self._make = wires, make

    def __call__(self) -> WireAcceptor:
        """The protocol of every accepted socket."""
        return self

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Handshakes use the files as they are now, so renewal needs no restart."""
        wires = self._wires.current()
        try:
            with socket.socket(fileno=os.dup(transport.get_extra_info("socket").fileno())) as own:
                wire = wires(own, server_side=True, queue_bytes=QUEUE_BYTES_MAX)
            newest = self._newest
            if newest and len(newest) == newest.maxlen and not newest[0].is_established:
                newest[0].abort()
            newest.append(WireTransport(wire, transport.get_extra_info("peername"), self._make))
        except OSError as error:
            log.warning("cannot take a connection: %s", error)
        finally:
            cast("asyncio.Transport", transport).abort()
