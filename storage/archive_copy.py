"""Copy pruned entries from one node into the archive of another, a segment at a time.

A node that joined by a snapshot lacks the entries before it. They are copied from the newest to the
oldest, so that the chain digest which the node already has vouches for each segment. Every step is
a low-priority process beside a node:

    python -m storage.archive_copy find DIRECTORY MOST_BYTES URL ENDPOINT REGION    prints RANGE
    python -m storage.archive_copy digests DIRECTORY FIRST LAST URL ENDPOINT REGION
    python -m storage.archive_copy export DIRECTORY RANGE      prints a segment, unencrypted
    python -m storage.archive_copy import DIRECTORY RANGE      stores the one on standard input
"""

from __future__ import annotations

import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from storage.archive import REASON, SEGMENT_BYTES, ArchiveError, archived, lower_priority
from storage.data_directory import LOG_DATABASES, archive_path, environment_paths
from storage.durable import new_file
from storage.encryption.files import encrypted
from storage.env import open_environment
from storage.errors import StorageError
from storage.format import encode_log_record, next_chain_digest
from storage.journal import LmdbJournal
from storage.remote_archive import RemoteArchive, RemoteSegment
from storage.segment import (
    ARCHIVE,
    Segment,
    SegmentHeader,
    decode_segment,
    encode_segment,
    flush_segment,
    read_segment,
)

INCOMING: Final = "incoming"
"""The file that is being written. It is no `.partial`, because the pruner deletes those."""

type _ReadableSegment = tuple[int, int, Callable[[], Segment]]
"""The first and last index of a segment, and a function that reads it."""


class MissingRange(msgspec.Struct, frozen=True):
    """Entries that are in neither a node's log nor its archive. The range is inclusive.

    Attributes:
        digest: the chain digest of the last one.
    """

    first: int
    last: int
    digest: bytes


def find_missing(
    journal: LmdbJournal, directory: Path, most_bytes: int = 0, remote: RemoteArchive | None = None
) -> MissingRange | None:
    """The newest missing entries; None if there are none, or `most_bytes` leaves no room for them.

    Raises StorageError, OSError.
    """
    local = archived(directory)  # before S3 is listed, since segments move there
    segments = _local_segments(journal, local) + _remote_segments(journal, remote)
    last, read_following = journal.first_index - 1, None
    for low, high, read in sorted(segments, key=lambda segment: -segment[1]):
        if low <= last <= high:
            last, read_following = low - 1, read
    if not last:
        return None
    if most_bytes and not remote:
        newer_bytes = sum(path.stat().st_size for _, high, path in local if high > last)
        if newer_bytes + SEGMENT_BYTES > most_bytes:  # the pruner might delete the copy again
            return None
    first = 1 + max((high for _, high, _ in segments if high < last), default=0)
    if read_following:
        return MissingRange(first, last, read_following().previous_chain_digest)
    return MissingRange(first, last, journal.chain_digest(last))


def read_digests(
    journal: LmdbJournal, directory: Path, wanted: range, remote: RemoteArchive | None = None
) -> list[bytes]:
    """The chain digests of some entries, from the log, the archive or else S3.

    It returns none if one is missing, or if segments of two histories disagree about it. They are
    not checked against the log's chain, which could take hours. So if S3 has only those of a
    history that was given up, a follower that ends there stops as if it had a longer one.

    Raises StorageError, OSError.
    """
    found: defaultdict[int, set[bytes]] = defaultdict(set)

    def add(segments: list[_ReadableSegment]) -> None:
        for low, high, read in segments:
            if low - 1 < wanted.stop and high >= wanted.start:
                with suppress(FileNotFoundError):  # moved to S3 meanwhile
                    for index, digest in _digests_in(read()):
                        if index in wanted:
                            found[index].add(digest)

    for index in wanted:
        if record := journal.sound_record(index):
            found[index].add(record.digest)
    add(_local_segments(journal, archived(directory)))
    if len(found) < len(wanted):
        add(_remote_segments(journal, remote))
    if any(len(found[index]) != 1 for index in wanted):
        return []
    return [found[index].pop() for index in wanted]


def _digests_in(segment: Segment) -> Iterator[tuple[int, bytes]]:
    yield segment.first_index - 1, segment.previous_chain_digest
    for index, digest, _ in segment.records():
        yield index, digest


def _local_segments(
    journal: LmdbJournal, files: list[tuple[int, int, Path]]
) -> list[_ReadableSegment]:
    return [(low, high, partial(read_segment, path, journal.cipher)) for low, high, path in files]


def _remote_segments(journal: LmdbJournal, remote: RemoteArchive | None) -> list[_ReadableSegment]:
    if remote is None:
        return []

    def fetch(segment: RemoteSegment) -> Segment:
        with tempfile.TemporaryDirectory() as folder:
            return read_segment(remote.fetch(segment, Path(folder)), journal.cipher)

    return [(row.first_index, row.last_index, partial(fetch, row)) for row in remote.segments()]


def export_copy(journal: LmdbJournal, directory: Path, wanted: MissingRange) -> bytes:
    """A compressed segment with the newest of those entries; empty if they are not here.

    Raises StorageError, OSError.
    """
    for first, previous, entries in _candidates(journal, directory, wanted):
        digest, records = previous, []
        for index, entry in enumerate(entries, first):
            digest = next_chain_digest(digest, entry)
            records.append(encode_log_record(index, digest, entry))
        if digest == wanted.digest:  # otherwise they are of a history that was lost in a fork
            header = SegmentHeader(first, wanted.last, previous, REASON)
            return b"".join(encode_segment(ARCHIVE, header, records))
    return b""


def _candidates(
    journal: LmdbJournal, directory: Path, wanted: MissingRange
) -> Iterator[tuple[int, bytes, list[bytes]]]:
    """Runs of entries up to `wanted.last`, each with its first index and the digest before it."""
    if journal.first_index <= wanted.last <= journal.last_index:
        first, size = wanted.last + 1, 0
        entries = []
        while first > max(wanted.first, journal.first_index) and size < SEGMENT_BYTES:
            first -= 1
            entries.append(journal.read(first))
            size += len(entries[-1])
        yield first, journal.chain_digest(first - 1), entries[::-1]
    for low, high, path in reversed(archived(directory)):  # a rewritten segment comes first
        if low <= wanted.last <= high:
            segment, first = read_segment(path, journal.cipher), max(low, wanted.first)
            entries = [entry for index, entry in segment.entries if index <= wanted.last]
            previous = segment.previous_chain_digest
            for entry in entries[: first - low]:
                previous = next_chain_digest(previous, entry)
            yield first, previous, entries[first - low :]


def import_copy(
    journal: LmdbJournal, directory: Path, wanted: MissingRange, content: bytes
) -> None:
    """Check an exported segment, and store it under this node's key; durable on return.

    Raises StorageError, OSError.
    """
    segment = decode_segment(content, Path(f"the copy of entry {wanted.last}{ARCHIVE}"))
    ends_right = (segment.last_index, segment.last_chain_digest) == (wanted.last, wanted.digest)
    if not ends_right or not segment.entries:
        raise ArchiveError(f"the copy of entry {wanted.last} is of another log")
    directory.mkdir(mode=0o750, exist_ok=True)
    path = directory / f"log-{segment.first_index}-{segment.last_index}{ARCHIVE}"
    with new_file(path, partial=directory / INCOMING) as file:
        file.writelines(encrypted([content], journal.cipher))
    flush_segment(path)


def _remote_at(location: Sequence[str]) -> RemoteArchive | None:
    return RemoteArchive(*location) if location[0] else None


def _step(action: str, journal: LmdbJournal, directory: Path, arguments: Sequence[str]) -> bytes:
    if action == "find":
        most_bytes, *location = arguments
        missing = find_missing(journal, directory, int(most_bytes), _remote_at(location))
        return msgspec.json.encode(missing)
    if action == "digests":
        first, last, *location = arguments
        indexes = range(int(first), int(last) + 1)
        return msgspec.json.encode(read_digests(journal, directory, indexes, _remote_at(location)))
    wanted = msgspec.json.decode(arguments[0], type=MissingRange)
    if action == "export":
        return export_copy(journal, directory, wanted)
    import_copy(journal, directory, wanted, sys.stdin.buffer.read())
    return b""


def _main(arguments: Sequence[str]) -> int:
    action, path = arguments[0], Path(arguments[1])
    lower_priority()
    try:
        log_path = environment_paths(path)[0]
        with closing(open_environment(log_path, LOG_DATABASES, readonly=True)) as env:
            output = _step(action, LmdbJournal(env), archive_path(path), arguments[2:])
    except (StorageError, OSError) as error:
        sys.stderr.write(f"{' '.join(str(error).split())}\n")
        return 1
    sys.stdout.buffer.write(output)
    return 0


if __name__ == "__main__":
    sys.exit(_main(sys.argv[1:]))
