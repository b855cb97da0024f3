"""The Raft journal's format and file: batches, records, limits and rewrites."""

from __future__ import annotations

import errno
import os
import struct
from pathlib import Path
from unittest import mock

import pytest

from replication.raft import journal as raft_journal
from replication.raft import records as r
from replication.raft.file import MirroredDiskFile, read_stored
from replication.raft.journal import (
    LEVEL,
    JournalRefused,
    RaftHalted,
    RaftJournal,
    check_journal,
)
from storage.format import crc32c
from tests.storage.store_rig import open_descriptors

CLUSTER = bytes(16)
IDENTITY = r.pack_identity(5, CLUSTER, "n1")
FIRST, SECOND = r.pack_batch(0, IDENTITY), r.pack_batch(1, r.pack_probation(LEVEL))
TWO_ENTRIES = r.pack_entry(1, 0, b"x") + r.pack_entry(2, 0, b"y")


class File:
    """A journal's file without a mirror."""

    name = "file"

    def __init__(self, content=b""):
        self.content, self.rewrites = content, 0

    def read(self):
        return self.content

    def append(self, data):
        self.content += data

    def replace(self, content):
        self.content, self.rewrites = content, self.rewrites + 1


def opened(file):
    return RaftJournal(file, cluster=CLUSTER, node="n1")


def header(length, number):
    fields = struct.pack("<III", length, 0, number)
    return fields + struct.pack("<I", crc32c(fields))


@pytest.mark.parametrize(
    ("tail", "what"),
    [
        (bytes(16), "header checksum is wrong"),
        (header(0, 2), "it says it is batch 2"),
        (header((1 << 30) + 1, 1), "it says it is batch 1"),
        (header(1, 1) + b"x", ": checksum is wrong"),
    ],
    ids=["header", "number", "length", "body"],
)
def test_a_last_batch_that_is_wrong_is_damage(tail, what):
    with pytest.raises(r.RecordError, match=what):
        r.batches(FIRST + tail)


@pytest.mark.parametrize("tail", [bytes(15), header(1 << 30, 1)], ids=["header", "body"])
def test_a_last_batch_that_is_cut_short_is_torn(tail):
    assert r.batches(FIRST + tail) == ([IDENTITY], len(FIRST))


@pytest.mark.parametrize(
    ("own", "mirror", "whole", "is_damaged"),
    [
        (FIRST, FIRST + SECOND, FIRST + SECOND, False),
        (FIRST, FIRST + bytes(16), FIRST, False),
        (FIRST[:-1], FIRST + bytes(16), FIRST, True),
        (b"", b"?", b"", True),
        (b"?", b"", b"", True),
    ],
    ids=["longer", "damaged", "own-is-cut", "own-is-empty", "no-mirror"],
)
def test_the_mirrors_damage_counts_only_beyond_the_end_of_the_file(own, mirror, whole, is_damaged):
    found, damage = r.repaired(own, mirror)
    assert (found, bool(damage)) == (whole, is_damaged)


@pytest.mark.parametrize(
    ("body", "what"),
    [
        (b"", "there is no identity"),
        (TWO_ENTRIES, "the identity is not the first record"),
        (IDENTITY * 2, "or is there twice"),
        (IDENTITY[:-1], "text is cut off"),
        (IDENTITY + TWO_ENTRIES[:-1], "entry is cut off"),
        (IDENTITY + TWO_ENTRIES + r.pack_entry(4, 0, b"z"), "entry 4 after entry 2"),
        (IDENTITY + TWO_ENTRIES + r.pack_truncate(1), "cut at 1, there are 2"),
        (IDENTITY + TWO_ENTRIES + r.pack_truncate(3), "cut at 3, there are 2"),
        (IDENTITY + r.pack_truncate(1), "cut at 1, there are 0"),
        (r.pack_identity(5, b"?" * 16, "n1"), "'n1' in another cluster or generation, this"),
        (r.pack_identity(5, CLUSTER, "n2"), "'n2', this"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_journal_with_valid_checksums_is_still_checked(body, what):
    with pytest.raises(JournalRefused, match=what):
        opened(File(r.pack_batch(0, body)))


def test_a_new_journal_knows_nothing_and_takes_only_the_next_entry():
    journal = opened(File())
    assert (journal.getCurrentTerm(), journal.last_index, journal.term_at(1)) == (0, 0, None)
    assert (journal.seen_of("n2"), journal.applied_index) == ((0, 0), 0)
    journal.add(b"x", 1, 0)
    with pytest.raises(RaftHalted, match="entry 3 after entry 1"):
        journal.add(b"y", 3, 0)
    journal.deleteEntriesFrom(1)
    assert len(journal) == 1
    with pytest.raises(RaftHalted, match="compaction is off"):
        journal.clear()


def test_a_journal_warns_at_four_fifths_of_its_limit(monkeypatch):
    monkeypatch.setattr(raft_journal, "ENTRIES_MAX", 5)
    journal, states = opened(File()), []
    for index in range(1, 6):
        journal.add(b"x", index, 0)
        states.append((journal.is_filling_up, journal.is_full))
    assert states == [(False, False)] * 3 + [(True, False), (True, True)]


def test_a_peers_position_is_written_once_and_reset_with_its_store():
    journal = opened(file := File())
    journal.see("n2", 3, 4)
    for _ in range(2):
        journal.set_standing(LEVEL)
        journal.sync()
    assert r.batches(file.content)[0][1:] == [b"\6\2" + r.pack_seen(3, 4, "n2"), b"\6\2"]
    journal.remember_store("n2", 9)
    assert journal.seen_of("n2") == (0, 0)


def test_a_scrub_flushes_and_rewrites_only_a_file_that_has_changed():
    journal = opened(file := File())
    journal.set_standing(LEVEL)
    journal.scrub()
    assert (file.rewrites, opened(file).standing) == (1, LEVEL)
    file.content = file.content[:-1] + b"?"
    journal.scrub()
    assert (file.rewrites, opened(file).standing) == (2, LEVEL)


# The live records have 40 bytes and the first batch 56; each later batch adds 27.
@pytest.mark.parametrize(("least_bytes", "syncs"), [(0, 4), (164, 5)])
def test_a_file_is_rewritten_above_four_times_its_live_size_and_a_minimum(
    monkeypatch, least_bytes, syncs
):
    journal, contents = opened(file := File()), []
    for _ in range(syncs):
        journal.setCurrentTerm(1, None)
        journal.sync()
        contents.append(file.content)
    monkeypatch.setattr(raft_journal, "REWRITE_BYTES_MIN", least_bytes)
    journal = opened(file := File(contents[-3]))
    for rewrites, content in enumerate(contents[-2:]):
        journal.setCurrentTerm(1, None)
        journal.sync()
        opened(at_start := File(content))
        assert (file.rewrites, at_start.rewrites) == (rewrites, rewrites)


def test_a_new_file_is_private_and_durable_and_has_no_old_mirror(tmp_path):
    path, mirror = tmp_path / "log", tmp_path / "log.mirror"
    mirror.write_bytes(b"of a removed journal")
    for content, flushes in [(b"", 1), (b"new", 0)]:
        with mock.patch.object(os, "fsync") as fsync, mock.patch.object(os, "fdatasync"):
            file = MirroredDiskFile(path)
            assert (file.read(), file.read_mirror(), fsync.call_count) == (
                content,
                content,
                flushes,
            )
            file.append(b"new")
        file.close()
    assert (path.stat().st_mode & 0o777, open_descriptors(tmp_path)) == (0o600, [])


def test_an_unreadable_sector_reads_as_zeros_and_other_errors_are_raised(tmp_path):
    (path := tmp_path / "log").write_bytes(b"abc")
    with mock.patch.object(Path, "open", side_effect=[OSError(errno.EIO, ""), PermissionError]):
        assert read_stored(path) == bytes(3)
        with pytest.raises(PermissionError):
            read_stored(path)


def test_the_offline_check_reads_the_records_of_the_mirror_too(tmp_path):
    (tmp_path / "log").write_bytes(FIRST)
    assert check_journal(tmp_path / "log") == ""
    (tmp_path / "log.mirror").write_bytes(r.pack_batch(0, b"\x09" * 9))
    assert check_journal(tmp_path / "log").endswith("log.mirror: record of unknown kind 9")
