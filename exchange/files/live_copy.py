"""Copy files and SQLite databases while their services write to them."""

from __future__ import annotations

import os
import sqlite3
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from itertools import count
from pathlib import Path
from typing import BinaryIO, Final

from storage.presence import is_dir, is_file

_SETTLE_S: Final = 60
_ATTEMPTS_MIN: Final = 20
"""One listing of a large store can take most of `_SETTLE_S`."""
_PAUSE_S: Final = 0.02
_SQLITE: Final = b"SQLite format 3\0"
_TRANSIENT: Final = ("-wal", "-shm", "-journal", ".partial", ".tmp", ".lock", ".pid", ".copy")
_UNREADABLE: Final = ".unreadable"
_MOVED: Final = ".sqlite.moved"
"""A store that is in PostgreSQL now. It still has personal data that may since have been erased."""
_LEFT_OUT: Final = (*_TRANSIENT, _UNREADABLE, _MOVED)
_POSITIONS: Final = ("checkpoint", ".sqlite", ".sqlite3", ".db", ".json")

NamedContent = tuple[str, Iterator[bytes]]


class StoreError(OSError):
    """A service's store cannot be copied or loaded."""


def read_tree(name: str, root: Path) -> Iterator[NamedContent]:
    """A file, or every file under a directory that services are writing to.

    Checkpoints and databases are read first and the directory is then listed again, so data files
    are never older than the position that refers to them.
    """
    for positions in (True, False):
        for path in _settled_files(root):
            if path.name.endswith(_POSITIONS) == positions:
                try:
                    file = path.open("rb")
                except FileNotFoundError as error:
                    raise StoreError(f"a service just replaced {path}; try again") from error
                with file:
                    yield str(name / path.relative_to(root)), _content(path, file)


def unreadable_files(root: Path) -> Iterator[Path]:
    """What a service has set aside as damaged, which `read_tree` skips."""
    for folder, folders, files in os.walk(root):
        yield from (Path(folder, x) for x in sorted(folders + files) if x.endswith(_UNREADABLE))


def _settled_files(root: Path) -> list[Path]:
    """The files of one moment: a single listing could show a new file and miss an earlier one."""
    deadline = time.monotonic() + _SETTLE_S
    for attempt in count(1):
        if (found := _files(root)) == _files(root):
            return found
        if attempt >= _ATTEMPTS_MIN and time.monotonic() > deadline:
            break
        time.sleep(_PAUSE_S)
    raise StoreError(
        f"files kept appearing in {root} for {_SETTLE_S} s; "
        "try again when its service has caught up"
    )


def _files(root: Path) -> list[Path]:
    if not is_dir(root):
        return [root] if is_file(root) else []
    found = sorted(root.iterdir())
    return [file for one in found if not one.name.endswith(_LEFT_OUT) for file in _files(one)]


def _content(path: Path, file: BinaryIO) -> Iterator[bytes]:
    head = file.read(len(_SQLITE))
    if head != _SQLITE:
        yield head
        yield from iter(partial(file.read, 1 << 20), b"")
        return
    # The plain copy stays on the database's own volume, which may be the encrypted one.
    with tempfile.NamedTemporaryFile(dir=path.parent, suffix=".copy") as copy:
        try:
            with closing(sqlite3.connect(path, timeout=60)) as database:
                database.execute("VACUUM INTO ?", (copy.name,))  # leaves out erased rows
        except sqlite3.Error as error:
            raise StoreError(f"cannot copy the database {path}: {error}") from error
        yield from iter(partial(copy.read, 1 << 20), b"")
