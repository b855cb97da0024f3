"""The journal of a data directory, read from outside while a node may be writing it.

Read-only. Checks each entry's CRC, index and chain digest.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from storage.archive import scan_all
from storage.data_directory import LOG_DATABASES, archive_path, environment_paths
from storage.env import open_environment
from storage.journal import LmdbJournal
from storage.segment import QUARANTINE, read_segment

SNAPSHOT = "snapshot"
"""In the reason of a cut that made room for one: what was cut may be part of it."""


@contextmanager
def reading(data_dir: Path) -> Iterator[LmdbJournal]:
    """Open the journal for reading. Raises StorageError if it is damaged or not there."""
    env = open_environment(environment_paths(data_dir)[0], LOG_DATABASES, readonly=True)
    try:
        yield LmdbJournal(env)
    finally:
        env.close()


def entries(data_dir: Path, first: int, last: int) -> list[bytes]:
    """Entries `first` to `last` inclusive, as they were committed; [] if first > last.

    Those that were archived too. Raises LookupError if one is neither there nor in the log.
    """
    if first > last:
        return []
    with reading(data_dir) as journal:
        found = list(scan_all(journal, archive_path(data_dir), first, last + 1))
    if [index for index, _ in found] != list(range(first, last + 1)):
        raise LookupError(f"{data_dir} has {len(found)} of the entries {first} to {last}")
    return [entry for _, entry in found]


def entries_of(
    data_dirs: Sequence[Path], first: int, last: int, read_before: Sequence[bytes] = ()
) -> list[bytes]:
    """Entries `first` to `last` of a pruned log, each from the first copy that has it.

    Who came back by a snapshot lacks what is before it, in the archive too. `read_before`: entries
    from 1 on as they once were, for those that no copy has any more.
    """
    found: dict[int, bytes] = {}
    for data_dir in data_dirs:
        if len(found) <= last - first:
            with reading(data_dir) as journal:
                for index, entry in scan_all(journal, archive_path(data_dir), first, last + 1):
                    found.setdefault(index, entry)
    for index in range(first, min(last, len(read_before)) + 1):
        found.setdefault(index, read_before[index - 1])
    missing = [index for index in range(first, last + 1) if index not in found]
    if missing:
        raise LookupError(f"no node has entry {missing[0]}, nor {len(missing) - 1} others")
    return [found[index] for index in range(first, last + 1)]


def first_index(data_dir: Path) -> int:
    """Index of the oldest entry that is kept."""
    with reading(data_dir) as journal:
        return journal.first_index


def last_index(data_dir: Path) -> int:
    """Index of the newest durable entry."""
    with reading(data_dir) as journal:
        return journal.last_index


def quarantined(data_dir: Path) -> list[tuple[int, bytes]]:
    """(index, entry) of everything that was cut from the log because the primary's differed.

    Raises CorruptionError for a damaged file.
    """
    files = sorted(environment_paths(data_dir)[2].glob(f"*{QUARANTINE}"))
    cuts = map(read_segment, files)
    return [entry for cut in cuts if SNAPSHOT not in cut.reason for entry in cut.entries]


def chain_digest(data_dir: Path, index: int) -> str:
    """Digest chained over the log up to an entry, hex; "" if the entry is not kept."""
    with reading(data_dir) as journal:
        if not journal.first_index <= index <= journal.last_index:
            return ""
        return journal.chain_digest(index).hex()
