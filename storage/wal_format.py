"""The bytes of a half of the write-ahead log: its head, frames and notes.

    offset  size         half of the file
    0       24           note: 0 frames are durable
    24      8            salt of the notes behind the frames; 0 = none, of earlier builds
    32      24           the first note again, with the salt; zeros up to release 0.4.0
    64 ...               frames, one an append
    behind them   24     note: the frames end here, and so many of them are durable

    offset  size  type   note (little-endian)
    0       4     u32    crc32c of the salt, where there is one, and the rest of the note
    4       4     u32    magic
    8       8     u64    lap, from 1
    16      8     u64    how many frames of this lap were durable

    offset  size  type   frame (little-endian)
    0       4     u32    crc32c of the rest of the frame
    4       4     u32    length of body and seal, bytes
    8       8     u64    lap
    16      8     u64    number in the lap, from 1
    24      n     bytes  body
    24 + n  24           seal: u64 0, u32 12, the salt, u32 n; none up to release 0.4.0

The secret salt stops a client from crafting an order that parses as a frame or a note. Releases
without seals read a seal as a record of index 0, which they skip.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final, NamedTuple

from storage.format import crc32c
from storage.wal_sectors import SECTOR_BYTES

MAGIC: Final = 0x4C57414C
NOTE = struct.Struct("<IIQQ")
FRAME = struct.Struct("<IIQQ")
SEAL = struct.Struct("<QI8sI")
SALTED_NOTE_AT: Final = 32
FIRST_FRAME_AT: Final = 64
CRC_BYTES: Final = 4
SALT_BYTES: Final = 8
LAPS_MADE: Final = 2
"""Number of empty laps written to a new file."""


class Lap(NamedTuple):
    """The frames of the write-ahead log from one pass over a half of its file.

    Attributes:
        number: from 1; 0 = none was ever begun.
        bodies: of its frames.
        end: where they end in its half of the file.
        before: the bodies of the lap before, as far as they are there.
        salt: of the notes behind its frames.
    """

    number: int
    bodies: list[bytes]
    end: int
    before: Sequence[bytes] = ()
    salt: bytes = b""


class Frame(NamedTuple):
    """One frame of the write-ahead log: the body of an append, and its place."""

    lap: int
    number: int
    body: bytes
    end: int
    parity: int = 0  # of the half in which a stray frame lies


def left_in_sector(at: int) -> int:
    """The bytes from this offset to the end of its sector."""
    return SECTOR_BYTES - at % SECTOR_BYTES


def read_half(half: bytes, salt: bytes) -> Lap:
    """The lap in a half of the file, up to its first unreadable frame."""
    lap, _ = read_note(half, 0) or (0, 0)  # without a note, the first frame gives the lap
    bodies: list[bytes] = []
    at = FIRST_FRAME_AT
    while frame := read_frame(half, at, salt):
        if frame.number != len(bodies) + 1 or (lap and frame.lap != lap):
            break
        lap, at = frame.lap, frame.end
        bodies.append(frame.body)
    return Lap(lap, bodies, at, salt=salt)


def read_frame(content: bytes, at: int, salt: bytes) -> Frame | None:
    """The frame at this offset, without its seal; None if there is no valid one."""
    if not 0 <= at <= len(content) - FRAME.size:
        return None
    crc, size, lap, number = FRAME.unpack_from(content, at)
    end = at + FRAME.size + size
    if end > len(content) or crc != crc32c(content[at + CRC_BYTES : end]):
        return None
    body = content[at + FRAME.size : end]
    if salt and size >= SEAL.size:
        body = body.removesuffix(encode_seal(salt, size - SEAL.size))
    return Frame(lap, number, body, end)


def encode_seal(salt: bytes, size: int) -> bytes:
    """What follows a frame's body of `size` bytes."""
    return SEAL.pack(0, SALT_BYTES + 4, salt, size)


def encode_note(lap: int, frames: int, salt: bytes = b"") -> bytes:
    """The note that so many frames of a lap are durable."""
    rest = NOTE.pack(0, MAGIC, lap, frames)[CRC_BYTES:]
    return crc32c(salt + rest).to_bytes(CRC_BYTES, "little") + rest


def read_note(half: bytes, at: int, salt: bytes = b"") -> tuple[int, int] | None:
    """The lap and the number of frames in the note at this place; None if there is none."""
    if len(half) < at + NOTE.size:
        return None
    _, _, lap, frames = NOTE.unpack_from(half, at)
    return (lap, frames) if half[at : at + NOTE.size] == encode_note(lap, frames, salt) else None
