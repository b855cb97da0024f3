"""One gRPC call over a socket of its own, in as little Python as it takes.

A stream of bytes messages to and from a real server, for a load that must not be what is measured:
gRPC's own Python client needs as much of a processor for a message as the exchange. It knows what
of HTTP/2 (RFC 9113) a call needs: no padding, no compression, no redirects; what it does not know
ends the call with an error.

    queue() ─▶ frames ─▶ as far as the server's windows reach ─▶ socket ─▶ frames ─▶ received()
"""

from __future__ import annotations

import socket
import struct
from collections import deque
from collections.abc import Iterator

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
ACK = END_STREAM = 0x1
END_HEADERS = 0x4
PADDED = 0x8
INITIAL_WINDOW_SIZE, MAX_FRAME_SIZE = 4, 5

HEAD_BYTES = 9
FRAME_BYTES_MAX = 16_384
"""What every server takes."""

WINDOW_DEFAULT = 65_535
WINDOW_MAX = (1 << 31) - 1
CALL = 1
"""Number of the only stream of a connection."""

RECEIVE_BYTES = 1 << 20


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    """One frame."""
    return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload


def message_frames(message: bytes) -> list[bytes]:
    """The frames of one gRPC message."""
    body = struct.pack(">BI", 0, len(message)) + message
    parts = range(0, len(body), FRAME_BYTES_MAX)
    return [frame(DATA, 0, CALL, body[at : at + FRAME_BYTES_MAX]) for at in parts]


def _literal(text: str) -> bytes:
    raw = text.encode()
    if len(raw) > 126:
        raise ValueError(f"a header of over 126 bytes: {text}")
    return bytes([len(raw)]) + raw


def _request_headers(authority: str, path: str, metadata: dict[str, str]) -> bytes:
    known = b"\x83\x86" + b"\x04" + _literal(path) + b"\x01" + _literal(authority)  # POST, http
    fields = {"te": "trailers", "content-type": "application/grpc", **metadata}
    return known + b"".join(b"\0" + _literal(k) + _literal(v) for k, v in fields.items())


class Http2Stream:
    """A call in both directions; one thread.

    Args:
        endpoint: HOST:PORT.
        path: /package.Service/Method.
        metadata: of the call.
    """

    def __init__(self, endpoint: str, path: str, metadata: dict[str, str]) -> None:
        host, _, port = endpoint.rpartition(":")
        self._socket = socket.create_connection((host, int(port)))
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket.setblocking(False)
        self._windows = {0: WINDOW_DEFAULT, CALL: WINDOW_DEFAULT}
        self._initial_window = WINDOW_DEFAULT
        self._waiting: deque[bytes] = deque()  # frames of messages, for which there is no window
        self._unsent = b""
        self._raw = b""
        self._body = b""
        self._unacknowledged = 0
        settings = struct.pack(
            ">HIHI", INITIAL_WINDOW_SIZE, WINDOW_MAX, MAX_FRAME_SIZE, (1 << 24) - 1
        )
        headers = _request_headers(endpoint, path, metadata)
        self._send(
            PREFACE
            + frame(SETTINGS, 0, 0, settings)
            + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_MAX - WINDOW_DEFAULT))
            + frame(HEADERS, END_HEADERS, CALL, headers)
        )

    def fileno(self) -> int:
        """For a selector."""
        return self._socket.fileno()

    @property
    def is_full(self) -> bool:
        """Whether the socket takes no more: call `flush` when it does again."""
        return bool(self._unsent)

    def queue(self, frames: list[bytes]) -> None:
        """Send a message as soon as the server has room for it."""
        self._waiting.extend(frames)
        self.flush()

    def flush(self) -> None:
        """Send what waits, as far as windows and socket take it."""
        ready = []
        while self._waiting:
            size = len(self._waiting[0]) - HEAD_BYTES
            if size > min(self._windows.values()):
                break
            for stream in self._windows:
                self._windows[stream] -= size
            ready.append(self._waiting.popleft())
        self._send(b"".join(ready))

    def received(self) -> Iterator[bytes]:
        """Whole messages that have come in. Raises RuntimeError when the call has ended."""
        while True:
            try:
                new = self._socket.recv(RECEIVE_BYTES)
            except BlockingIOError:
                return
            if not new:
                raise RuntimeError("the server closed the connection")
            self._take(new)
            yield from self._messages()
            if len(new) < RECEIVE_BYTES:
                return

    def close(self) -> None:
        """End the call from this side."""
        self._send(frame(DATA, END_STREAM, CALL, b""))
        self._socket.close()

    def _send(self, new: bytes) -> None:
        self._unsent += new
        if not self._unsent:
            return
        try:
            sent = self._socket.send(self._unsent)
        except BlockingIOError:
            return
        self._unsent = self._unsent[sent:]

    def _take(self, new: bytes) -> None:
        raw = self._raw + new if self._raw else new
        at, parts = 0, [self._body] if self._body else []
        while len(raw) - at >= HEAD_BYTES:
            head = int.from_bytes(raw[at : at + 4], "big")
            size, kind = head >> 8, head & 0xFF
            end = at + HEAD_BYTES + size
            if end > len(raw):
                break
            flags = raw[at + 4]
            stream = int.from_bytes(raw[at + 5 : at + HEAD_BYTES], "big")
            payload = raw[at + HEAD_BYTES : end]
            if kind == DATA and not flags & PADDED:
                parts.append(payload)
                self._acknowledge(size)
            else:
                self._control(kind, flags, stream, payload)
            at = end
        self._raw = raw[at:]
        self._body = b"".join(parts)

    def _messages(self) -> Iterator[bytes]:
        body, at = self._body, 0
        while len(body) - at >= 5:
            end = at + 5 + int.from_bytes(body[at + 1 : at + 5], "big")
            if end > len(body):
                break
            yield body[at + 5 : end]
            at = end
        self._body = body[at:]

    def _acknowledge(self, size: int) -> None:
        self._unacknowledged += size
        if self._unacknowledged > WINDOW_MAX // 2:
            more = struct.pack(">I", self._unacknowledged)
            self._send(frame(WINDOW_UPDATE, 0, 0, more) + frame(WINDOW_UPDATE, 0, CALL, more))
            self._unacknowledged = 0

    def _control(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if kind == WINDOW_UPDATE:
            self._windows[stream] += int.from_bytes(payload, "big")
            self.flush()
        elif kind == SETTINGS and not flags & ACK:
            for name, value in struct.iter_unpack(">HI", payload):
                if name == INITIAL_WINDOW_SIZE:
                    self._windows[CALL] += value - self._initial_window
                    self._initial_window = value
            self._send(frame(SETTINGS, ACK, 0, b""))
            self.flush()
        elif kind == PING and not flags & ACK:
            self._send(frame(PING, ACK, 0, payload))
        elif kind in {RST_STREAM, GOAWAY} or (kind == HEADERS and flags & END_STREAM):
            raise RuntimeError(f"the server ended the call: frame {kind}, {payload!r}")
        elif kind not in {HEADERS, SETTINGS, PING}:
            raise RuntimeError(f"frame {kind} with flags {flags}")
