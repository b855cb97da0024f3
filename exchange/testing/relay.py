"""The ports that clients use. They outlast a reset, and can cut connections and lose messages."""

from __future__ import annotations

import asyncio
import json
import re
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass

from exchange.backtest.messages import ASK, BID
from exchange.services.web.streaming.peer import FINAL_TEXT, LENGTH_16, LENGTH_64
from exchange.testing.faults import Faults
from exchange.testing.transcript import KEPT_BYTES, Entry, Kind

LOOPBACK = "127.0.0.1"
_CHUNK = 1 << 16
_FIX_SESSION = re.compile(rb"\x01(35=[0-5A]|43=Y)\x01")
_FIX_QUESTION = re.compile(rb"\x0135=[AH2]\x01")
_FIX_START = re.compile(rb"(?=8=FIXT?\.\d\.\d\x019=)")
_FIX_HEARTBEAT, _FIX_ORDER = b"\x0135=0\x01", b"\x0135=D\x01"
_SERVER_TIME = b'{"serverTime":'
_ANSWER_BYTES = 40  # an answer on a WebSocket has its id within so many


@dataclass(slots=True)
class _Link:
    """One connection. `last` is the HTTP message that is being sent on it."""

    number: int
    is_socket: bool = False
    last: Entry | None = None


class Relay:
    """Forwards a loopback port to one protocol of the venue: "http", "fix" or "grpc"."""

    def __init__(self, protocol: str, faults: Faults) -> None:
        self._protocol, self._faults = protocol, faults
        self._clients: set[StreamWriter] = set()
        self._port, self._is_up = 0, asyncio.Event()
        self.address = ""

    async def listen(self, port: int = 0) -> asyncio.Server:
        """Accept connections. They wait while the venue is down."""
        server = await asyncio.start_server(self._serve, LOOPBACK, port)
        self.address = f"{LOOPBACK}:{server.sockets[0].getsockname()[1]}"
        return server

    def forward_to(self, address: str) -> None:
        """The venue is up at this address, or with "" it goes down."""
        self._port = int(address.rpartition(":")[2] or 0)
        (self._is_up.set if address else self._is_up.clear)()

    def disconnect(self) -> int:
        """Cut all connections, and count them."""
        clients, self._clients = self._clients, set()
        for client in clients:
            client.transport.abort()
        return len(clients)

    async def _serve(self, requests: StreamReader, client: StreamWriter) -> None:
        self._clients.add(client)
        try:
            await self._is_up.wait()
            answers, venue = await asyncio.open_connection(LOOPBACK, self._port)
            link = _Link(next(self._faults.transcript.links))
            read = {"http": self._web, "fix": self._fix}.get(self._protocol)
            await asyncio.gather(
                _copy(self._requests(requests, link), venue),
                _copy(read(answers, link) if read else _chunks(answers), client),
            )
        finally:
            self._clients.discard(client)
            client.close()

    async def _requests(self, reader: StreamReader, link: _Link) -> AsyncIterator[bytes]:
        faults = self._faults
        async for data in _chunks(reader):
            await faults.before_request()
            if _FIX_QUESTION.search(data):
                faults.unanswered.clear()
            faults.has_writes |= self._protocol != "http"
            if self._protocol == "http" and not link.is_socket:
                self._note_http("REST >", data, link)
            elif self._protocol == "fix":
                for message in filter(None, _FIX_START.split(data)):
                    await self._before_fix(message, link)
            yield data

    async def _before_fix(self, message: bytes, link: _Link) -> None:
        if _FIX_HEARTBEAT not in message:
            self._faults.transcript.add("FIX >", message, link.number)
        if _FIX_ORDER in message:
            fields = dict(x.partition("=")[::2] for x in message.decode("latin-1").split("\x01"))
            side = BID if fields.get("54") == "1" else ASK
            is_post_only = "6" in fields.get("18", "")
            await self._faults.before_order(fields.get("55", ""), None if is_post_only else side)

    def _note_http(self, kind: Kind, data: bytes, link: _Link) -> None:
        if link.last is None or link.last.kind != kind:
            link.last = self._faults.transcript.add(kind, data, link.number)
        elif len(link.last.data) < KEPT_BYTES:
            link.last.data += data[:KEPT_BYTES]

    async def _fix(self, reader: StreamReader, link: _Link) -> AsyncIterator[bytes]:
        while True:
            message = await reader.readuntil(b"\x019=")
            length = await reader.readuntil(b"\x01")
            message += length + await reader.readexactly(int(length[:-1]) + len(b"10=000\x01"))
            is_unanswered = any(field in message for field in self._faults.unanswered)
            if _FIX_SESSION.search(message) or not (is_unanswered or self._faults.loses(message)):
                if _FIX_HEARTBEAT not in message:
                    self._faults.transcript.add("FIX <", message, link.number)
                yield message

    async def _web(self, reader: StreamReader, link: _Link) -> AsyncIterator[bytes]:
        while not (data := await reader.read(_CHUNK)).startswith(b"HTTP/1.1 101"):
            if not data:
                return
            self._note_http("REST <", data, link)
            if _SERVER_TIME in data:
                self._faults.clock.note_reading()
            yield data
        head, end, data = data.partition(b"\r\n\r\n")
        self._note_http("REST <", head, link)
        link.is_socket = True
        yield head + end
        while True:
            while frame := _first_frame(data):
                start, stop = frame
                is_text, payload = data[0] == FINAL_TEXT, data[start:stop]
                may_lose = is_text and self._faults.drops and _is_event(payload)
                if is_text and b'"id":' in payload[:_ANSWER_BYTES]:
                    self._faults.transcript.add("WS <", payload)
                    if _SERVER_TIME in payload:
                        self._faults.clock.note_reading()
                if not (may_lose and self._faults.loses(payload)):
                    yield data[:stop]
                data = data[stop:]
            if not (more := await reader.read(_CHUNK)):
                return
            data += more


def _first_frame(data: bytes) -> tuple[int, int] | None:
    """Where the payload of a whole WebSocket frame begins and ends."""
    size = int.from_bytes(data[1:2])
    start = 2 + {LENGTH_16: 2, LENGTH_64: 8}.get(size, 0)
    stop = start + (int.from_bytes(data[2:start]) or size)
    return (start, stop) if len(data) >= stop else None


def _is_event(payload: bytes) -> bool:
    """Not an answer, a heartbeat or the snapshot that begins a subscription."""
    message = json.loads(payload)
    return isinstance(message, list) or (
        "id" not in message and message.get("type", "update") == "update"
    )


async def _chunks(reader: StreamReader) -> AsyncIterator[bytes]:
    while data := await reader.read(_CHUNK):
        yield data


async def _copy(chunks: AsyncIterator[bytes], writer: StreamWriter) -> None:
    with suppress(ConnectionError, asyncio.IncompleteReadError):  # one end has left
        async for data in chunks:
            if writer.is_closing():
                break
            writer.write(data)
            await writer.drain()
    writer.close()
