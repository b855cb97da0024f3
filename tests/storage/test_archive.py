"""Archiving, pruning and reclaiming disk space."""

from __future__ import annotations

import os
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from unittest import mock

import pytest

from chaos.sim.memory_stores import MemorySnapshotStore
from storage import archive, log_table
from storage.archive import (
    ArchiveChild,
    ArchiveError,
    archive_segment,
    archived,
    prune,
    scan_all,
)
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError, DiskFaultError, EntryNotFoundError
from storage.event_layout import EventBatchRecord
from storage.events import LmdbEventStore
from storage.journal import LmdbJournal
from storage.log_table import LogTable
from storage.memory import MemoryJournal
from storage.segment import ARCHIVE, read_segment
from storage.verify import verify


@pytest.fixture
def data(tmp_path: Path) -> Iterator[DataDirectory]:
    with DataDirectory.open(tmp_path / "data", create=True) as opened:
        yield opened


@pytest.fixture(params=["lmdb", "memory"])
def journal(request: pytest.FixtureRequest) -> LmdbJournal | MemoryJournal:
    if request.param == "memory":
        return MemoryJournal()
    opened: DataDirectory = request.getfixturevalue("data")
    return opened.journal


@pytest.fixture
def small_segments(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "SEGMENT_BYTES", 100)


def entries(first: int, last: int) -> list[tuple[int, bytes]]:
    return [(index, b"entry %4d" % index) for index in range(first, last + 1)]  # 10 bytes each


def fill(data: DataDirectory, first: int, last: int) -> None:
    """Entries with two events each."""
    data.journal.append(entries(first, last))
    data.events.append(
        [
            EventBatchRecord(2 * index - 1, 2 * index, index, entry, [(entry, b"")])
            for index, entry in entries(first, last)
        ]
    )


@pytest.mark.usefixtures("small_segments")
def test_the_log_goes_to_the_archive_segment_by_segment(
    journal: LmdbJournal | MemoryJournal, tmp_path: Path
) -> None:
    """Nothing leaves the log that is not in a segment, and segments follow each other."""
    journal.append(entries(1, 40))
    place = tmp_path / "archive"
    kept: list[tuple[int, bytes]] = []
    while journal.first_index < 26:
        stop = archive_segment(journal, place, 26)
        assert journal.first_index < stop <= 26
        kept += read_segment(archived(place)[-1][2]).entries
        assert kept == entries(1, stop - 1)
        journal.delete_prefix(stop)
    assert [(first, last) for first, last, _ in archived(place)] == [(1, 10), (11, 20), (21, 25)]
    assert archive_segment(journal, place, 26) == 26
    assert len(archived(place)) == 3


def test_interrupted_archiving_reuses_its_segment(
    journal: LmdbJournal | MemoryJournal, tmp_path: Path
) -> None:
    """Simulates a crash after the segment is written and before all its entries are deleted."""
    journal.append(entries(1, 30))
    place = tmp_path / "archive"
    assert archive_segment(journal, place, 21) == 21
    (place / "log-1-5.partial").write_bytes(b"half")
    assert archive_segment(journal, place, 11) == 11
    journal.delete_prefix(8)
    assert archive_segment(journal, place, 30) == 21
    journal.delete_prefix(21)
    assert archive_segment(journal, place, 30) == 30
    assert sorted(path.name for path in place.iterdir()) == ["log-1-20.gz", "log-21-29.gz"]


def test_segment_is_flushed_before_its_entries_are_pruned(tmp_path: Path) -> None:
    """Includes a reused segment, whose writer may have died between rename and flush."""
    journal, place = MemoryJournal(), tmp_path / "archive"
    journal.append(entries(1, 9))
    fsync = os.fsync
    for _ in ("written", "found"):
        flushed: set[int] = set()

        def flush(fd: int, flushed: set[int] = flushed) -> None:
            fsync(fd)
            flushed.add(os.fstat(fd).st_ino)

        with mock.patch.object(os, "fsync", flush):
            archive_segment(journal, place, 6)
        ((_, _, path),) = archived(place)
        assert {one.stat().st_ino for one in (path, place, tmp_path)} <= flushed


def test_corrupt_or_foreign_segment_is_not_reused(tmp_path: Path) -> None:
    """Entries may be pruned only once a segment holds exactly those entries."""
    journal, other = MemoryJournal(), MemoryJournal()
    journal.append(entries(1, 9))
    other.append([(index, b"another") for index in range(1, 10)])
    place = tmp_path / "archive"
    archive_segment(other, place, 6)
    assert archive_segment(journal, place, 6) == 6
    first, second = (path for _, _, path in archived(place))
    assert {first.name, second.name} == {"log-1-5.gz", "log-1-5-2.gz"}
    (place / "log-1-5-2.gz").write_bytes(b"x")
    archive_segment(journal, place, 6)
    assert read_segment(place / "log-1-5-3.gz").entries == tuple(entries(1, 5))


def test_a_damaged_entry_stays_in_the_log(data: DataDirectory) -> None:
    """A segment is made of sound entries or not at all."""
    data.journal.append([(1, b"one"), (2, b"<two>"), (3, b"three")])
    data.journal.settle()
    file = data.path / "log" / "data.mdb"
    content = file.read_bytes()
    file.write_bytes(content.replace(b"<two>", b"<TWO>"))
    data.journal.delete_prefix(archive_segment(data.journal, data.archive_path, 3))
    with pytest.raises(CorruptionError, match="index 2"):
        archive_segment(data.journal, data.archive_path, 3)
    assert [path.name for path in data.archive_path.iterdir()] == ["log-1-1.gz"]
    with pytest.raises(ArchiveError, match="index 2"):
        ArchiveChild(data.path).write(3)


def test_every_flipped_byte_of_a_segment_is_refused_or_changes_nothing(tmp_path: Path) -> None:
    journal = MemoryJournal()
    journal.append(entries(1, 5))
    archive_segment(journal, tmp_path, 6)
    ((_, _, file),) = archived(tmp_path)
    content, refused = file.read_bytes(), 0
    for position in range(len(content)):
        wrong = bytearray(content)
        wrong[position] ^= 0x02
        file.write_bytes(wrong)
        try:
            assert read_segment(file).entries == tuple(entries(1, 5))
        except CorruptionError:
            refused += 1
    assert refused >= len(content) - 8  # gzip has some bytes that say nothing about the content


def test_pruned_log_and_archive_verify_as_one_chain(tmp_path: Path) -> None:
    """Events are pruned with their entries; archive plus log equal the original log."""
    path = tmp_path / "data"
    with DataDirectory.open(path, create=True) as data:
        fill(data, 1, 60)
        assert list(prune(data, 41)) == [41]
        assert (data.journal.first_index, data.events.first_seq) == (41, 81)
        assert data.events.scan_index(b"", limit=1) == [(b"entry   41", b"")]
        fill(data, 61, 70)
        assert list(scan_all(data.journal, data.archive_path, 1, 71)) == entries(1, 70)
        assert list(scan_all(data.journal, data.archive_path, 39, 43)) == entries(39, 42)
        assert list(scan_all(data.journal, data.archive_path, 5, 7)) == entries(5, 6)
    report = verify(path)
    assert report.ok, report.faults
    assert report.facts["archive_files"] == 1
    ((_, _, file),) = archived(path / "archive")
    foreign = MemoryJournal()
    foreign.append([(index, b"another") for index in range(1, 41)])
    file.unlink()
    archive_segment(foreign, path / "archive", 41)
    (fault,) = verify(path).faults
    assert "another entry 40" in fault.what


def test_scan_continues_in_the_archive_after_a_concurrent_prune(
    data: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Simulates `exctl journal dump` reading while a running node prunes."""
    monkeypatch.setattr(log_table, "_SLICE_ENTRIES", 10)
    fill(data, 1, 60)
    data.journal.settle()
    reader = LogTable(data.journal._env)  # noqa: SLF001 - knows the log as it was
    reading = scan_all(reader, data.archive_path, 1, 61)
    found = [next(reading) for _ in range(15)]
    list(prune(data, 41))
    assert found + list(reading) == entries(1, 60)


def test_pruned_pages_are_returned_to_the_file_system(tmp_path: Path) -> None:
    """A file keeps its length; the blocks beneath free pages are given back, and used again."""
    path = tmp_path / "data"

    def blocks() -> int:
        return sum((path / name / "data.mdb").stat().st_blocks for name in ("log", "index")) * 512

    with DataDirectory.open(path, create=True) as data:
        for first in range(1, 10_000, 1_000):
            fill(data, first, first + 999)
        full, used = blocks(), data.log_bytes()
        list(prune(data, 9_001))
        assert blocks() >= full
        data.give_back()
        assert blocks() < full / 3
        assert data.log_bytes() < used / 5
        for first in range(10_001, 20_000, 1_000):
            fill(data, first, first + 999)
        assert len(list(data.journal.scan(9_001))) == 11_000
    assert verify(path).ok


def test_open_reader_prevents_hole_punching(data: DataDirectory) -> None:
    """`exctl journal dump` beside `exctl journal prune` reads what was there when it began."""
    fill(data, 1, 5_000)
    ((log, _),) = [data._envs]  # noqa: SLF001
    with log.read():
        assert log.has_readers()
        data.journal.delete_prefix(5_000)
        before = Path(log.file).stat().st_blocks
        data.give_back()
        assert Path(log.file).stat().st_blocks >= before
    assert not log.has_readers()


def test_stale_reader_reports_pruned_entries_as_not_found(data: DataDirectory) -> None:
    """`exctl journal dump` beside a node that prunes: its view of where the log begins is old."""
    fill(data, 1, 50)
    data.journal.settle()
    log, index = data._envs  # noqa: SLF001
    journal, events = LmdbJournal(log), LmdbEventStore(index)
    list(prune(data, 21))
    with pytest.raises(EntryNotFoundError, match=r"21..50 are stored"):
        list(journal.scan(5))
    with pytest.raises(EntryNotFoundError):
        events.read_from(7, 100)
    assert journal.read(21) == b"entry   21"


@pytest.mark.parametrize("before", [21, 51])
@pytest.mark.parametrize("earlier_reads", range(3))
def test_a_reader_opens_the_log_whenever_the_node_prunes(data, before, earlier_reads):
    fill(data, 1, 50)
    list(prune(data, 5))
    data.journal.settle()
    log, _ = data._envs  # noqa: SLF001
    read, reads = log.read, count()

    def read_beside_a_node():
        if next(reads) == earlier_reads:
            list(prune(data, before))
        return read()

    with mock.patch.object(log, "read", read_beside_a_node):
        reader = LogTable(log)

    assert data.journal.first_index > 5
    assert [index for index, _ in scan_all(reader, data.archive_path, 1, 51)] == [*range(1, 51)]


def test_an_archive_that_cannot_be_written_removes_nothing(data: DataDirectory) -> None:
    fill(data, 1, 9)
    data.archive_path.write_text("in the way")
    with pytest.raises(DiskFaultError):
        list(prune(data, 5))
    assert (data.journal.first_index, data.events.first_seq) == (1, 1)
    fill(data, 10, 10)  # the log is still writable


def test_subprocess_archives_while_the_directory_is_open(data: DataDirectory) -> None:
    fill(data, 1, 9)
    child = ArchiveChild(data.path)
    assert child.write(5) == 5
    ((first, last, path),) = archived(data.archive_path)
    assert (first, last, path.suffix) == (1, 4, ARCHIVE)
    child.stop()
    with pytest.raises(ArchiveError):
        child.write(9)


def test_the_oldest_sound_snapshot_is_found(data: DataDirectory) -> None:
    """Matches the in-memory store, and skips a corrupt snapshot."""
    twin = MemorySnapshotStore()
    assert data.snapshots.oldest_index == twin.oldest_index == 0
    for index in (70, 5, 300):
        for store in (data.snapshots, twin):
            store.write(
                log_index=index,
                chain_digest=bytes(16),
                state_digest=b"",
                next_event_seq=1,
                payload=b"<state %d>" % index,
                engine="reference",
            )
    assert data.snapshots.oldest_index == twin.oldest_index == 5
    assert data.snapshots.oldest_verified() == twin.oldest_verified() == twin.list()[-1]
    file = data.path / "index" / "data.mdb"
    file.write_bytes(file.read_bytes().replace(b"<state 5>", b"<STATE 5>"))
    assert data.snapshots.oldest_verified() == twin.list()[1]
