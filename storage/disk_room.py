"""Free disk space, and the ballast file that lets a node start on a full disk.

The ballast is deleted on opening if less than its size is free, and recreated when space is
plentiful.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from storage.platform import allocate

BALLAST_FILE: Final = "ballast"
BALLAST_BYTES: Final = 32 << 20
"""Enough to archive a segment of the log, which then gives more back than it takes."""

_BLOCK_BYTES: Final = 512


def free_bytes(path: Path) -> int:
    """Return the bytes free to an ordinary user on the disk that holds `path`. Raises OSError."""
    stat = os.statvfs(path)
    return stat.f_bavail * stat.f_frsize


def throw_off_ballast(directory: Path) -> None:
    """Give the disk the room of the ballast, if it has less than that. Raises OSError."""
    if free_bytes(directory) < BALLAST_BYTES:
        (directory / BALLAST_FILE).unlink(missing_ok=True)


def take_in_ballast(directory: Path, reserve: int) -> None:
    """Hold the room, if more than `reserve` and twice the ballast is free.

    Nothing is done where the system reserves no blocks (macOS). Raises OSError.
    """
    if free_bytes(directory) < reserve + 2 * BALLAST_BYTES:
        return
    with (directory / BALLAST_FILE).open("ab") as file:
        held = os.fstat(file.fileno()).st_blocks * _BLOCK_BYTES  # a copy may have the length alone
        if held < BALLAST_BYTES:
            allocate(file.fileno(), BALLAST_BYTES)
