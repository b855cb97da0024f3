"""Whether a file is there, for code that must not take an unreadable file for a missing one.

The methods of `Path` with these names answer False after any error, such as EIO or EACCES. These
functions raise it. Every layer may import this module.
"""

from __future__ import annotations

import stat
from pathlib import Path


def exists(path: Path) -> bool:
    return _mode(path) is not None


def is_file(path: Path) -> bool:
    return stat.S_ISREG(_mode(path) or 0)


def is_dir(path: Path) -> bool:
    return stat.S_ISDIR(_mode(path) or 0)


def _mode(path: Path) -> int | None:
    try:
        return path.stat().st_mode
    except FileNotFoundError, NotADirectoryError:
        return None
