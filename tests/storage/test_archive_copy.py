"""Copying pruned entries between data directories that have different keys and segment bounds."""

from __future__ import annotations

import random
from contextlib import ExitStack

import pytest

from storage import archive_copy
from storage.archive import ArchiveError, archive_log, archived, expire, export_segment, scan_all
from storage.archive_copy import INCOMING, export_copy, find_missing, import_copy, read_digests
from storage.data_directory import DataDirectory
from storage.encryption.files import is_encrypted
from storage.encryption.master_key import master_key
from storage.errors import CorruptionError
from storage.memory import MemoryJournal

ENTRIES = [(index, b"entry %02d" % index) for index in range(1, 41)]
FORKED = [*ENTRIES[:20], *((index, b"lost") for index in range(21, 41))]


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Makes a directory with a master key of its own, whose log is pruned at each of `cuts`."""
    monkeypatch.setattr(archive_copy, "SEGMENT_BYTES", 50)
    with ExitStack() as stack:

        def make(name, entries=ENTRIES, cuts=()):
            master_key(key := str(tmp_path / f"{name}.key")).generate()
            data = stack.enter_context(DataDirectory.open(tmp_path / name, create=True, key=key))
            if entries:
                data.journal.append(entries)
            for before in cuts:
                list(archive_log(data, before))
            return data

        yield make


def joined(node, name, index, source, *, entries=(), cuts=()):
    """A directory that was sent a snapshot of entry `index`."""
    data = node(name, entries, cuts)
    data.journal.begin_after(index, source.journal.chain_digest(index))
    return data


def fill(data, peer, most_bytes=0):
    while missing := find_missing(data.journal, data.archive_path, most_bytes):
        if not (content := export_copy(peer.journal, peer.archive_path, missing)):
            return
        import_copy(data.journal, data.archive_path, missing, content)


def everything(data):
    return list(scan_all(data.journal, data.archive_path, 1, data.journal.last_index + 1))


@pytest.mark.parametrize("seed", range(6))
def test_each_missing_entry_is_copied_once_from_log_or_archive(node, seed):
    rng, whole = random.Random(seed), node("whole")
    peer = node("peer", cuts=sorted(rng.sample(range(2, 41), 3)))
    had, snapshot = sorted(rng.sample(range(1, 41), 2))
    cuts = [rng.randint(1, had + 1)]
    data = joined(node, "own", snapshot, whole, entries=ENTRIES[:had], cuts=cuts)
    data.archive_path.mkdir(exist_ok=True)
    (data.archive_path / INCOMING).write_bytes(b"left by a crash")
    fill(data, peer)
    assert everything(data) == ENTRIES[:snapshot]
    segments = archived(data.archive_path)
    assert sum(last - first + 1 for first, last, _ in segments) == snapshot
    assert len(list(data.archive_path.iterdir())) == len(segments)
    assert all(is_encrypted(path) for _, _, path in segments)


@pytest.mark.parametrize("cuts", [(), (11, 36)])
def test_entries_of_a_lost_history_are_not_offered(node, cuts):
    data = joined(node, "own", 30, node("whole"))
    fill(data, node("forked", FORKED, cuts))
    assert everything(data) == []


def test_a_foreign_or_damaged_copy_is_refused(node):
    whole, forked = node("whole"), node("forked", FORKED)
    data, stale = joined(node, "own", 30, whole), joined(node, "stale", 30, forked)
    missing, foreign = (find_missing(x.journal, x.archive_path) for x in (data, stale))
    content = export_copy(forked.journal, forked.archive_path, foreign)
    with pytest.raises(ArchiveError, match="entry 30 is of another log"):
        import_copy(data.journal, data.archive_path, missing, content)
    content = export_copy(whole.journal, whole.archive_path, missing)
    with pytest.raises(CorruptionError):
        import_copy(data.journal, data.archive_path, missing, content[:-9])
    assert everything(data) == []


def test_nothing_is_copied_that_the_size_limit_would_delete(node, monkeypatch):
    whole = node("whole")
    data = joined(node, "own", 40, whole)
    fill(data, whole)
    sizes = [path.stat().st_size for _, _, path in archived(data.archive_path)]
    limit = sum(sizes) // 2
    expire(data.archive_path, limit, 41)
    kept = everything(data)
    monkeypatch.setattr(archive_copy, "SEGMENT_BYTES", max(sizes))  # a file is rarely larger
    fill(data, whole, limit)
    assert everything(data) == kept != ENTRIES
    fill(data, whole, 3 * limit)
    assert everything(data) == ENTRIES


@pytest.mark.parametrize("wanted", [range(1, 2), range(8, 13), range(10, 11), range(28, 41)])
def test_digests_are_read_across_segments_and_the_log(node, wanted):
    whole = node("whole").journal
    data = node("pruned", cuts=(11, 31))
    digests = read_digests(data.journal, data.archive_path, wanted)
    assert digests == [*map(whole.chain_digest, wanted)]


def test_digests_that_are_missing_or_of_two_histories_are_not_guessed(node):
    data = node("pruned", cuts=(11, 31))
    expire(data.archive_path, archived(data.archive_path)[-1][2].stat().st_size, 31)
    assert read_digests(data.journal, data.archive_path, range(9, 12)) == []
    other = MemoryJournal()
    other.append(FORKED)
    export_segment(other, data.archive_path, 15, 26)
    assert read_digests(data.journal, data.archive_path, range(20, 21)) != []
    assert read_digests(data.journal, data.archive_path, range(20, 22)) == []
