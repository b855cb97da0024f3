"""Checksums of the sectors that a lap of the write-ahead log is about to overwrite.

A disk writes each sector whole or not at all, so a torn write leaves at least one sector with its
former content. An unreadable frame without such a sector was written in full, and damaged later.

The file `wal-sectors` has one slot for each stripe of the log, in the same order:

    offset  size  type  slot (little-endian)
    0       4     u32   crc32c of the log's salt, a u64 label and the rest of the slot
    4       4 n   u32   crc32c of each sector of the stripe, from its byte SKIPPED_BYTES on;
                        0 for one that the lap had written before a restart

The label of a half's first stripe is the lap's number. Few laps reach the further stripes, so their
slots are renewed only after one did, and their label is 2**63 plus the slot's number. They count
only if the first slot is that of the lap, which is stored after them.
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
from storage.presence import exists

SECTOR_BYTES: Final = 512
SKIPPED_BYTES: Final = 24
"""The note behind the last frame may reach this far into the next sector."""

_SLOT_BYTES: Final = 8192
_CRC_BYTES: Final = 4
_FURTHER_LABEL: Final = 1 << 63
_SECTOR_FORMAT: Final = f"{SKIPPED_BYTES}x{SECTOR_BYTES - SKIPPED_BYTES}s"


def store_checksums(
    wal: Path, salt: bytes, lap: int, half: bytes, used: int, *, stripe: int = 0
) -> None:
    """Record the content of one stripe of a half; durable on return.

    Args:
        half: the content of that stripe.
        used: how many bytes of it `lap` has written.
    """
    path, checksums = _path_beside(wal), _checksums(half)
    for at in range(0, min(used, len(half)), SECTOR_BYTES):
        checksums[at // SECTOR_BYTES] = 0
    slot = _signed(salt, _label(lap, stripe), struct.pack(f"<{len(checksums)}I", *checksums))
    is_new = not exists(path)
    with os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o640), "r+b") as file:
        file.seek(_slot_number(lap, stripe) * _SLOT_BYTES)
        file.write(slot.ljust(_SLOT_BYTES, b"\0"))  # whole pages replace a bad sector too
        file.flush()
        flush_data(file.fileno())
    if is_new:
        fsync_directory(path.parent)


def unwritten_sectors(
    wal: Path, salt: bytes, lap: int, half: bytes, stripe_bytes: int = 0
) -> set[int]:
    """The offsets in its half of the sectors that are known to be as `lap` found them.

    `stripe_bytes`: 0 = the half is one stripe.
    """
    path = _path_beside(wal)
    stripe_bytes = stripe_bytes or len(half)
    try:
        content = path.read_bytes()
    except OSError as error:
        if error.errno not in {errno.ENOENT, errno.EIO}:
            raise
        return set()
    unwritten: set[int] = set()
    for stripe, start in enumerate(range(0, len(half), stripe_bytes)):
        present = _checksums(half[start : start + stripe_bytes])
        slot_at = _slot_number(lap, stripe) * _SLOT_BYTES
        slot = content[slot_at : slot_at + _CRC_BYTES * (1 + len(present))]
        if slot != _signed(salt, _label(lap, stripe), slot[_CRC_BYTES:]):
            break
        for number, (former,) in enumerate(struct.iter_unpack("<I", slot[_CRC_BYTES:])):
            if former == present[number]:
                unwritten.add(start + number * SECTOR_BYTES)
    return unwritten


def _slot_number(lap: int, stripe: int) -> int:
    return 2 * stripe + lap % 2


def _label(lap: int, stripe: int) -> int:
    return _FURTHER_LABEL + _slot_number(lap, stripe) if stripe else lap


def _path_beside(wal: Path) -> Path:
    return wal.with_name(f"{wal.name}-sectors")


def _checksums(stripe: bytes) -> list[int]:
    sectors = struct.unpack_from(_SECTOR_FORMAT * (len(stripe) // SECTOR_BYTES), stripe)
    return list(map(crc32c, sectors))


def _signed(salt: bytes, label: int, body: bytes) -> bytes:
    crc = crc32c(salt + label.to_bytes(8, "little") + body)
    return crc.to_bytes(_CRC_BYTES, "little") + body
