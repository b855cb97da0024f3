"""One WebSocket connection, written to without waiting."""

from __future__ import annotations

import asyncio
import struct
from collections.abc import AsyncIterator
from typing import Self, cast

import msgspec
from aiohttp import WSMsgType, web

from exchange.services.web.decoding import BODY_BYTES_MAX
from exchange.services.web.problems import Problem

PING_S = 30.0
CLOSE_S = 30.0
FINAL_TEXT, FINAL_CLOSE = 0x81, 0x88
LENGTH_16, LENGTH_64 = 126, 127


def frame(payload: bytes, kind: int = FINAL_TEXT) -> bytes:
    """An RFC 6455 server frame. Framing here lets all subscribers share the same bytes."""
    size = len(payload)
    if size < LENGTH_16:
        return bytes((kind, size)) + payload
    if size < 1 << 16:
        return struct.pack("!BBH", kind, LENGTH_16, size) + payload
    return struct.pack("!BBQ", kind, LENGTH_64, size) + payload


class WebSocketPeer:
    """One WebSocket client's connection, which is written to without waiting.

    aiohttp does the handshake, reading and pings; data goes straight to the transport.

    Attributes:
        is_native: whether it speaks the native protocol, which has heartbeats and error notices.
    """

    def __init__(
        self, socket: web.WebSocketResponse, transport: asyncio.Transport, *, is_native: bool
    ) -> None:
        self.socket = socket
        self.is_native = is_native
        self.is_open = True
        self.unsent = transport.get_write_buffer_size
        self._transport = transport

    @classmethod
    async def accept(cls, request: web.Request, *, is_native: bool) -> Self:
        """Complete the handshake."""
        socket = web.WebSocketResponse(
            compress=False, heartbeat=PING_S, max_msg_size=BODY_BYTES_MAX
        )
        if not socket.can_prepare(request).ok:
            raise Problem(400, "WEBSOCKET_REQUIRED", "connect to this path with a WebSocket client")
        transport = cast("asyncio.Transport", request.transport)
        try:
            await socket.prepare(request)
        except ConnectionError:
            raise Problem(400, "CONNECTION_LOST", "the client left during the handshake") from None
        return cls(socket, transport, is_native=is_native)

    async def requests(self) -> AsyncIterator[str | bytes]:
        """The client's messages, until the connection ends."""
        async for message in self.socket:
            if self.is_open and message.type in {WSMsgType.TEXT, WSMsgType.BINARY}:
                yield message.data
            await asyncio.sleep(0)  # a burst from one client must not hold up the others

    def write(self, frames: bytes) -> None:
        """Send prepared frames."""
        if self.is_open and not self._transport.is_closing():
            self._transport.write(frames)

    def send(self, message: object) -> None:
        self.write(frame(msgspec.json.encode(message)))

    def close(self, code: int, reason: str) -> None:
        """Close after what is buffered, or after CLOSE_S if the client never reads it."""
        if not self.socket.closed:
            self.write(frame(struct.pack("!H", code) + reason.encode(), FINAL_CLOSE))
        self.is_open = False
        if not self._transport.is_closing() and self.unsent():
            asyncio.get_running_loop().call_later(CLOSE_S, self._transport.abort)
        self._transport.close()
