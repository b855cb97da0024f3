"""The file under the register's journal: append durably, replace whole, read at the start.

System calls and nothing else; what the bytes mean is `journal.py`. After an error of `append` or
`replace` the file may hold a part; the journal then stops, and the next start finds the torn end.

Every byte is written twice, to the file and to a mirror beside it. Peers can restore one voter, but
not two at once, since those two may have been the majority of a commit.
"""

from __future__ import annotations

import errno
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final, Protocol, runtime_checkable

from storage.durable import DAMAGED, fsync_directory, write_durably
from storage.platform import drop_cached_pages, flush_data
from storage.presence import exists

MIRROR: Final = ".mirror"


class JournalFile(Protocol):
    """Interface of the file under the Raft journal.

    Single-threaded. Any method may raise OSError.
    """

    @property
    def name(self) -> str:
        """Where it is, for error texts."""

    def read(self) -> bytes:
        """Read the whole file; empty if it does not exist yet."""

    def append(self, data: bytes) -> None:
        """Write at the end; durable on return."""

    def replace(self, content: bytes) -> None:
        """Replace the content atomically; durable on return."""

    def close(self) -> None:
        """Close the file."""


@runtime_checkable
class MirroredFile(JournalFile, Protocol):
    """Interface of a Raft journal file with a second copy, from which it can be repaired.

    `append` and `replace` write both copies.
    """

    def read_mirror(self) -> bytes:
        """Read the second copy; empty if there is none."""

    def set_aside(self, content: bytes) -> None:
        """Keep damaged content for inspection, in place of any that was kept before."""


def read_stored(path: Path) -> bytes:
    """A file's content, bypassing the page cache where possible. Raises OSError.

    A missing file is empty. One with an unreadable sector reads as zeros, and so as damaged.
    """
    try:
        with path.open("rb") as file:
            drop_cached_pages(file.fileno())
            return file.read()
    except FileNotFoundError:
        return b""
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        return bytes(path.stat().st_size)


class MirroredDiskFile:
    """The Raft journal's file and its mirror on disk. Raises OSError if they cannot be opened."""

    def __init__(self, path: Path) -> None:
        self._path, self._mirror = path, Path(f"{path}{MIRROR}")
        self._flusher = ThreadPoolExecutor(1, "register-flush")
        self._fds: list[int] = []
        if is_new := not exists(path):  # removing the file discards the journal
            self._mirror.unlink(missing_ok=True)
        self._open()
        if is_new:
            fsync_directory(path.parent)

    @property
    def name(self) -> str:
        return str(self._path)

    def read(self) -> bytes:
        """Read the whole file."""
        return read_stored(self._path)

    def read_mirror(self) -> bytes:
        """Read the whole mirror."""
        return read_stored(self._mirror)

    def set_aside(self, content: bytes) -> None:
        """Store damaged content beside the file."""
        write_durably(Path(f"{self._path}{DAMAGED}"), content)

    def append(self, data: bytes) -> None:
        """Append to both copies, and flush them in parallel so that a slow disk counts once."""
        for fd in self._fds:
            view = memoryview(data)
            while view:
                view = view[os.write(fd, view) :]
        own, mirror = self._fds
        flushed = self._flusher.submit(flush_data, mirror)
        flush_data(own)
        flushed.result()

    def replace(self, content: bytes) -> None:
        """Replace each copy atomically and durably, then reopen them."""
        write_durably(self._path, content)
        write_durably(self._mirror, content)
        self._close_descriptors()
        self._open()

    def close(self) -> None:
        """Close both copies; idempotent."""
        self._flusher.shutdown()
        self._close_descriptors()

    def _open(self) -> None:
        flags = os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
        for path in (self._path, self._mirror):
            self._fds.append(os.open(path, flags, 0o600))

    def _close_descriptors(self) -> None:
        while self._fds:
            os.close(self._fds.pop())
