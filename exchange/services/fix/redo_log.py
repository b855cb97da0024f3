"""Two files of checksummed records that are overwritten in turn.

Each pass over a file has a new random seed for its checksums. So reading ends at a torn record, and
at what an earlier pass has left.
"""

from __future__ import annotations

import os
import secrets
import struct
from collections.abc import Iterator
from pathlib import Path

from xxhash import xxh3_64_intdigest

from exchange.model.versions.stored_format import check_format
from storage.durable import fsync_directory

NAMES = ("redo-0", "redo-1")
_MAGIC, _VERSION = b"FIX redo", 1
_HEADER = struct.Struct("<8sIQ")  # magic, version, seed
_RECORD = struct.Struct("<IQ")  # size, checksum
_sync = getattr(os, "fdatasync", os.fsync)


def read_records(directory: Path) -> Iterator[bytes]:
    """The whole records of both files. Either file may have the older ones."""
    for path in (directory / name for name in NAMES):
        data = path.read_bytes() if path.exists() else b""
        if len(data) < _HEADER.size or not data.startswith(_MAGIC):
            continue  # its first write did not reach the disk
        _, version, seed = _HEADER.unpack_from(data)
        check_format(f"the fix redo log {path}", version, _VERSION)
        at = _HEADER.size
        while (start := at + _RECORD.size) <= len(data):
            size, checksum = _RECORD.unpack_from(data, at)
            record = data[start : (at := start + size)]
            if xxh3_64_intdigest(record, seed) != checksum:
                break
            yield record


class RedoLog:
    """The writer. It starts with empty files.

    Attributes:
        size: the bytes written to the current file.
    """

    def __init__(self, directory: Path, *, fsync: bool) -> None:
        self._directory = directory
        flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
        self._files = [os.open(directory / name, flags, 0o600) for name in NAMES]
        self.set_fsync(fsync=fsync)
        self.size, self._seed = 0, secrets.randbits(64)

    def set_fsync(self, *, fsync: bool) -> None:
        """With `fsync`, make what is there and each later record durable."""
        self._fsync = fsync
        if fsync:
            for file in self._files:
                _sync(file)
            fsync_directory(self._directory)

    def append(self, record: bytes) -> None:
        """Raises OSError; the next record then takes the place of this one."""
        file, at, seed = self._files[0], self.size, self._seed
        data = _RECORD.pack(len(record), xxh3_64_intdigest(record, seed)) + record
        if not at:
            data = _HEADER.pack(_MAGIC, _VERSION, seed) + data
        done = os.pwrite(file, data, at)
        while done < len(data):
            done += os.pwrite(file, data[done:], at + done)
        if self._fsync:
            _sync(file)
        self.size = at + done

    def switch(self) -> None:
        """Go on at the start of the other file, whose records are lost."""
        self._files.reverse()
        self.size, self._seed = 0, secrets.randbits(64)

    def clear(self) -> None:
        """Drop all records."""
        self.switch()
        for file in self._files:
            os.ftruncate(file, 0)

    def close(self) -> None:
        """Close the files."""
        while self._files:
            os.close(self._files.pop())
