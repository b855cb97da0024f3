"""A damaged archive segment is written again from peers that cut their archives elsewhere."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial

import pytest

from replication.repair.copies import answer
from replication.repair.segments import JournalWithArchive, repair_segment
from storage.archive import archive_log, archived, scan_all
from storage.data_directory import DataDirectory
from storage.encryption.master_key import master_key

ENTRIES = [(index, b"entry %d" % index) for index in range(1, 41)]


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_each_entry_comes_from_whoever_has_it(tmp_path, is_encrypted):
    master_key(key := str(tmp_path / "key")).generate()
    with ExitStack() as stack:

        def node(name, cuts, damaged, entries=ENTRIES):
            opened = DataDirectory.open(tmp_path / name, create=True, key=key * is_encrypted)
            data = stack.enter_context(opened)
            data.journal.append(entries)
            for before in cuts:
                list(archive_log(data, before))
            for number in damaged:
                file = archived(data.archive_path)[number][2]
                file.write_bytes(file.read_bytes()[:-20] + bytes(20))
            return data

        own = node("own", (11, 31), (0, 1))
        others = (
            node("foreign", (), (), [(index, b"other") for index, _ in ENTRIES]),
            node("early", (21, 36), (1,)),
            node("late", (16,), (0,)),
        )
        peers = [partial(answer, JournalWithArchive(data), None) for data in others]
        older, newer = (path for _, _, path in archived(own.archive_path))
        assert not repair_segment(own, newer, peers[:2])
        assert repair_segment(own, newer, peers)
        assert repair_segment(own, older, peers)
        assert list(scan_all(own.journal, own.archive_path, 1, 41)) == ENTRIES


def test_a_node_with_an_unreadable_archive_still_serves_its_log(tmp_path, caplog):
    with DataDirectory.open(tmp_path / "data", create=True) as data:
        data.journal.append(ENTRIES)
        list(archive_log(data, 11))
        data.archive_path.rename(tmp_path / "archive")
        data.archive_path.symlink_to(data.archive_path)  # a loop, which even root cannot list
        copies = JournalWithArchive(data)

        assert [copies.sound_record(index) for index in (9, 10)] == [None, None]
        assert copies.sound_record(11).entry == b"entry 11"
        assert caplog.text.count("cannot read the archive") == 1

        data.archive_path.unlink()
        (tmp_path / "archive").rename(data.archive_path)
        assert copies.sound_record(10).entry == b"entry 10"
