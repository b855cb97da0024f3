"""Whether a file is there, for code that must not take an unreadable file for a missing one.

The methods of `Path` with these names answer False, or list nothing, after any error such as EIO or
EACCES. These functions raise it. Every layer may import this module.
"""

from __future__ import annotations

import stat
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path


def exists(path: Path) -> bool:
    return _mode(path) is not None


def is_file(path: Path) -> bool:
    return stat.S_ISREG(_mode(path) or 0)


def is_dir(path: Path) -> bool:
    return stat.S_ISDIR(_mode(path) or 0)


def glob(folder: Path, pattern: str) -> list[Path]:
    """The paths that match a pattern without `**`, in no order; none if the folder is missing.

    A subfolder that this user may not read, such as `lost+found`, is skipped.
    """
    first, _, rest = pattern.partition("/")
    try:
        matches = [path for path in folder.iterdir() if fnmatchcase(path.name, first)]
    except FileNotFoundError, NotADirectoryError:
        return []
    if not rest:
        return matches
    found = []
    for subfolder in matches:
        with suppress(PermissionError):
            found += glob(subfolder, rest)
    return found


def files_below(folder: Path) -> list[Path]:
    """The files at any depth, sorted. Links to folders are not followed."""
    paths = (parent / name for parent, _, names in folder.walk(on_error=_raise) for name in names)
    return sorted(filter(is_file, paths))


def _raise(error: OSError) -> None:
    raise error


def _mode(path: Path) -> int | None:
    try:
        return path.stat().st_mode
    except FileNotFoundError, NotADirectoryError:
        return None
