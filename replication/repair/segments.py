"""Serve copies of archived entries, and write a damaged archive segment again from such copies."""

from __future__ import annotations

import logging
import shutil
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

from replication.repair.copies import Ask, repair_from
from storage.archive import REASON, SEGMENT_NAME, archived
from storage.data_directory import DataDirectory
from storage.durable import move_durably
from storage.encryption.cipher import Cipher
from storage.errors import CorruptionError
from storage.format import GENESIS_DIGEST, encode_log_record, next_chain_digest
from storage.log_records import LogRecord
from storage.presence import exists
from storage.salvage.replacement import STAGING
from storage.segment import ARCHIVE, SegmentHeader, read_segment, write_segment

log = logging.getLogger("lockstep.node")


class LocalArchive:
    """Reads log records from a node's local archive segments, for repairs.

    It caches the segment that it last read.
    """

    def __init__(self, directory: Path, cipher: Cipher | None) -> None:
        self._directory, self._cipher = directory, cipher
        self._cached: tuple[range, dict[int, LogRecord]] = range(0), {}

    def forget(self) -> None:
        """Free the memory of the cached segment."""
        self._cached = range(0), {}

    def sound_record(self, index: int) -> LogRecord | None:
        """The record at `index`; None if it is damaged or not here."""
        span, records = self._cached
        if index not in span:
            self._cached = span, records = self._read(index)
        return records.get(index)

    def chain_digest(self, last: int) -> bytes | None:
        """The digest of the entries from 1 to `last`; None if one is missing."""
        digest = GENESIS_DIGEST
        for record in map(self.sound_record, range(1, last + 1)):
            if record is None:
                return None
            digest = next_chain_digest(digest, record.entry)
        return digest

    def _read(self, index: int) -> tuple[range, dict[int, LogRecord]]:
        span = range(index, index + 1)
        records: dict[int, LogRecord] = {}
        for first, last, path in archived(self._directory):
            if first <= index <= last and not records:
                span = range(first, last + 1)
                with suppress(CorruptionError, FileNotFoundError):  # or moved to S3 meanwhile
                    for at, digest, entry in read_segment(path, self._cipher).records():
                        records[at] = LogRecord(digest, entry)
        return span, records


class JournalWithArchive(LocalArchive):
    """Reads log records from a node's live journal or its local archive, for repairs."""

    def __init__(self, data: DataDirectory) -> None:
        super().__init__(data.archive_path, data.journal.cipher)
        self._journal = data.journal
        self._has_warned = False

    def sound_record(self, index: int) -> LogRecord | None:
        """The record at `index`; None if it is damaged, unreadable or not here."""
        if index >= self._journal.first_index:
            return self._journal.sound_record(index)
        try:
            record = super().sound_record(index)
        except OSError as error:  # a peer needs an answer before it can catch up in another way
            if not self._has_warned:
                log.warning("cannot read the archive for a repair: %s", error)
            self._has_warned = True
            return None
        self._has_warned = False
        return record


class _FetchedRecords:
    """Collects the peers' copies of a damaged archive segment's records in memory.

    It is a `PatchableLog`, of which at first only the record after the last one is known.
    """

    def __init__(self, wanted: range, after: LogRecord) -> None:
        self.damaged = set(wanted)
        self.records = {wanted.stop: after}

    def sound_record(self, index: int) -> LogRecord | None:
        return self.records.get(index)

    def patch(self, records: Mapping[int, LogRecord]) -> None:
        self.records.update(records)
        self.damaged.difference_update(records)


def repair_segment(data: DataDirectory, path: Path, peers: Collection[Ask]) -> bool:
    """Replace a damaged segment; False if the entry after it, or a copy of one in it, is missing.

    Raises DiskFaultError, OSError.
    """
    name = SEGMENT_NAME.fullmatch(path.name)
    if name is None or not exists(path):
        return False
    first, last, own = int(name[1]), int(name[2]), JournalWithArchive(data)
    after = own.sound_record(last + 1)
    if after is None:
        return False
    fetched = _FetchedRecords(
        range(first - 1, last + 1), after
    )  # the header has the digest before it
    if before := own.sound_record(first - 1) if first > 1 else LogRecord(GENESIS_DIGEST, b""):
        fetched.patch({first - 1: before})
    while sum(repair_from(fetched, ask)[0] for ask in peers):
        pass  # another peer's copies may fit now
    if fetched.damaged:
        return False
    header = SegmentHeader(first, last, fetched.records[first - 1].digest, REASON)
    records = (encode_log_record(at, *fetched.records[at]) for at in range(first, last + 1))
    staging = path.parent / STAGING  # the pruner removes partial files from the archive itself
    move_durably(write_segment(staging, ARCHIVE, header, records, data.journal.cipher), path)
    shutil.rmtree(staging)
    return True
