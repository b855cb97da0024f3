"""Entries without a good copy stop pruning, until an operator has them set aside."""

from __future__ import annotations

import pytest

from storage import archive
from storage.archive import (
    archive_log,
    archive_segment,
    archived,
    export_sound_entries,
    prune,
    scan_all,
)
from storage.archive_gap import gaps, write_gap
from storage.data_directory import DataDirectory
from storage.encryption.files import decrypted
from storage.encryption.master_key import master_key
from storage.errors import CorruptionError
from storage.format import u64_key
from storage.verify import verify
from tests.storage.test_archive import entries, fill


@pytest.fixture(params=["plain", "encrypted"])
def data(tmp_path, request):
    key = ""
    if request.param == "encrypted":
        master_key(key := str(tmp_path / "master.key")).generate()
    with DataDirectory.open(tmp_path / "data", create=True, key=key) as opened:
        fill(opened, 1, 140)
        yield opened


def damage(data, indexes):
    data.journal.settle()
    env = data.journal._env  # noqa: SLF001
    with env.write() as txn:
        for index in indexes:
            txn.put(u64_key(index), b"remains of %d" % index, db=env.database("log"))


@pytest.mark.parametrize("lost", [[1], [7, 8, 9, 10, 11], [7, 9, 28]])
def test_no_readable_entry_is_lost(data, lost, monkeypatch):
    monkeypatch.setattr(archive, "DELETE_ENTRIES", 2)
    damage(data, lost)
    journal, place = data.journal, data.archive_path
    with pytest.raises(CorruptionError):
        list(prune(data, 30))
    assert (journal.first_index, gaps(place)) == (lost[0], [])

    write_gap(journal, place, 30)  # an attempt that was cut short
    assert list(archive_log(data, 30, skip_damaged=True))[-1] == 30
    sound = [one for one in entries(1, 140) if one[0] not in lost]
    assert list(scan_all(journal, place, 1, 141)) == sound
    aside = b"".join(part for *_, path in gaps(place) for part in decrypted(path, journal.cipher))
    assert all(b"remains of %d" % index in aside for index in lost)
    assert verify(data.path).ok


@pytest.mark.parametrize("lost", [1, 10, 20])
def test_a_segment_from_before_the_damage_still_counts(data, lost, monkeypatch):
    monkeypatch.setattr(archive, "DELETE_ENTRIES", 10)
    archive_segment(data.journal, data.archive_path, 21)
    damage(data, [lost])
    list(archive_log(data, 30, skip_damaged=True))
    assert list(scan_all(data.journal, data.archive_path, 1, 141)) == entries(1, 140)


@pytest.mark.parametrize(
    ("lost", "spans"),
    [
        ([], [(1, 29)]),
        ([1], [(3, 29)]),
        ([7, 8, 9], [(1, 6), (11, 29)]),
        ([7, 9, 28], [(1, 6), (11, 27)]),
        ([29], [(1, 28)]),
    ],
)
def test_an_export_goes_on_behind_damage_and_writes_nothing_twice(data, lost, spans):
    damage(data, lost)
    for _ in range(2):
        list(export_sound_entries(data.journal, data.quarantine_path, 30, "kept"))
        assert [(first, last) for first, last, _ in archived(data.quarantine_path)] == spans


def test_a_damaged_gap_file_is_reported(data):
    damage(data, [1])
    write_gap(data.journal, data.archive_path, 30)
    ((*_, file),) = gaps(data.archive_path)
    file.write_bytes(file.read_bytes()[:-1])
    assert str(file) in [fault.file for fault in verify(data.path).faults]
