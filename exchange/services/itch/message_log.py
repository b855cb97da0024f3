"""The numbered messages of a session, kept for retransmission and replay."""

from __future__ import annotations

import asyncio
import sqlite3

from exchange.native.topics import SCAN
from exchange.services.itch.mold import HEADER, PAYLOAD_MAX, join_messages, split_messages

SCHEMA = "CREATE TABLE IF NOT EXISTS packets (last INTEGER PRIMARY KEY, first, payload)"
_ROW_BYTES = 16_000
_MESSAGES_PER_PACKET_MAX = 100


class MessageLog:
    """Holds at least the newest `retained` messages; `grown` pulses when there are new ones."""

    def __init__(self, db: sqlite3.Connection, session: str, retained: int) -> None:
        self.session, self._name = session, session.encode()
        self.grown = asyncio.Event()
        self._db, self._retained = db, retained
        self.next_sequence: int = (
            db.execute("SELECT max(last) FROM packets").fetchone()[0] or 0
        ) + 1

    @property
    def first_sequence(self) -> int:
        """The oldest message kept."""
        row = self._db.execute("SELECT first FROM packets ORDER BY last LIMIT 1").fetchone()
        return int(row[0]) if row else self.next_sequence

    def append(self, blocks: bytes) -> list[bytes]:
        """Number and keep messages; returns their packets."""
        packets, rows, sequence = [], [], self.next_sequence
        for count, payload in SCAN.split_blocks(blocks, PAYLOAD_MAX) or ():
            packets.append(HEADER.pack(self._name, sequence, count) + payload)
            sequence += count
        for count, payload in SCAN.split_blocks(blocks, _ROW_BYTES) or ():
            rows.append((self.next_sequence + count - 1, self.next_sequence, payload))
            self.next_sequence += count
        if rows:
            self._db.executemany("INSERT INTO packets VALUES (?,?,?)", rows)
            self._db.execute(
                "DELETE FROM packets WHERE last < ?", (self.next_sequence - self._retained,)
            )
            self.grown.set()
            self.grown.clear()
        return packets

    def header(self, sequence: int, count: int = 0) -> bytes:
        """A packet header; without a count, a heartbeat."""
        return HEADER.pack(self._name, sequence, count)

    def read(self, sequence: int, count: int) -> list[bytes]:
        """Up to `count` messages from a number on; none if that one is not kept."""
        found: list[bytes] = []
        if self.first_sequence <= sequence < self.next_sequence:
            query = "SELECT first, payload FROM packets WHERE last >= ? ORDER BY last"
            for first, payload in self._db.execute(query, (sequence,)):
                found += split_messages(payload)[max(sequence - first, 0) :]
                if len(found) >= count:
                    break
        return found[:count]

    def answer(self, request: bytes) -> bytes:
        """The one packet that answers a retransmission request; b"" if there is none."""
        if len(request) != HEADER.size or not request.startswith(self._name):
            return b""
        _, sequence, count = HEADER.unpack(request)
        messages = self.read(sequence, min(count, _MESSAGES_PER_PACKET_MAX))
        if parts := SCAN.split_blocks(join_messages(messages), PAYLOAD_MAX):
            return self.header(sequence, parts[0][0]) + parts[0][1]
        return b""
