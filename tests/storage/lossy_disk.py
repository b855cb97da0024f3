"""Simulated disk for a log environment, with power loss, torn writes and failed flushes.

It tracks each WAL write. Each LMDB commit is split into the steps that LMDB guarantees: any subset
of the data pages, then, after they are flushed, the meta page.
"""

from __future__ import annotations

import os
import random
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final
from unittest import mock

from storage import env, journal, wal, wal_growth, wal_sectors
from storage.commit_mark import MARK_FILE
from storage.pages import DATA_FILE, read_meta_pages
from storage.wal import WAL_FILE

SECTORS_FILE: Final = "wal-sectors"
PAGE: Final = 4096
HALF: Final = 4 * PAGE
LAP_ENTRIES: Final = 12
STRIPES_MAX: Final = 4


class PowerLossError(BaseException):
    """Simulated power loss: the process dies and only what reached the disk remains."""


class LossyDisk:
    """Follows the files of the log environment in `path`.

    Args:
        chance: decides which sectors survive.
        sector: bytes that the disk writes whole or not at all.
        on_step: called after each write, each flush, and in the middle of each commit, with what
            the disk may hold then.
    """

    def __init__(
        self, path: Path, chance: random.Random, sector: int, on_step: Callable[[], None]
    ) -> None:
        self.path = path
        self.fails_once = False
        self._chance = chance
        self._sector = sector
        self._on_step = on_step
        self._durable = bytearray()  # of the write-ahead log
        self._dirty: set[int] = set()  # its pages that the kernel has yet to write
        self._data: bytes | None = None  # of LMDB, in the middle of a commit
        self._checksums = b""  # as last flushed
        self._marks: list[bytes] = []

    def power_loss(self) -> dict[str, bytes]:
        """Return the files as they may be after a power loss now."""
        return {
            WAL_FILE: bytes(self._written(self._survives)),
            SECTORS_FILE: self._checksums,
            DATA_FILE: self._data or (self.path / DATA_FILE).read_bytes(),
            MARK_FILE: self._chance.choice(self._marks[-3:]),  # never flushed
        }

    def restore(self, files: dict[str, bytes]) -> None:
        """Put these files in place, all of them durable."""
        for name, content in files.items():
            (self.path / name).write_bytes(content)
        self._durable = bytearray(files[WAL_FILE])
        self._dirty.clear()
        self._data, self._marks = None, [files[MARK_FILE]]

    @contextmanager
    def beneath(self) -> Iterator[None]:
        """Patch storage to use this disk, with short WAL laps and deferred checkpoints."""
        calls = {name: getattr(os, name) for name in ("pread", "open", "close", "fstat")}
        flags = {name: getattr(os, name) for name in ("O_RDWR", "O_CREAT", "O_CLOEXEC")}
        system = SimpleNamespace(pwrite=self._pwrite, ftruncate=self._ftruncate, **calls, **flags)
        leave = env.WriteTransaction.__exit__

        def commit(txn: env.WriteTransaction, *error: Any) -> bool:
            before = (self.path / DATA_FILE).read_bytes()
            left = leave(txn, *error)
            if error == (None, None, None):
                self._take_apart(before)
            return left

        with (
            mock.patch.multiple(wal, os=system, flush_data=self._flush, flush_all=self._flush),
            mock.patch.object(wal_sectors, "flush_data", self._flush_checksums),
            mock.patch.object(wal, "HALF_BYTES", HALF),
            mock.patch.object(wal_growth, "STRIPES_MAX", STRIPES_MAX),
            mock.patch.object(journal, "CHECKPOINT_BYTES", HALF // 2),
            mock.patch.object(journal, "SHORT_BYTES", HALF - 200),
            mock.patch.object(journal, "LAP_ENTRIES", LAP_ENTRIES),
            mock.patch.object(journal, "background_thread", Later),
            mock.patch.object(env.WriteTransaction, "__exit__", commit),
        ):
            yield

    def _pwrite(self, fd: int, data: bytes, at: int) -> int:
        written = os.pwrite(fd, data, at)
        self._dirty.update(range(at // PAGE, (at + len(data) - 1) // PAGE + 1))
        self._on_step()
        return written

    def _ftruncate(self, fd: int, size: int) -> None:
        os.ftruncate(fd, size)
        self._dirty = {page for page in self._dirty if page * PAGE < size}
        self._on_step()

    def _flush(self, _: int) -> None:
        if self.fails_once:  # the kernel marks the pages clean after a failed flush
            self.fails_once = False
            self._durable = self._written(self._survives)
            self._dirty.clear()
            raise OSError(5, "Input/output error")
        self._durable = self._written(lambda: True)
        self._dirty.clear()
        self._on_step()

    def _flush_checksums(self, _: int) -> None:
        self._on_step()
        self._checksums = (self.path / SECTORS_FILE).read_bytes()

    def _survives(self) -> bool:
        return self._chance.random() < 0.5

    def _written(self, survives: Callable[[], bool]) -> bytearray:
        cache = (self.path / WAL_FILE).read_bytes()
        image = self._durable.ljust(len(cache), b"\0")
        for page in sorted(self._dirty):
            for at in range(page * PAGE, (page + 1) * PAGE, self._sector):
                if survives():
                    image[at : at + self._sector] = cache[at : at + self._sector]
        keeps_size = len(cache) == len(self._durable) or survives()
        return image[: len(cache) if keeps_size else len(self._durable)]

    def _take_apart(self, before: bytes) -> None:
        after = (self.path / DATA_FILE).read_bytes()
        newest, _ = read_meta_pages(self.path / DATA_FILE)
        image = bytearray(before.ljust(len(after), b"\0"))
        for at in range(2 * newest.page_bytes, len(after), self._sector):
            if self._survives():
                image[at : at + self._sector] = after[at : at + self._sector]
        self._data = bytes(image)
        self._on_step()
        self._data = None
        self._marks.append((self.path / MARK_FILE).read_bytes())
        self._on_step()


class Later:
    """Fake checkpoint executor that runs its job only when the result is requested."""

    def __init__(self, *_: object) -> None:
        self._work: Callable[[], None] | None = None

    def submit(self, work: Callable[..., None], *args: object) -> Later:
        """Store the job without running it."""
        self._work = lambda: work(*args)
        return self

    def result(self) -> None:
        """Run the pending job, if any."""
        work, self._work = self._work, None
        if work is not None:
            work()

    def done(self) -> bool:
        """Whether no job is pending."""
        return self._work is None

    def shutdown(self) -> None:
        """Do nothing: there is no thread to stop."""
