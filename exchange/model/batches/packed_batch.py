"""An event batch as the event index keeps it: in about a third of its bytes.

Writing events is a fifth of what a follower does, and most of a record stands in the one before of
its kind too, or is zero. All that is compared, digested or sent is the batch itself; this form is
for the disk alone, and older ones are kept as they are.

| bytes | meaning                                                                              |
|-------|--------------------------------------------------------------------------------------|
| u16   | PACKED, where an event batch has BATCH_FORMAT                                        |
| u32   | length of the batch                                                                  |
| ...   | its head, in groups                                                                  |
| ...   | for each record: u8 kind, then all its bytes in groups, against the last record of   |
|       | that kind in this batch                                                              |

A group stands for eight bytes, the last one of a record for what is left: u8 mask, one bit a byte,
the first one lowest; then for each bit set the byte, exclusive-or the one at the same place of the
other record. Where that has ended, or there is none, it is zero.

Packed is only where the native extension is built; any node reads both.
"""

from __future__ import annotations

import struct
from typing import Final

from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.layout import CodecError
from exchange.model.wire.codec import BATCH_HEAD_SIZE, RECORD_HEAD_SIZE
from exchange.native.topics import SCAN

PACKED: Final = 0xFF01
GROUP: Final = 8

_MARK = struct.Struct("<HI")
_RECORD = struct.Struct("<HB")


def pack(raw: bytes) -> bytes:
    """The batch as it is to be stored; itself where nothing packs it."""
    return (NATIVE_SCAN and SCAN.pack(raw)) or raw


def unpack(stored: bytes) -> bytes:
    """The batch of what is stored. Raises CodecError."""
    if int.from_bytes(stored[:2], "little") != PACKED:
        return stored
    return (NATIVE_SCAN and SCAN.unpack(stored)) or unpack_plain(stored)


def unpack_plain(stored: bytes) -> bytes:
    """Unpack a stored batch in Python, which defines the format. Raises CodecError."""
    try:
        _, size = _MARK.unpack_from(stored)
        if not BATCH_HEAD_SIZE <= size < GROUP * (len(stored) + 1):
            raise CodecError(f"a packed batch of {len(stored)} bytes does not hold {size}")
        return _unpack(stored, size)
    except (IndexError, struct.error) as error:
        raise CodecError(f"a packed batch of {len(stored)} bytes ends too early") from error


def _unpack(stored: bytes, size: int) -> bytes:
    head, at = _groups(stored, _MARK.size, BATCH_HEAD_SIZE, b"")
    batch = bytearray(head)
    newest: dict[int, bytes] = {}
    while len(batch) < size:
        kind, before = stored[at], newest.get(stored[at], b"")
        first, _ = _groups(stored, at + 1, RECORD_HEAD_SIZE, before)
        length, its_kind = _RECORD.unpack_from(first)
        if not RECORD_HEAD_SIZE <= length <= size - len(batch) or its_kind != kind:
            raise CodecError(f"byte {at} of a packed batch begins no event record")
        newest[kind], at = _groups(stored, at + 1, length, before)
        batch += newest[kind]
    if at != len(stored):
        raise CodecError(f"{len(stored) - at} bytes too many after a packed batch")
    return bytes(batch)


# `length` bytes, and where their groups end.
def _groups(stored: bytes, at: int, length: int, before: bytes) -> tuple[bytes, int]:
    room = -(-length // GROUP) * GROUP
    found = bytearray(before[:room].ljust(room, b"\0"))
    for start in range(0, room, GROUP):
        mask = stored[at]
        at += 1
        for place in range(start, start + GROUP):
            if mask & 1:
                found[place] ^= stored[at]
                at += 1
            mask >>= 1
    return bytes(found[:length]), at
