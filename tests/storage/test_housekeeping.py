"""A data directory's upkeep: clean-up after a failed open, disk space, index resets and pacing."""

from __future__ import annotations

from unittest import mock

import pytest

from storage import data_directory, disk_room, pacing
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError, DataDirectoryAccessError, EntryNotFoundError
from storage.event_layout import EventBatchRecord
from storage.index_reset import reset_index
from storage.memory import MemoryJournal
from tests.storage.store_rig import entries, open_descriptors, overwrite


@pytest.fixture
def path(tmp_path, flushed, monkeypatch):
    """A closed directory, made where an interrupted creation had left files."""
    monkeypatch.setattr("storage.wal.HALF_BYTES", 4096)
    for name in ("LOCKSTEP.creating", "keyring"):
        (tmp_path / name).touch()
    DataDirectory.open(tmp_path, create=True).close()
    flushed.clear()
    return tmp_path


def test_a_folder_with_only_the_services_settings_counts_as_empty(tmp_path):
    (tmp_path / "services.toml").touch()
    with DataDirectory.open(tmp_path, create=True) as data:
        assert data.journal.last_index == 0


def test_a_failed_open_releases_every_file(path):
    with (
        mock.patch.object(data_directory, "LmdbEventStore", side_effect=PermissionError),
        pytest.raises(DataDirectoryAccessError) as kept,
    ):
        DataDirectory.open(path, create=False)
    assert (str(path) in str(kept.value), open_descriptors(path)) == (True, [])


def test_any_damaged_metadata_is_found_at_opening(path):
    with DataDirectory.open(path, create=False) as data:
        overwrite(data.meta._env, "meta", b"never read", b"damaged")  # noqa: SLF001
    with pytest.raises(CorruptionError, match="never read"):
        DataDirectory.open(path, create=False)


def test_the_logs_size_counts_its_events_and_free_pages_go_only_without_readers(path):
    with DataDirectory.open(path, create=False) as data:
        data.journal.append(entries(1, 1))
        data.journal.settle()
        data.events.append([EventBatchRecord(1, 1, 1, b"", [(b"key", b"")])])
        env = data.meta._env  # noqa: SLF001
        assert data.log_bytes() == 3 * env.raw.stat()["psize"]
        with mock.patch.object(data_directory, "give_back") as give_back, env.read():
            data.give_back()
        give_back.assert_called_once_with(path / "index")
        with mock.patch.object(env, "room_bytes", return_value=-1):
            assert data.free_bytes() == 0


def test_the_ballast_comes_and_goes_at_its_limits(path, monkeypatch):
    monkeypatch.setattr(disk_room, "BALLAST_BYTES", 4096)
    monkeypatch.setattr(disk_room, "allocate", allocate := mock.Mock(wraps=disk_room.allocate))
    monkeypatch.setattr(disk_room, "free_bytes", free := mock.Mock(return_value=4095))
    with DataDirectory.open(path, create=False) as data:
        for free.return_value, allocations in [(8198, 0), (8199, 1), (8199, 1)]:
            data.take_in_ballast(reserve=7)
            assert allocate.call_count == allocations
    for free.return_value, is_kept in [(4096, True), (4095, False)]:
        DataDirectory.open(path, create=False).close()
        assert (path / "ballast").exists() == is_kept


def test_each_reset_flushes_its_new_index_and_numbers_the_old_one(path, flushed):
    (path / "index.new").mkdir()
    (path / "index.new/data.mdb").write_bytes(b"of an interrupted reset")
    assert [reset_index(path).name for _ in range(3)] == [f"index.aside-{n}" for n in (1, 2, 3)]
    assert (flushed[-2:], open_descriptors(path)) == ([path / "index.new", path], [])


def test_only_a_background_thread_pauses_after_each_slice(monkeypatch):
    monkeypatch.setattr(pacing, "time", clock := mock.Mock())
    monkeypatch.setattr(pacing, "SLICE_S", 10)
    clock.perf_counter.side_effect = [100, 109, 110, 200, 209, 210, 300]

    def pauses_before_each():
        return [clock.sleep.call_count for _ in pacing.paced(range(4))]

    assert pauses_before_each() == [0] * 4
    with pacing.background_thread("test") as thread:
        assert thread.submit(pauses_before_each).result() == [0, 0, 1, 1]


@pytest.mark.parametrize(("before", "bounds"), [(3, (3, 4)), (5, (0, 0))])
def test_the_journal_in_memory_names_its_bounds(before, bounds):
    journal = MemoryJournal()
    journal.append(entries(1, 4))
    journal.delete_prefix(before)
    for start, stop in [(2, 5), (4, 6)]:
        with pytest.raises(EntryNotFoundError) as error:
            next(journal.scan(start, stop))
        assert (error.value.first, error.value.last) == bounds
