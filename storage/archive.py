"""Archive old log entries to segment files before pruning them from the database.

Also reads archived entries and prunes a stopped node's directory. The retention policy is in
`exchange.node.data.retention`.

A segment is written, flushed and read back before its entries, and then their events, are deleted.
A crash in between leaves entries in both places, and the next attempt reuses the existing segment.

`python -m storage.archive DIRECTORY BEFORE` writes one segment. A running node starts it as a
subprocess so that archiving does not compete with orders for the GIL.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from itertools import filterfalse
from pathlib import Path
from typing import Final

from storage.archive_gap import GAP, entry_after_gap, gaps, write_gap
from storage.child import child_environment, page_damage_in
from storage.data_directory import LOG_DATABASES, DataDirectory, archive_path, environment_paths
from storage.durable import PARTIAL
from storage.env import open_environment
from storage.errors import CorruptionError, DiskFaultError, EntryNotFoundError, StorageError
from storage.event_floor import EventFloor
from storage.format import encode_log_record, next_chain_digest
from storage.journal import LmdbJournal
from storage.log_table import LogTable
from storage.memory import MemoryJournal
from storage.presence import glob
from storage.segment import (
    ARCHIVE,
    SegmentHeader,
    flush_segment,
    read_segment,
    write_segment,
)

SEGMENT_BYTES: Final = 32 << 20
"""Target size of a segment's entries in bytes; its last entry may cross this limit."""

DELETE_ENTRIES: Final = 4096
"""Entries deleted per transaction during offline pruning."""

REASON: Final = "archived"

SEGMENT_NAME: Final = re.compile(r"log-(\d+)-(\d+)(?:-\d+)?\.gz")
_UPLOADER: Final = "storage.remote_archive"
_NICE: Final = 10  # a tenth of a core under contention; at 19 archiving falls behind


class ArchiveError(StorageError):
    """An archive operation failed; the log is unchanged."""


class ArchivePageDamage(ArchiveError):
    """An archive operation has met a damaged page of the log, which the node must repair first."""


def archived(directory: Path) -> list[tuple[int, int, Path]]:
    """Return (first index, last index, path) of all segments of an archive, in order."""
    names = [(SEGMENT_NAME.fullmatch(path.name), path) for path in glob(directory, f"*{ARCHIVE}")]
    return sorted((int(name[1]), int(name[2]), path) for name, path in names if name)


def archive_segment(journal: LmdbJournal | MemoryJournal, directory: Path, before: int) -> int:
    """Archive one segment of the oldest entries, reusing a matching segment if one exists.

    Args:
        journal: the log; it is not changed.
        directory: of the archive; made when missing.
        before: exclusive upper bound of the entries to archive, at most `last_index + 1`.

    Returns:
        The index after the last archived entry, at most `before`. A damaged entry ends the segment.

    Raises:
        CorruptionError: the first entry is damaged, or the segment cannot be read back.
        DiskFaultError: the segment could not be written.
    """
    first = journal.first_index
    if first >= before:
        return before
    return _ensure_segment(journal, directory, first, before, REASON)


def _ensure_segment(
    journal: LmdbJournal | MemoryJournal, directory: Path, first: int, before: int, reason: str
) -> int:
    """As `archive_segment`, for the entries from `first`."""
    if last := _last_of_existing(journal, directory, first):
        return min(last + 1, before)
    for left in glob(directory, f"*{PARTIAL}"):
        left.unlink()
    try:
        return export_segment(journal, directory, first, before, reason)
    except CorruptionError:
        if not isinstance(journal, LmdbJournal):
            raise
        stop = next(filterfalse(journal.sound_record, range(first, before)), first)
        if stop == first:
            raise
    return export_segment(journal, directory, first, stop, reason)


def export_segment(
    journal: LmdbJournal | MemoryJournal,
    directory: Path,
    first: int,
    before: int,
    reason: str = REASON,
) -> int:
    """Write one segment that begins at `first` and read it back; return the index after it."""
    previous = digest = journal.chain_digest(first - 1)
    records: list[bytes] = []
    size = 0
    for index, entry in journal.scan(first, before):
        digest = next_chain_digest(digest, entry)
        records.append(encode_log_record(index, digest, entry))
        size += len(entry)
        if size >= SEGMENT_BYTES:
            break
    header = SegmentHeader(first, first + len(records) - 1, previous, reason)
    path = write_segment(directory, ARCHIVE, header, records, journal.cipher)
    records.clear()
    if read_segment(path, journal.cipher).last_chain_digest != digest:
        what = "it does not read as it was written"
        raise CorruptionError(str(path), "", "", what=what, action="Nothing was removed.")
    return header.last_index + 1


def export_sound_entries(
    journal: LmdbJournal, directory: Path, before: int, reason: str
) -> Iterator[int]:
    """Write the entries below `before` to segments, reusing those that exist.

    It yields each segment's first index before it writes that. The log is not changed. A damaged
    entry is left out. So is the next one, since a segment begins with the digest before its first.

    Raises:
        CorruptionError: a segment cannot be read back.
        DiskFaultError: a segment could not be written.
    """
    first = journal.first_index
    while first < before:
        yield first
        try:
            first = _ensure_segment(journal, directory, first, before, reason)
        except CorruptionError:
            if journal.sound_record(first):
                raise
            first = next(filter(journal.sound_record, range(first, before)), before) + 1


def _last_of_existing(journal: LmdbJournal | MemoryJournal, directory: Path, index: int) -> int:
    """The last entry of a durable segment of this log that has `index`; 0 if there is none."""
    for start, last, path in archived(directory):
        if start <= index <= last <= journal.last_index and _is_of(journal, path):
            flush_segment(path)  # its writer may have died before flushing the directory
            return last
    return 0


class ArchiveChild:
    """Runs archiving, uploads and copies in a subprocess while the node has the directory open."""

    def __init__(self, path: Path, on_page_damage: Callable[[str], None] = lambda _: None) -> None:
        """Use the data directory at `path`, and report a damaged page that a subprocess meets."""
        self._path = path
        self._on_page_damage = on_page_damage
        self._process: subprocess.Popen[bytes] | None = None
        self._is_stopped = False

    def write(self, before: int) -> int:
        """Archive one segment below `before` and return the index after it. Raises ArchiveError."""
        return int(self.run("storage.archive", str(self._path), str(before)))

    def upload(self, before: int, url: str, endpoint: str, region: str) -> None:
        """Move local segments that end below `before` to S3. Raises ArchiveError."""
        directory = archive_path(self._path)
        try:
            segments = archived(directory)
        except OSError as error:
            raise ArchiveError(str(error)) from error
        if any(last < before for _, last, _ in segments):
            self.run(_UPLOADER, str(directory), str(before), url, endpoint, region)

    def run(self, module: str, *arguments: str, stdin: bytes = b"") -> bytes:
        """Run a module and return its output. Raises ArchiveError."""
        command = [sys.executable, "-P", "-m", module, *arguments]
        with subprocess.Popen(  # noqa: S603 - our own interpreter and module
            command,
            env=child_environment(),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        ) as process:
            self._process = process
            if self._is_stopped:
                process.kill()
            output, error = process.communicate(stdin)
        if process.returncode:
            text = error.decode(errors="replace")
            uses_lmdb = module != _UPLOADER
            if uses_lmdb and (damage := page_damage_in(text, process.returncode)):
                self._on_page_damage(damage)
                raise ArchivePageDamage(damage)
            lines = text.strip().splitlines()
            raise ArchiveError(lines[-1] if lines else f"exit status {process.returncode}")
        return output

    def stop(self) -> None:
        """Kill the subprocess, from any thread; current and later writes raise ArchiveError."""
        self._is_stopped = True
        if self._process is not None:
            self._process.kill()


def lower_priority() -> None:
    """Let this process yield to a node on the same machine."""
    os.nice(_NICE)


def expire(directory: Path, most_bytes: int, before: int) -> None:
    """Delete the oldest segments that end below `before`, until at most `most_bytes` are left."""
    try:
        kept = 0
        for _, last, path in reversed(archived(directory)):
            kept += path.stat().st_size
            if kept > most_bytes and last < before:
                path.unlink()
    except OSError as error:
        raise ArchiveError(str(error)) from error


def prune(data: DataDirectory, before: int) -> Iterator[int]:
    """Archive and delete the entries below `before`, and delete their events.

    For offline use only. Yields the first remaining index after each segment. On CorruptionError or
    DiskFaultError, completed segments stay pruned.
    """
    floor = EventFloor(data.meta)
    for stop in archive_log(data, before):
        floor.raise_to(seq := data.events.first_seq_from(stop))
        data.events.delete_before(seq)
        yield stop


def archive_log(data: DataDirectory, before: int, *, skip_damaged: bool = False) -> Iterator[int]:
    """Archive and delete entries below `before`, keeping events; yield each new first index.

    `skip_damaged` moves damaged entries to gap files; the entry before `before` must be sound.
    """
    journal = data.journal
    while journal.first_index < before:
        try:
            stop = archive_segment(journal, data.archive_path, before)
        except CorruptionError:
            if not skip_damaged or journal.sound_record(journal.first_index):
                raise
            stop = write_gap(journal, data.archive_path, before)
        for last in range(journal.first_index + DELETE_ENTRIES - 1, stop, DELETE_ENTRIES):
            if journal.sound_record(last):  # the log keeps the digest of the last one deleted
                journal.delete_prefix(last + 1)
        journal.delete_prefix(stop)
        yield stop


def scan_all(
    journal: LogTable, directory: Path, start: int, stop: int
) -> Iterator[tuple[int, bytes]]:
    """Yield (log_index, entry) for `start <= index < stop` from the archive, then the log.

    Entries whose segment files were removed are skipped, and so are those set aside as damaged.
    Entries that a running node prunes during the scan are read from the archive.

    Raises:
        CorruptionError: a segment or an entry is damaged.
    """
    while True:
        kept = journal.first_index
        for low, high, path in sorted(archived(directory) + gaps(directory)):
            if low < min(kept, stop) and high >= start:
                try:
                    found = _entries_in(path, high, journal)
                except FileNotFoundError:
                    continue  # the node moved it to S3 or expired it meanwhile
                for index, entry in found:
                    if start <= index < min(kept, stop):
                        yield index, entry
                        start = index + 1
        start = max(start, kept)
        try:
            for index, entry in journal.scan(start, max(start, stop)):
                yield index, entry
                start = index + 1
        except EntryNotFoundError:
            journal.look_again()
            if journal.first_index == kept:
                raise
        else:
            return


def _entries_in(path: Path, last: int, journal: LogTable) -> Sequence[tuple[int, bytes]]:
    if path.suffix == GAP:
        return [(last, entry_after_gap(path, last, journal.cipher))]
    return read_segment(path, journal.cipher).entries


def _is_of(journal: LmdbJournal | MemoryJournal, path: Path) -> bool:
    try:
        segment = read_segment(path, journal.cipher)
        return segment.last_chain_digest == journal.chain_digest(segment.last_index)
    except CorruptionError:
        return False  # the segment is rewritten under another name


def _main(arguments: Sequence[str]) -> int:
    path, before = Path(arguments[0]), int(arguments[1])
    lower_priority()
    try:
        env = open_environment(environment_paths(path)[0], LOG_DATABASES, readonly=True)
        try:
            stop = archive_segment(LmdbJournal(env), archive_path(path), before)
        finally:
            env.close()
    except DiskFaultError as error:  # omit the advice to stop the node: only the archive failed
        sys.stderr.write(f"{error.path}: {error.what}\n")
        return 1
    except (StorageError, OSError) as error:
        sys.stderr.write(f"{error}\n")
        return 1
    sys.stdout.write(f"{stop}\n")
    return 0


if __name__ == "__main__":
    sys.exit(_main(sys.argv[1:]))
