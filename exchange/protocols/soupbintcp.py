"""SoupBinTCP 4.0 without I/O: framing, login packets and the server's side of a session."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from exchange.errors import ExchangeError

DEBUG = b"+"
LOGIN_ACCEPTED, LOGIN_REJECTED, SEQUENCED = b"A", b"J", b"S"
SERVER_HEARTBEAT, END_OF_SESSION = b"H", b"Z"
LOGIN, UNSEQUENCED, CLIENT_HEARTBEAT, LOGOUT = b"L", b"U", b"R", b"O"
NOT_AUTHORIZED, SESSION_NOT_AVAILABLE = b"A", b"S"

HEARTBEAT_S = 1.0
SILENCE_S = 15.0
"""A peer is dropped after this long without a packet, or without logging in."""

_LOGIN_BYTES = 46
_ACCEPTED_BYTES = 30


class SoupError(ExchangeError):
    """The peer broke the SoupBinTCP protocol; close the connection."""


def quoted(field: bytes) -> str:
    """A peer's bytes as printable ASCII, for a message."""
    return ascii(field.decode("latin-1"))


def packet(kind: bytes, payload: bytes = b"") -> bytes:
    """One packet; the payload has at most 65,534 bytes."""
    return (len(payload) + 1).to_bytes(2, "big") + kind + payload


@dataclass(frozen=True, slots=True)
class SoupLogin:
    """A SoupBinTCP login request.

    Session "" is the current one; sequence 0 asks for new messages only.
    """

    username: str = ""
    password: str = field(default="", repr=False)
    session: str = ""
    sequence: int = 0

    def encode(self) -> bytes:
        """The packet. Raises ValueError if a field is too long or not ASCII."""
        text = f"{self.username:<6}{self.password:<10}{self.session:>10}{self.sequence:>20}"
        if len(text) != _LOGIN_BYTES:
            raise ValueError("a username has at most 6 characters, a password and a session 10")
        return packet(LOGIN, text.encode("ascii"))

    @classmethod
    def decode(cls, payload: bytes) -> SoupLogin:
        """Read a payload whose fields are padded on either side."""
        text = _text(payload, _LOGIN_BYTES)
        return cls(text[:6].strip(), text[6:16].strip(), text[16:26].strip(), _number(text[26:]))


def decode_accepted(payload: bytes) -> tuple[str, int]:
    """Session and next sequence number of a Login Accepted packet."""
    text = _text(payload, _ACCEPTED_BYTES)
    return text[:10].strip(), _number(text[10:])


def _text(payload: bytes, size: int) -> str:
    if len(payload) != size or not payload.isascii():
        raise SoupError(f"login packet of {len(payload)} bytes; expected {size} ASCII characters")
    return payload.decode()


def _number(text: str) -> int:
    digits = text.strip() or "0"
    if not digits.isdecimal():
        raise SoupError(f"sequence number {digits!r} is not a number")
    return int(digits)


class SoupFramer:
    """Splits a byte stream into SoupBinTCP packets."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Type and payload of each packet that is now complete."""
        self._buffer += data
        return self._packets()

    def _packets(self) -> Iterator[tuple[bytes, bytes]]:
        buffer = self._buffer
        while len(buffer) >= (end := 2 + int.from_bytes(buffer[:2], "big")):
            body = bytes(buffer[2:end])
            if not body:
                raise SoupError("packet without a type")
            del buffer[:end]
            yield body[:1], body[1:]


class ServerSession:
    """The server's SoupBinTCP state machine for one connection, without I/O.

    Methods take monotonic seconds and return the bytes to send.
    """

    def __init__(self, now: float) -> None:
        self.is_accepted = False
        self.is_closed = False
        self._framer = SoupFramer()
        self._heard = self._sent = now

    def receive(self, data: bytes, now: float) -> Iterator[SoupLogin | bytes]:
        """The login, then unsequenced messages. Accept or reject the login before iterating on."""
        for kind, payload in self._framer.feed(data):
            if self.is_accepted:
                self._heard = now
            if self.is_closed or kind == LOGOUT:
                self.is_closed = True
                return
            if kind == LOGIN and not self.is_accepted:
                yield SoupLogin.decode(payload)
            elif kind == UNSEQUENCED and self.is_accepted:
                yield payload
            elif kind not in (DEBUG, CLIENT_HEARTBEAT):
                when = "after" if self.is_accepted else "before"
                raise SoupError(f"unexpected packet type {quoted(kind)} {when} login")

    def accept(self, session: str, sequence: int, now: float) -> bytes:
        """Accept the login; the next sequenced message has this number."""
        self.is_accepted = True
        self._heard = self._sent = now
        return packet(LOGIN_ACCEPTED, f"{session:>10}{sequence:>20}".encode("ascii"))

    def reject(self, reason: bytes) -> bytes:
        """Refuse the login with NOT_AUTHORIZED or SESSION_NOT_AVAILABLE."""
        self.is_closed = True
        return packet(LOGIN_REJECTED, reason)

    def send(self, messages: list[bytes], now: float) -> bytes:
        """Sequenced messages."""
        if messages:
            self._sent = now
        return b"".join(packet(SEQUENCED, message) for message in messages)

    def tick(self, now: float) -> bytes:
        """A heartbeat if one is due. Raises SoupError if the peer has timed out."""
        if now - self._heard > SILENCE_S:
            missing = "heartbeat" if self.is_accepted else "login"
            raise SoupError(f"no {missing} within {SILENCE_S:g} s")
        if not self.is_accepted or now - self._sent < HEARTBEAT_S:
            return b""
        self._sent = now
        return packet(SERVER_HEARTBEAT)
