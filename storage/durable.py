"""Write small files atomically and durably: write, flush, rename, flush the directory."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path

from storage.platform import flush_all


def write_durably(path: Path, content: bytes | Iterable[bytes]) -> None:
    """Replace `path` by `content`; after return the new content survives power loss.

    A reader, or a start after a crash, sees the old content or the new one, never a part.
    Raises OSError.
    """
    partial = path.with_name(path.name + ".partial")
    with partial.open("wb") as file:
        file.writelines([content] if isinstance(content, bytes) else content)
        file.flush()
        flush_all(file.fileno())
    partial.rename(path)
    fsync_directory(path.parent)


def fsync_directory(path: Path) -> None:
    """Flush a directory, so that names created or renamed in it survive. Raises OSError."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        flush_all(fd)
    finally:
        os.close(fd)
