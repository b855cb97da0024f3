"""An OUCH client that shares no layout with the node."""

from __future__ import annotations

import asyncio
import ssl
import struct
from collections import namedtuple
from typing import Any, Self

ORDER = "side shares stock price tif firm display reference capacity iso min_qty cross state"
FIELDS = {
    "A": ("cI8sII4scQccIccx", ORDER),
    "U": ("cI8sII4scQccIcc14sx", f"{ORDER} previous"),
    "C": ("Ic", "shares reason"),
    "E": ("IIcQ", "shares price liquidity match"),
    "B": ("Qc", "match reason"),
    "F": ("IIcQc", "shares price liquidity match reason"),
    "J": ("c", "reason"),
    "I": ("", ""),
    "M": ("cI", "side shares"),
    "T": ("IcQ", "price display reference"),
}
TYPES = {kind: namedtuple(kind, f"kind token {names}") for kind, (_, names) in FIELDS.items()}  # noqa: PYI024
SystemEvent = namedtuple("SystemEvent", "kind event")  # noqa: PYI024
USUAL: dict[str, Any] = {
    "stock": "ABC",
    "tif": 99_999,
    "firm": "",
    "display": "Y",
    "min_qty": 0,
    "cross": "N",
}


def frame(payload: bytes, kind: bytes = b"U") -> bytes:
    """A SoupBinTCP packet."""
    return struct.pack(">Hc", len(payload) + 1, kind) + payload


def login(username: str, password: str = "", sequence: int = 1, session: str = "") -> bytes:
    """Login Request."""
    return frame(f"{username:6}{password:10}{session:>10}{sequence:20}".encode(), b"L")


def enter(
    token: str, side: str = "B", shares: int = 10, price: int = 100_0000, **more: Any
) -> bytes:
    """Enter Order; `more` overrides `USUAL`."""
    stock, tif, firm, display, min_qty, cross = (USUAL | more).values()
    fields = f"O{token:14}{side}", shares, f"{stock:8}", price, tif, f"{firm:4}{display}PN"
    return _message(*fields, min_qty, f"{cross}N")


def replace(token: str, new: str, shares: int, price: int, **more: Any) -> bytes:
    """Replace Order."""
    _, tif, _, display, min_qty, _ = (USUAL | more).values()
    return _message(f"U{token:14}{new:14}", shares, price, tif, f"{display}N", min_qty)


def cancel(token: str, shares: int = 0) -> bytes:
    return _message(f"X{token:14}", shares)


def modify(token: str, side: str, shares: int) -> bytes:
    """Modify Order."""
    return _message(f"M{token:14}{side}", shares)


def _message(*fields: str | int) -> bytes:
    return frame(b"".join(x.encode() if isinstance(x, str) else x.to_bytes(4) for x in fields))


def decode(message: bytes) -> Any:
    """A sequenced message as a named tuple."""
    kind = chr(message[0])
    if kind == "S":
        return SystemEvent(kind, struct.unpack(">9xc", message)[0].decode())
    values = struct.unpack(f">c8x14s{FIELDS[kind][0]}", message)
    return TYPES[kind](*(x.decode().rstrip() if isinstance(x, bytes) else x for x in values))


class OuchClient:
    """A minimal OUCH test client that shares no code with the node's.

    `received`: the sequenced messages as bytes. `rejected`: the login's reject code.

    A debug packet counts as the end of the session; with `reads_on` its text goes to `debug`.
    """

    reads_on = False

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer
        self.received: list[bytes] = []
        self.debug: list[str] = []
        self.rejected, self.session, self.sequence = "", "", 0

    @classmethod
    async def connect(
        cls, endpoint: str, *credentials: str, tls: ssl.SSLContext | None = None, **position: Any
    ) -> Self:
        """Connect, and log in if there are credentials."""
        self = cls(*await asyncio.open_connection(*endpoint.split(":"), ssl=tls))
        if credentials:
            await self.log_in(*credentials, **position)
            if self.rejected:
                self.close()
        return self

    async def log_in(self, *credentials: Any, **position: Any) -> None:
        """Takes the arguments of `login`."""
        self.send(login(*credentials, **position))
        kind, payload = await self.packet()
        if kind == b"A":
            self.session, self.sequence = payload[:10].decode(), int(payload[10:])
        else:
            self.rejected = payload.decode()

    def send(self, *packets: bytes) -> None:
        """In one write."""
        self.writer.write(b"".join(packets))

    def close(self) -> None:
        """Without a logout."""
        self.writer.transport.abort()

    async def packet(self) -> tuple[bytes, bytes]:
        """Type and payload of the next packet that is not a heartbeat."""
        async with asyncio.timeout(60):
            while True:
                try:
                    size = int.from_bytes(await self.reader.readexactly(2))
                    body = await self.reader.readexactly(size)
                except OSError, EOFError:
                    self.close()
                    raise
                if body != b"H":
                    return body[:1], body[1:]
                self.send(frame(b"", b"R"))

    async def next(self) -> Any:
        """The next sequenced message."""
        kind, payload = await self.packet()
        while kind == b"+" and self.reads_on:
            self.debug.append(payload.decode())
            kind, payload = await self.packet()
        if kind != b"S":
            raise ConnectionAbortedError(payload.decode())
        self.received.append(payload)
        return decode(payload)

    async def ask(self, *packets: bytes) -> Any:
        """Send, and read one message."""
        self.send(*packets)
        return await self.next()

    async def take(self, count: int) -> list[Any]:
        """The next messages."""
        return [await self.next() for _ in range(count)]

    async def farewell(self) -> str:
        """Read to the end; the reason that the exchange gave."""
        try:
            while True:
                await self.next()
        except ConnectionAbortedError as error:
            return str(error)
        finally:
            self.close()
