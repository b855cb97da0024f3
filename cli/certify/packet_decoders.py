"""Frame and classify FIX and OUCH packets, as far as the certification cases need."""

from __future__ import annotations

import asyncio
from enum import Enum, auto
from typing import NamedTuple, Protocol

from exchange.protocols import soupbintcp as soup

HEARTBEAT_GRACE_S = 10.0
_FIX_BEGIN, _FIX_TRAILER = b"8=FIX", b"\x0110="
_CHECKSUM_BYTES = 4


class Kind(Enum):
    """What a FIX or OUCH packet, or the end of a connection, means to a certification case."""

    OTHER = auto()
    LOGIN = auto()
    LOGGED_IN = auto()
    HEARTBEAT = auto()
    ORDER = auto()
    FILL = auto()
    RESEND_REQUEST = auto()
    LOGOUT = auto()
    REJECTED = auto()
    """The venue rejected an order, replace or cancel."""
    FAULT = auto()
    """A session-level reject by either side."""
    ENDED = auto()


class ObservedPacket(NamedTuple):
    """A packet or a connection's end that the certification proxy has observed.

    `text` explains a rejection, a fault, or why a login does not resume the session.
    """

    kind: Kind
    text: str = ""


OTHER = ObservedPacket(Kind.OTHER)


class PacketDecoder(Protocol):
    """Frames and classifies the packets of a client under certification, across its connections.

    Attributes:
        heartbeat_s: how long the client may be silent; 0 = it asked for no heartbeats.
        last_words: the venue's reason for ending or refusing the connection.
    """

    heartbeat_s: float
    last_words: str

    async def read(self, reader: asyncio.StreamReader) -> bytes:
        """One whole packet. Raises ValueError for another protocol."""

    def of_client(self, packet: bytes) -> ObservedPacket:
        """Interpret what the client sent."""

    def of_venue(self, packet: bytes) -> ObservedPacket:
        """Interpret what the venue sent."""

    def delivered(self, packet: bytes) -> None:
        """Note that a packet of the venue was passed on."""


class FixPacketDecoder:
    """Frames and classifies the FIX messages of a client under certification."""

    def __init__(self) -> None:
        self.heartbeat_s, self.last_words = 0.0, ""

    async def read(self, reader: asyncio.StreamReader) -> bytes:
        if (begin := await reader.readexactly(len(_FIX_BEGIN))) != _FIX_BEGIN:
            raise ValueError(f"a message starts with {begin!r} instead of {_FIX_BEGIN!r}")
        body = await reader.readuntil(_FIX_TRAILER)
        return begin + body + await reader.readexactly(_CHECKSUM_BYTES)

    def of_client(self, packet: bytes) -> ObservedPacket:
        tags = _tags(packet)
        match tags.get("35"):
            case "A":
                interval = tags.get("108", "")[:4]
                seconds = int(interval) if interval.isdecimal() else 0
                self.heartbeat_s = seconds and seconds + HEARTBEAT_GRACE_S
                resets = tags.get("141") == "Y"
                return ObservedPacket(
                    Kind.LOGIN, "the Logon resets the sequence numbers (141=Y)" * resets
                )
            case "3" | "j":
                return ObservedPacket(Kind.FAULT, f"the client rejected a message: {_reason(tags)}")
        kinds = {"0": Kind.HEARTBEAT, "2": Kind.RESEND_REQUEST, "5": Kind.LOGOUT, "D": Kind.ORDER}
        return ObservedPacket(kinds.get(tags.get("35", ""), Kind.OTHER))

    def of_venue(self, packet: bytes) -> ObservedPacket:
        tags = _tags(packet)
        if tags.get("43") == "Y":
            return OTHER
        match tags.get("35"), tags.get("150"):
            case "A", _:
                return ObservedPacket(Kind.LOGGED_IN)
            case "5", _:
                self.last_words = tags.get("58", "")
            case "3" | "j", _:
                return ObservedPacket(Kind.FAULT, f"the venue rejected a message: {_reason(tags)}")
            case ("9", _) | ("8", "8"):
                return ObservedPacket(Kind.REJECTED, _reason(tags))
            case "8", "F" | "1" | "2":
                return ObservedPacket(Kind.FILL)
        return OTHER

    def delivered(self, packet: bytes) -> None:
        """The venue itself checks a FIX client's sequence numbers."""


def _tags(packet: bytes) -> dict[str, str]:
    return dict(field.partition("=")[::2] for field in packet.decode("latin-1").split("\x01"))


def _reason(tags: dict[str, str]) -> str:
    return tags.get("58", "no text") + (f" (tag {tags['371']})" if "371" in tags else "")


class OuchPacketDecoder:
    """Frames and classifies the SoupBinTCP and OUCH packets of a client under certification."""

    def __init__(self) -> None:
        self.heartbeat_s, self.last_words = soup.HEARTBEAT_S + HEARTBEAT_GRACE_S, ""
        self._next = self._newest = 0

    async def read(self, reader: asyncio.StreamReader) -> bytes:
        head = await reader.readexactly(2)
        if head == _FIX_BEGIN[:2]:
            raise ValueError("this is FIX; run `exchange certify fix`")
        return head + await reader.readexactly(int.from_bytes(head))

    def of_client(self, packet: bytes) -> ObservedPacket:
        if packet[2:3] == soup.LOGIN:
            asked = packet[-20:].decode("latin-1").strip()
            resumes = asked.isdecimal() and 0 < int(asked) <= self._next
            why = f"the login asks for sequence number {asked!r}, and the next is {self._next}"
            return ObservedPacket(Kind.LOGIN, "" if resumes else why)
        kinds = {soup.CLIENT_HEARTBEAT: Kind.HEARTBEAT, soup.LOGOUT: Kind.LOGOUT, b"UO": Kind.ORDER}
        return ObservedPacket(kinds.get(packet[2:4], Kind.OTHER))

    def of_venue(self, packet: bytes) -> ObservedPacket:
        if packet[2:3] == soup.LOGIN_ACCEPTED:
            return ObservedPacket(Kind.LOGGED_IN)
        if packet[2:3] == soup.DEBUG:
            self.last_words = packet[3:].decode("latin-1")
        elif self._next < self._newest:  # a replay of what the client already had
            return OTHER
        elif packet[2:4] in {b"SJ", b"SI"}:
            answer = f"reason {chr(packet[-1])}" if packet[3:4] == b"J" else "Cancel Reject"
            why, self.last_words = self.last_words, ""
            return ObservedPacket(Kind.REJECTED, f"{answer}: {why}" if why else answer)
        return ObservedPacket(Kind.FILL) if packet[2:4] == b"SE" else OTHER

    def delivered(self, packet: bytes) -> None:
        if packet[2:3] == soup.LOGIN_ACCEPTED:
            self._next = soup.decode_accepted(packet[3:])[1]
        elif packet[2:3] == soup.SEQUENCED:
            self._next += 1
        self._newest = max(self._newest, self._next)
