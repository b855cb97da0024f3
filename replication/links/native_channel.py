"""A link's connection with its TLS in native code, so that the native loop can share it."""

from __future__ import annotations

import math
import select
import threading
import time

from replication.links.channel import ChannelClosed
from replication.links.identity import LinkIdentity, names_of
from replication.native_port import NativeWire


class NativeChannel:
    """One TCP connection between two nodes, with TLS in C++ so that the native loop can share it.

    It has the interface of the Python channel. While the loop has the connection, `receive` returns
    the frames that the loop declines.
    """

    def __init__(self, wire: NativeWire, identity: LinkIdentity) -> None:
        self.wire, self._identity = wire, identity
        self.send, self.close = wire.send, wire.close
        self._shown = b""
        self._forgiven_ns = 0
        self._writer: threading.Thread | None = None

    def handshake(self, seconds: float) -> frozenset[str]:
        """The names in the peer's certificate. Raises TimeoutError and ChannelClosed."""
        wire, deadline, poller = self.wire, time.monotonic() + seconds, select.poll()
        while not wire.handshake() or wire.queued():
            if self.closed:
                raise ChannelClosed(self.closed)
            poller.register(wire.fileno(), select.POLLOUT if wire.queued() else select.POLLIN)
            poller.poll(_left_ms(deadline))
            wire.flush()
        self._shown, uris = wire.peer()
        return names_of({"subjectAltName": [("URI", uri.decode("latin-1")) for uri in uris]})

    def why_refused(self) -> str:
        """Why the peer's certificate is no longer accepted; "" if it is."""
        return self._identity.why_refused(self._shown) if self._shown else ""

    def receive_before(self, deadline: float) -> bytes:
        """Receive the next bytes, or none. Raises TimeoutError after `deadline`."""
        return self._receive(_left_ms(deadline))

    def receive(self) -> bytes:
        """The next bytes, or none; one reader at a time. Raises ChannelClosed or OSError."""
        return self._receive(-1)

    def start_writer(self, name: str) -> None:
        """Begin to drain the queue on a thread of its own."""
        self._writer = threading.Thread(target=self.wire.run_writer, name=name, daemon=True)
        self._writer.start()

    def release(self) -> None:
        """Join the writer and close the socket. Call after `close`, on the reader thread."""
        if self._writer is not None:
            self._writer.join()
        self.wire.release()

    @property
    def closed(self) -> str:
        """Why it was closed here; "" while it was not."""
        return self.wire.closed()

    @property
    def queued_bytes(self) -> int:
        """Bytes that wait for the peer to read."""
        return self.wire.queued()

    @property
    def sent_ns(self) -> int:
        """When anything was last sent."""
        return self.wire.sent_ns()

    @property
    def received_ns(self) -> int:
        """Since when the peer counts as silent."""
        return max(self.wire.received_ns(), self._forgiven_ns)

    @received_ns.setter
    def received_ns(self, now_ns: int) -> None:
        self._forgiven_ns = now_ns

    def _receive(self, timeout_ms: int) -> bytes:
        data = self.wire.receive_frames(timeout_ms)
        if data is None:
            raise ChannelClosed(self.closed or "closed by the peer")
        return data


def _left_ms(deadline: float) -> int:
    left_s = deadline - time.monotonic()
    if left_s <= 0:
        raise TimeoutError("timed out")
    return math.ceil(left_s * 1000)
