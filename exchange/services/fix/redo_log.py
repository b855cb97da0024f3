"""The redo log of the FIX session store: its commits in a write-ahead log (`storage.wal`).

A frame holds its record's number, the number of the oldest record that the database may lack, and
the record. While the log is in use, `redo-0` says so: release 0.4.0 then refuses to start, and this
one notices a missing log.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

from exchange.services.fix.redo_v1 import SUPERSEDED, read_file
from exchange.services.runtime.state.rebuilding import SUFFIX
from storage.durable import PARTIAL, PRIVATE, fsync_directory, move_durably, write_durably
from storage.presence import exists
from storage.wal import WriteAheadLog, inspect_wal
from storage.wal_format import Lap

NAMES = ("redo-0", "redo-1")
WAL_NAME = "redo-log"
FILE_BYTES = 2 << 20
"""Of each half of the log. Commits wait for the database rather than overwrite what it lacks."""

_NUMBERS = struct.Struct("<QQ")


def read_records(directory: Path) -> Iterator[bytes]:
    """The valid records of both formats, in any order."""
    for name in NAMES:
        yield from read_file(directory / name)[0]
    if exists(path := directory / WAL_NAME):
        yield from (body[_NUMBERS.size :] for body in inspect_wal(path, FILE_BYTES).bodies)


def find_loss(directory: Path, is_applied: Callable[[bytes], bool]) -> str:
    """Why a commit may be in neither the log nor the database; "" if none is.

    An unreadable last frame counts as lost: no other copy can say whether its messages were sent.
    """
    for name in NAMES:
        if read_file(directory / name)[1]:
            return f"{directory / name} has a damaged record"
    path, marker = directory / WAL_NAME, directory / NAMES[0]
    if not exists(path):
        return f"{path} is missing" if exists(marker) and marker.read_bytes() == SUPERSEDED else ""
    found = inspect_wal(path, FILE_BYTES)
    if not found.is_end_proven:
        return f"the end of {path} is damaged or torn"
    records = {_NUMBERS.unpack_from(body)[0]: body[_NUMBERS.size :] for body in found.bodies}
    last, oldest = _NUMBERS.unpack_from(found.bodies[-1]) if records else (0, 0)
    gap = max(set(range(oldest, last)) - records.keys(), default=0)
    if gap and not is_applied(records[gap + 1]):  # the database takes records in order
        return f"commit {gap} of {last} in {path} is damaged"
    return ""


def set_aside(directory: Path) -> None:
    """Keep the files of a damaged log under other names."""
    for name in (*NAMES, WAL_NAME):
        if exists(path := directory / name):
            move_durably(path, directory / f"{name}{SUFFIX}")


class RedoLog:
    """Writes the FIX session store's redo log, starting empty. Its methods raise OSError.

    Attributes:
        size: the bytes of the records in the current half.
    """

    def __init__(self, directory: Path, *, fsync: bool) -> None:
        self._directory, self._fsync, self._open = directory, fsync, ExitStack()
        self._next = self._oldest = self._first_of_half = self.size = 0
        self.clear()
        try:
            write_durably(directory / NAMES[0], SUPERSEDED, PRIVATE)
            (directory / NAMES[1]).unlink(missing_ok=True)
        except OSError:
            self.close()
            raise

    def set_fsync(self, *, fsync: bool) -> None:
        """With `fsync`, make what is there and each later record durable."""
        self._fsync = fsync
        if fsync:
            self._wal.flush()

    def has_room(self, record: bytes) -> bool:
        """Whether a record fits without a `switch`."""
        return self._wal.has_room(_NUMBERS.size + len(record))

    def append(self, record: bytes) -> None:
        """After an error, the next record takes the place of this one."""
        if not self.has_room(record):
            raise OSError(f"a record of {len(record)} bytes does not fit; call switch() first")
        self._wal.append(_NUMBERS.pack(self._next, self._oldest) + record, flush=self._fsync)
        self._next += 1
        self.size += len(record)

    def switch(self) -> None:
        """Go on at the start of the other half, whose records are lost."""
        self._wal.begin_anew()
        self._oldest, self._first_of_half, self.size = self._first_of_half, self._next, 0

    def clear(self) -> None:
        """Drop all records. A new file takes the place of the old one, so that none lingers."""
        partial = self._directory / f"{WAL_NAME}{PARTIAL}"
        partial.touch(PRIVATE)
        with ExitStack() as opened:
            wal = WriteAheadLog(partial, Lap(0, [], 0), FILE_BYTES, proves_tears=False)
            opened.callback(wal.close)
            partial.rename(self._directory / WAL_NAME)
            self.close()
            self._wal: WriteAheadLog = wal
            self._open = opened.pop_all()
        self._next = self._oldest = self._first_of_half = 1
        self.size = 0
        fsync_directory(self._directory)

    def remove(self) -> None:
        """Delete the log, whose records the database has. Any release can then open the store."""
        for name in (NAMES[0], WAL_NAME):
            if exists(path := self._directory / name):
                path.unlink()
                fsync_directory(self._directory)

    def close(self) -> None:
        self._open.close()
