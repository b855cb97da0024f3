"""The frames of a gateway link, after its greeting."""

from __future__ import annotations

import struct

HEAD = struct.Struct("<IIQQ")
"""Size of the content, kind, lane, and the first request number or the last sequence number."""

CHANNEL, MESSAGE, RECORDS, REPORTS = range(4)
"""A message of the order channel; of one lane; commands or their results; a tail's reports."""

EVENTS = 4
"""An event batch. Only an event link has these, and it has nothing else."""

VERSION = 1
TICKET_BYTES = 32
"""The gateway sends the first half of its ticket, and the node answers with the second."""

GREETING_BYTES = TICKET_BYTES // 2


def frame(kind: int, content: bytes, lane: int = 0, number: int = 0) -> bytes:
    return HEAD.pack(len(content), kind, lane, number) + content
