"""The test venue's client ports. They outlast a reset, record messages and inject faults."""

from __future__ import annotations

import asyncio
import json
import re
from asyncio import StreamReader, StreamWriter
from dataclasses import dataclass

from exchange.backtest.messages import ASK, BID
from exchange.services.web.streaming.peer import FINAL_TEXT, LENGTH_16, LENGTH_64
from exchange.tcp_relay import CHUNK_BYTES, LOOPBACK, Chunks, TcpRelay, read_chunks
from exchange.testing.faults import InjectedFaults
from exchange.testing.transcript import KEPT_BYTES, Kind, TranscriptEntry

_FIX_SESSION = re.compile(rb"\x01(35=[0-5A]|43=Y)\x01")
_FIX_QUESTION = re.compile(rb"\x0135=[AH2]\x01")
_FIX_START = re.compile(rb"(?=8=FIXT?\.\d\.\d\x019=)")
_FIX_HEARTBEAT, _FIX_ORDER = b"\x0135=0\x01", b"\x0135=D\x01"
_SERVER_TIME = b'{"serverTime":'
_ANSWER_BYTES = 40  # an answer on a WebSocket has its id within so many


@dataclass(slots=True)
class _Connection:
    """A client's connection to the test venue. `last` is the HTTP message being sent on it."""

    number: int
    is_socket: bool = False
    last: TranscriptEntry | None = None


class VenueRelay(TcpRelay):
    """The TCP relay before one protocol of the test venue: "http", "fix" or "grpc".

    It writes the transcript, and loses the messages that `InjectedFaults` names.
    """

    def __init__(self, protocol: str, faults: InjectedFaults) -> None:
        super().__init__(target="")
        self._protocol = protocol
        self._faults = faults
        self._is_up = asyncio.Event()

    def forward_to(self, address: str) -> None:
        """Forward to the venue's port in `address`. With "" the venue is down, and clients wait."""
        if address:
            _, _, port = address.rpartition(":")
            self.target = f"{LOOPBACK}:{port}"
            self._is_up.set()
        else:
            self._is_up.clear()

    def disconnect(self) -> int:
        """Cut all clients, and count them. What they have sent still reaches the venue."""
        return self.cut_clients()

    async def connect(self) -> tuple[StreamReader, StreamWriter]:
        await self._is_up.wait()
        return await super().connect()

    def read_connection(
        self, from_client: StreamReader, from_target: StreamReader
    ) -> tuple[Chunks, Chunks]:
        connection = _Connection(next(self._faults.transcript.links))
        if self._protocol == "http":
            answers = self._read_web_answers(from_target, connection)
        elif self._protocol == "fix":
            answers = self._read_fix_answers(from_target, connection)
        else:
            answers = read_chunks(from_target)
        return self._read_requests(from_client, connection), answers

    async def _read_requests(self, reader: StreamReader, connection: _Connection) -> Chunks:
        faults = self._faults
        async for data in read_chunks(reader):
            await faults.before_request()
            if _FIX_QUESTION.search(data):
                faults.unanswered.clear()
            faults.has_writes |= self._protocol != "http"
            if self._protocol == "http" and not connection.is_socket:
                self._note_http("REST >", data, connection)
            elif self._protocol == "fix":
                for message in filter(None, _FIX_START.split(data)):
                    await self._before_fix(message, connection)
            yield data

    async def _before_fix(self, message: bytes, connection: _Connection) -> None:
        if _FIX_HEARTBEAT not in message:
            self._faults.transcript.add("FIX >", message, connection.number)
        if _FIX_ORDER in message:
            fields = dict(x.partition("=")[::2] for x in message.decode("latin-1").split("\x01"))
            side = BID if fields.get("54") == "1" else ASK
            is_post_only = "6" in fields.get("18", "")
            await self._faults.before_order(fields.get("55", ""), None if is_post_only else side)

    def _note_http(self, kind: Kind, data: bytes, connection: _Connection) -> None:
        if connection.last is None or connection.last.kind != kind:
            connection.last = self._faults.transcript.add(kind, data, connection.number)
        elif len(connection.last.data) < KEPT_BYTES:
            connection.last.data += data[:KEPT_BYTES]

    async def _read_fix_answers(self, reader: StreamReader, connection: _Connection) -> Chunks:
        while True:
            message = await reader.readuntil(b"\x019=")
            length = await reader.readuntil(b"\x01")
            message += length + await reader.readexactly(int(length[:-1]) + len(b"10=000\x01"))
            is_unanswered = any(field in message for field in self._faults.unanswered)
            if _FIX_SESSION.search(message) or not (is_unanswered or self._faults.loses(message)):
                if _FIX_HEARTBEAT not in message:
                    self._faults.transcript.add("FIX <", message, connection.number)
                yield message

    async def _read_web_answers(self, reader: StreamReader, connection: _Connection) -> Chunks:
        while not (data := await reader.read(CHUNK_BYTES)).startswith(b"HTTP/1.1 101"):
            if not data:
                return
            self._note_http("REST <", data, connection)
            if _SERVER_TIME in data:
                self._faults.clock.note_reading()
            yield data
        head, end, data = data.partition(b"\r\n\r\n")
        self._note_http("REST <", head, connection)
        connection.is_socket = True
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
            if not (more := await reader.read(CHUNK_BYTES)):
                return
            data += more


def _first_frame(data: bytes) -> tuple[int, int] | None:
    """Where the payload of a whole WebSocket frame begins and ends."""
    size = int.from_bytes(data[1:2])
    start = 2 + {LENGTH_16: 2, LENGTH_64: 8}.get(size, 0)
    stop = start + (int.from_bytes(data[2:start]) or size)
    return (start, stop) if len(data) >= stop else None


def _is_event(payload: bytes) -> bool:
    """Whether a WebSocket message is an update: no answer, heartbeat or first snapshot."""
    message = json.loads(payload)
    return isinstance(message, list) or (
        "id" not in message and message.get("type", "update") == "update"
    )
