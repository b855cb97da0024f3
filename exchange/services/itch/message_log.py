"""The numbered messages of a session, kept for retransmission and replay."""

from __future__ import annotations

import asyncio
import sqlite3
from itertools import chain

from exchange.native.topics import SCAN
from exchange.protocols.moldudp64 import HEADER, PAYLOAD_MAX, join_messages, split_messages

SCHEMA = "CREATE TABLE IF NOT EXISTS packets (last INTEGER PRIMARY KEY, first, payload)"
_ROW_BYTES = 16_000
_MESSAGES_PER_PACKET_MAX = 100


class MessageLog:
    """The numbered messages of an ITCH session, kept for retransmission and replay.

    It holds at least the newest `retained`; `grown` pulses when there are new ones.

    The newest stay in memory until they fill half a row. Call `flush` before a commit.
    """

    def __init__(self, db: sqlite3.Connection, session: str, retained: int) -> None:
        self.session, self._name = session, session.encode()
        self.grown = asyncio.Event()
        self._db, self._retained = db, retained
        self.next_sequence: int = (
            db.execute("SELECT max(last) FROM packets").fetchone()[0] or 0
        ) + 1
        self._unwritten, self._unwritten_from = bytearray(), self.next_sequence

    @property
    def first_sequence(self) -> int:
        """The oldest message kept."""
        row = self._db.execute("SELECT first FROM packets ORDER BY last LIMIT 1").fetchone()
        return int(row[0]) if row else self._unwritten_from

    def append(self, blocks: bytes) -> list[bytes]:
        """Number and keep messages; returns their packets."""
        packets = []
        for count, payload in SCAN.split_blocks(blocks, PAYLOAD_MAX) or ():
            packets.append(HEADER.pack(self._name, self.next_sequence, count) + payload)
            self.next_sequence += count
        if packets:
            self._unwritten += blocks
            held = self.next_sequence - self._unwritten_from
            if len(self._unwritten) >= _ROW_BYTES // 2 or held >= self._retained:
                self.flush()
            self.grown.set()
            self.grown.clear()
        return packets

    def flush(self) -> None:
        """Write the newest messages to the database, and drop the oldest."""
        rows, first = [], self._unwritten_from
        for count, payload in SCAN.split_blocks(bytes(self._unwritten), _ROW_BYTES) or ():
            rows.append((first + count - 1, first, payload))
            first += count
        if rows:
            self._db.executemany("INSERT INTO packets VALUES (?,?,?)", rows)
            self._db.execute("DELETE FROM packets WHERE last < ?", (first - self._retained,))
            self._unwritten, self._unwritten_from = bytearray(), first

    def header(self, sequence: int, count: int = 0) -> bytes:
        """A packet header; without a count, a heartbeat."""
        return HEADER.pack(self._name, sequence, count)

    def read(self, sequence: int, count: int) -> list[bytes]:
        """Up to `count` messages from a number on; none if that one is not kept."""
        found: list[bytes] = []
        if self.first_sequence <= sequence < self.next_sequence:
            query = "SELECT first, payload FROM packets WHERE last >= ? ORDER BY last"
            newest = [(self._unwritten_from, self._unwritten)]
            for first, payload in chain(self._db.execute(query, (sequence,)), newest):
                found += split_messages(bytes(payload))[max(sequence - first, 0) :]
                if len(found) >= count:
                    break
        return found[:count]

    def is_beyond_end(self, request: bytes) -> bool:
        """Whether a retransmission request asks for messages that are newer than these."""
        if len(request) != HEADER.size:
            return False
        _, sequence, count = HEADER.unpack(request)
        return bool(sequence + min(count, _MESSAGES_PER_PACKET_MAX) > self.next_sequence)

    def answer(self, request: bytes) -> bytes:
        """The one packet that answers a retransmission request; b"" if there is none."""
        if len(request) != HEADER.size or not request.startswith(self._name):
            return b""
        _, sequence, count = HEADER.unpack(request)
        messages = self.read(sequence, min(count, _MESSAGES_PER_PACKET_MAX))
        if parts := SCAN.split_blocks(join_messages(messages), PAYLOAD_MAX):
            return self.header(sequence, parts[0][0]) + parts[0][1]
        return b""
