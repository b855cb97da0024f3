"""Checksums of the sectors that a lap of the write-ahead log is about to overwrite.

A disk writes each sector whole or not at all, so a torn write leaves at least one sector with its
former content. An unreadable frame without such a sector was written in full, and damaged later.

The file `wal-sectors` has one slot for each half of the log:

    offset  size  type  slot (little-endian)
    0       4     u32   crc32c of the log's salt, the lap's number and the rest of the slot
    4       4 n   u32   crc32c of each sector of the half, from its byte SKIPPED_BYTES on;
                        0 for one that the lap had written before a restart
"""

from __future__ import annotations

import errno
import os
import struct
from pathlib import Path
from typing import Final

from storage.durable import fsync_directory
from storage.format import crc32c
from storage.platform import flush_data

SECTOR_BYTES: Final = 512
SKIPPED_BYTES: Final = 24
"""The note behind the last frame may reach this far into the next sector."""

_SLOT_BYTES: Final = 8192
_CRC_BYTES: Final = 4


def store_checksums(wal: Path, salt: bytes, lap: int, half: bytes, used: int) -> None:
    """Record the content of a half, of which `lap` has written `used` bytes; durable on return."""
    path, checksums = _path_beside(wal), _checksums(half)
    for at in range(0, used, SECTOR_BYTES):
        checksums[at // SECTOR_BYTES] = 0
    slot = _signed(salt, lap, struct.pack(f"<{len(checksums)}I", *checksums))
    is_new = not path.exists()
    with os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o640), "r+b") as file:
        file.seek(lap % 2 * _SLOT_BYTES)
        file.write(slot.ljust(_SLOT_BYTES, b"\0"))  # whole pages replace a bad sector too
        file.flush()
        flush_data(file.fileno())
    if is_new:
        fsync_directory(path.parent)


def unwritten_sectors(wal: Path, salt: bytes, lap: int, half: bytes) -> set[int]:
    """The offsets of the sectors that are known to be as `lap` found them."""
    path, present = _path_beside(wal), _checksums(half)
    try:
        content = path.read_bytes()
    except OSError as error:
        if error.errno not in {errno.ENOENT, errno.EIO}:
            raise
        return set()
    slot = content[lap % 2 * _SLOT_BYTES :][: _CRC_BYTES * (1 + len(present))]
    if slot != _signed(salt, lap, slot[_CRC_BYTES:]):
        return set()
    former = struct.iter_unpack("<I", slot[_CRC_BYTES:])
    return {number * SECTOR_BYTES for number, (crc,) in enumerate(former) if crc == present[number]}


def _path_beside(wal: Path) -> Path:
    return wal.with_name(f"{wal.name}-sectors")


def _checksums(half: bytes) -> list[int]:
    starts = range(0, len(half), SECTOR_BYTES)
    return [crc32c(half[at + SKIPPED_BYTES : at + SECTOR_BYTES]) for at in starts]


def _signed(salt: bytes, lap: int, body: bytes) -> bytes:
    return crc32c(salt + lap.to_bytes(8, "little") + body).to_bytes(_CRC_BYTES, "little") + body
