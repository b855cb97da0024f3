"""Wires on Unix socket pairs, where the peer has the data as soon as `send` returns."""

from __future__ import annotations

import select
import socket
from contextlib import suppress

import pytest

from exchange.native.loop import LOOP, RECORDS_PER_KEY, why_unavailable
from exchange.protocols.gateway_link.frames import HEAD
from tests.waiting import TIMEOUT_S

needs_loop = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
KIB, MIB = 1 << 10, 1 << 20


def is_readable(fd, seconds=0):
    poller = select.poll()
    poller.register(fd, select.POLLIN)
    return bool(poller.poll(1000 * seconds))


def wait_readable(fd):
    assert is_readable(fd, TIMEOUT_S)


class Peer:
    """The test's end of a connection. `wire` is the native end."""

    def __init__(self, stack, queue_bytes=16 * MIB, tls=None, *, is_server=True):
        self.socket, other = socket.socketpair()
        other.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 64 * KIB)
        self.socket.settimeout(TIMEOUT_S)
        self.send, self.close = self.socket.sendall, self.socket.close
        self.wire = LOOP.Wire()
        self.wire.open(other.detach(), tls, is_server, queue_bytes, RECORDS_PER_KEY)
        stack.callback(self.close)
        stack.callback(self.wire.release)

    def read(self, size):
        """Wait for exactly this many bytes."""
        data = bytearray()
        while len(data) < size:
            self.wire.flush()
            part = self.socket.recv(size - len(data))
            assert part, "the connection has ended"
            data += part
        return bytes(data)

    def drain(self):
        """All that the wire has sent or queued so far."""
        data = bytearray()
        with suppress(ConnectionResetError):
            while is_readable(self.socket) and (part := self.socket.recv(MIB)):
                data += part
                self.wire.flush()
        return bytes(data)

    def next_frame(self):
        """The kind, lane, number and content of a gateway link's next frame."""
        size, *head = HEAD.unpack(self.read(HEAD.size))
        return *head, self.read(size)

    def frames(self):
        """The frames that have been sent so far."""
        frames = []
        while is_readable(self.socket) or self.wire.queued():
            frames.append(self.next_frame())
        return frames
