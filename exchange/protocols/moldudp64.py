"""MoldUDP64 without I/O: packets, and the receiver's arbitration between lines."""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

HEADER = Struct(">10sQH")
"""Session, first sequence number, message count. Alone, it is a heartbeat or a request."""

PAYLOAD_MAX = 1322
"""Bytes of messages in a packet; a parity packet then still fits an Ethernet frame."""

END_OF_SESSION = 0xFFFF
BUFFERED_MAX = 200_000
"""How far beyond a gap messages are kept. Later ones are requested again."""


def split_messages(blocks: bytes) -> list[bytes]:
    """The messages of length-prefixed blocks. Raises ValueError if the last is cut off."""
    messages, at = [], 0
    while at < len(blocks):
        start = at + 2
        at = start + int.from_bytes(blocks[at:start], "big")
        messages.append(blocks[start:at])
    if at != len(blocks):
        raise ValueError("a message block is cut off")
    return messages


def join_messages(messages: list[bytes]) -> bytes:
    """Messages as blocks, which is also the format of an ITCH file."""
    return b"".join(len(message).to_bytes(2, "big") + message for message in messages)


class MoldPacket(NamedTuple):
    """A MoldUDP64 downstream packet. Without messages, `sequence` is the next one to be sent."""

    session: bytes
    sequence: int
    messages: list[bytes]

    @classmethod
    def decode(cls, data: bytes) -> MoldPacket:
        """Raises ValueError."""
        if len(data) < HEADER.size:
            raise ValueError(f"a packet of {len(data)} bytes has no header")
        session, sequence, count = HEADER.unpack_from(data)
        messages = split_messages(data[HEADER.size :])
        if len(messages) != count % END_OF_SESSION:
            raise ValueError(f"a packet announces {count} messages and holds {len(messages)}")
        return cls(session, sequence, messages)


class LineArbiter:
    """A/B line arbitration for MoldUDP64: it delivers the messages of all lines in order, once."""

    def __init__(self, next_sequence: int) -> None:
        self.next_sequence = self._known_end = next_sequence
        self._buffered: dict[int, bytes] = {}

    def put(self, sequence: int, messages: list[bytes]) -> None:
        """Take a packet or a heartbeat."""
        self._known_end = max(self._known_end, sequence + len(messages))
        for number, message in enumerate(messages, sequence):
            if 0 <= number - self.next_sequence < BUFFERED_MAX:
                self._buffered[number] = message

    def take(self) -> list[bytes]:
        """The messages that are next, up to a gap."""
        ready = []
        while (message := self._buffered.pop(self.next_sequence, None)) is not None:
            ready.append(message)
            self.next_sequence += 1
        return ready

    def missing(self, most: int) -> int:
        """How many messages from `next_sequence` on were sent and have not arrived."""
        wanted = range(self.next_sequence, min(self._known_end, self.next_sequence + most))
        return next((n - wanted.start for n in wanted if n in self._buffered), len(wanted))
