"""A repair destroys nothing that is sound, and brings back nothing that was given up."""

from __future__ import annotations

import errno
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest

from exchange.node.backup.create import create_backup
from exchange.node.repair.accept_loss import accept_loss
from replication.repair.directory import DirectoryRepair
from storage.archive import prune
from storage.data_directory import INDEX_DATABASES, DataDirectory
from storage.encryption.master_key import master_key
from storage.env import open_environment
from storage.errors import CorruptionError, DataDirectoryAccessError, StorageError
from storage.event_layout import EventBatchRecord
from storage.log_records import REPLAYABLE_KEY
from storage.salvage.index import drop_events
from storage.salvage.meta_copy import keep_meta_copy
from storage.salvage.raw_lmdb import RawLmdb
from storage.snapshots import LmdbSnapshotStore
from storage.tail_doubt import TailDoubt, add_doubt, read_doubt
from storage.verify import verify


def written(path, key=""):
    """Twenty entries that bypass the write-ahead log, and a snapshot of the tenth."""
    data = DataDirectory.open(path, create=True, cluster_id="c", key=key)
    data.meta.put_many({"owner": b"the identity"})
    data.journal.append([(index, b"entry %d;" % index + bytes(8000)) for index in range(1, 21)])
    snapshot(data, 10)
    return data


def snapshot(data, index):
    data.snapshots.write(
        log_index=index,
        chain_digest=data.journal.chain_digest(index),
        state_digest=b"",
        next_event_seq=1,
        payload=b"state",
        engine="test",
    )


def garble(path, text):
    file = path / "log/data.mdb"
    file.write_bytes(file.read_bytes().replace(text, text.upper()))
    return file.read_bytes()


@pytest.mark.parametrize("code", [errno.EACCES, errno.EMFILE])
def test_a_keyring_that_cannot_be_opened_is_not_damaged(tmp_path, code):
    master_key(key := str(tmp_path / "master.key")).generate()
    written(tmp_path / "node", key).close()
    read_bytes = Path.read_bytes

    def refuse(path):
        if path.name == "keyring":
            raise OSError(code, "refused")
        return read_bytes(path)

    with mock.patch.object(Path, "read_bytes", refuse), pytest.raises(DataDirectoryAccessError):
        DirectoryRepair(tmp_path / "node", "c", 1, key)


def test_each_repair_keeps_its_damaged_file(tmp_path):
    with written(tmp_path) as data:
        keep_meta_copy(tmp_path, data.meta.items())
    contents = set()
    for _ in range(3):
        contents.add(garble(tmp_path, b"the identity"))
        DirectoryRepair(tmp_path, "c", 1).close()
    assert {file.read_bytes() for file in tmp_path.glob("log/*.damaged")} == contents


def test_a_doubt_survives_damage_to_its_record_but_its_acceptance_does_not(tmp_path):
    with written(tmp_path) as data:
        add_doubt(data.meta, TailDoubt(20, is_unbounded=True, is_accepted=True))
    DirectoryRepair(tmp_path, "c", 1).close()
    garble(tmp_path, b"is_unbounded")
    with closing(DirectoryRepair(tmp_path, "c", 1)) as repair:
        assert read_doubt(repair.log.meta) == TailDoubt(20, 20, is_unbounded=True)


def test_a_snapshot_of_another_history_stays_deleted(tmp_path):
    with written(tmp_path) as data:
        assert data.snapshots.delete_foreign(data.journal, 5)
    drop_events(tmp_path)
    with DataDirectory.open(tmp_path, create=False) as data:
        assert data.snapshots.list() == []


def test_declining_a_loss_keeps_every_readable_entry(tmp_path):
    written(tmp_path).close()
    garble(tmp_path, b"entry 10;"), garble(tmp_path, b"entry 15;")
    confirm = mock.Mock(side_effect=KeyboardInterrupt)
    with pytest.raises(KeyboardInterrupt):
        accept_loss(tmp_path, confirm)
    confirm.assert_called_once_with("entries 15 to 20")
    with closing(DirectoryRepair(tmp_path, "c", 1)) as repair:
        assert [at for at in range(1, 21) if not repair.log.sound_record(at)] == [10, 15]
    assert not list(tmp_path.glob("log/*.damaged"))


def test_a_file_from_a_host_with_larger_pages_is_read(tmp_path):
    with DataDirectory.open(tmp_path, create=True) as data:
        data.journal.append([(index, b"entry") for index in range(1, 500)])
    file = tmp_path / "log/data.mdb"
    content = file.read_bytes()
    pages = (content[at : at + 4096] for at in range(0, len(content), 4096))
    file.write_bytes(b"".join(page.ljust(16384, b"\0") for page in pages))
    with closing(RawLmdb(file.parent)) as raw:
        assert len(list(raw.records(raw.tree("log")))) == 499


def test_a_log_without_its_first_page_cannot_count_to_its_end(tmp_path):
    with DataDirectory.open(tmp_path, create=True) as data:
        data.meta.put_many({"owner": b"the identity"})
        data.journal.append([(index, b"entry %d;" % index) for index in range(1, 3001)])
        data.journal.delete_prefix(1001)
    file = tmp_path / "log/data.mdb"
    content = file.read_bytes()
    pages = [content[at : at + 4096] for at in range(0, len(content), 4096)]
    lost = [page for page in pages if b"entry 1001;" in page or b"entry 3000;" in page]
    file.write_bytes(b"".join(bytes(4096) if page in lost else page for page in pages))
    with closing(DirectoryRepair(tmp_path, "c", 1)) as repair:
        assert read_doubt(repair.log.meta).reaches_beyond(2999)


def test_events_beyond_the_log_do_not_say_where_it_ended(tmp_path):
    with written(tmp_path) as data:
        data.events.append([EventBatchRecord(at, at, at, b"events") for at in range(1, 25)])
    DirectoryRepair(tmp_path, "c", 1).close()
    with DataDirectory.open(tmp_path, create=False) as data:
        assert read_doubt(data.meta).reaches_beyond(24)


def test_the_loss_of_everything_is_not_accepted(tmp_path):
    with DataDirectory.open(tmp_path, create=True) as data:
        add_doubt(data.meta, TailDoubt(0, 5))
    with pytest.raises(StorageError, match="no state is left"):
        accept_loss(tmp_path, mock.Mock())


def test_a_declined_loss_stays_visible(tmp_path):
    written(tmp_path).close()
    garble(tmp_path, b"entry 20;")
    confirm = mock.Mock(side_effect=KeyboardInterrupt)
    with pytest.raises(KeyboardInterrupt):
        accept_loss(tmp_path, confirm)
    confirm.assert_called_once_with("entries 20 to 20 and any later ones")
    assert "may lack entries after 19" in verify(tmp_path).faults[0].what
    with pytest.raises(CorruptionError, match="may lack entries after 19"):
        create_backup(tmp_path, tmp_path / "backup")


@pytest.mark.parametrize("key_bytes", [0, 9, 24])
def test_a_snapshot_with_a_damaged_key_is_deleted_without_its_neighbours(tmp_path, key_bytes):
    with written(tmp_path) as data:
        snapshot(data, 15), snapshot(data, 20)
    file, key = tmp_path / "index/data.mdb", (15).to_bytes(8, "big")
    file.write_bytes(file.read_bytes().replace(b"\x08\0" + key, bytes([key_bytes, 0]) + key))
    with closing(open_environment(file.parent, INDEX_DATABASES, readonly=True)) as env:
        store = LmdbSnapshotStore(env, sweep=False)
        assert store.newest_verified()[0][0].log_index == 20
        with pytest.raises(CorruptionError, match="its key is damaged"):
            store.list()
    with pytest.raises(CorruptionError), DataDirectory.open(tmp_path, create=False) as data:
        data.snapshots.delete_older_than_newest(1)
    DirectoryRepair(tmp_path, "c", 1).close()
    with DataDirectory.open(tmp_path, create=False) as data:
        assert data.snapshots.list() == data.snapshots.all_sound()
        assert data.snapshots.newest_index == 20
        assert data.snapshots.oldest_index == 10


@pytest.mark.parametrize("bit", [3, 5, 6, 8])
def test_a_damaged_record_length_costs_no_other_entry(tmp_path, bit):
    with DataDirectory.open(tmp_path, create=True) as data:
        data.meta.put_many({"owner": b"the identity"})
        data.journal.append([(index, b"entry %04d" % index) for index in range(1, 1100)])
        good, stored = data.journal.sound_record(30), data.journal.stored_record(30)
    file = tmp_path / "log/data.mdb"
    content = bytearray(file.read_bytes())
    content[content.index(stored) - 16 + bit // 8] ^= 1 << bit % 8  # before its flags and key
    file.write_bytes(content)
    with DataDirectory.open(tmp_path, create=False) as data:
        with pytest.raises(CorruptionError, match="overlap or leave a gap"):
            data.journal.patch({30: good})
        assert data.journal.read(29) == b"entry 0029"
    with closing(DirectoryRepair(tmp_path, "c", 1)) as repair:
        assert (tmp_path / "log/data.mdb.damaged").exists()
        repair.log.patch({30: good})
        assert [at for at in range(1, 1100) if not repair.log.sound_record(at)] == []


def test_an_old_entry_that_stays_damaged_is_reported(tmp_path):
    written(tmp_path).close()
    garble(tmp_path, b"entry 5;")
    assert accept_loss(tmp_path, pytest.fail) == (20, False, 5)


@pytest.mark.parametrize("obstacle", ["", "older rules", "missing segment"])
def test_the_archive_is_taken_back_whole_or_not_at_all(tmp_path, obstacle):
    with written(tmp_path) as data:  # its only snapshot is then too old
        data.meta.put_many({REPLAYABLE_KEY: b"" if obstacle == "older rules" else b"1"})
        for before in (5, 9, 13):
            list(prune(data, before))
    if obstacle == "missing segment":
        (tmp_path / "archive/log-5-8.gz").unlink()
    with closing(DirectoryRepair(tmp_path, "c", 1)) as repair:
        repair.try_archive()
        assert (repair.log.base[0], repair.is_whole) == ((12, False) if obstacle else (0, True))
