"""A stream position and opaque state in one file that is replaced atomically.

Version 1 is a digest, the position and the state. A later one starts with the line
`lockstep checkpoint VERSION`.
"""

from __future__ import annotations

import re
import struct
import threading
from pathlib import Path

import xxhash

from exchange.client.feeds.events import Position
from exchange.model.versions.stored_format import Unreadable, check_format
from storage.durable import write_durably

_POSITION = struct.Struct("<Qq")
_DIGEST_BYTES = 8
_VERSION = re.compile(rb"lockstep checkpoint ([0-9]{1,9})\n")
_WRITING = threading.Lock()  # a cancelled save goes on in its thread


def read_checkpoint(path: Path) -> tuple[Position, bytes]:
    """What was saved; the start of the stream if nothing was. Raises Unreadable."""
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return Position(), b""
    if marked := _VERSION.match(data):
        check_format(str(path), int(marked[1]))
    body = data[_DIGEST_BYTES:]
    if data[:_DIGEST_BYTES] != xxhash.xxh3_64_digest(body):
        raise Unreadable(f"{path} is damaged")
    return Position(*_POSITION.unpack_from(body)), body[_POSITION.size :]


def write_checkpoint(path: Path, position: Position, state: bytes) -> None:
    """Save durably."""
    body = _POSITION.pack(*position) + state
    with _WRITING:
        write_durably(path, (xxhash.xxh3_64_digest(body), body))
