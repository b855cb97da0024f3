"""The LMDB wrapper: error translation, page checks, sizes and clean-up."""

from __future__ import annotations

import os
import resource
from types import SimpleNamespace
from unittest import mock

import lmdb
import pytest

from storage import env as env_module
from storage.commit_mark import read_mark
from storage.env import check_soundness, map_bytes_for, open_environment
from storage.errors import CorruptionError, DiskFaultError, OutOfResourcesError, StorageError
from storage.page_layout import KeyRange, LayoutError
from tests.storage.store_rig import open_descriptors, overwrite

GIB = 1 << 30


def fail_a_write(env, error):
    with env.write() as txn:
        txn.put(b"key", b"value", db=env.database("log"))
        raise error


@pytest.mark.parametrize(
    ("error", "raised"),
    [
        (KeyError("of the caller"), KeyError),
        (lmdb.CorruptedError("bad page"), CorruptionError),
        (OSError("no space"), DiskFaultError),
    ],
)
def test_a_failed_write_is_undone_and_only_a_disk_fault_stops_later_ones(log_env, error, raised):
    with pytest.raises(raised):
        fail_a_write(log_env, error)
    assert log_env.entries("log") == 0
    assert ("bad page" in log_env.page_damage) == (raised is CorruptionError)
    if raised is DiskFaultError:
        with pytest.raises(DiskFaultError, match="an earlier write failed"):
            log_env.sync()
    else:
        overwrite(log_env, "log", b"key", b"value")
        assert log_env.entries("log") == 1


def test_a_full_map_names_its_setting(log_env):
    assert "`log_map_bytes`" in str(log_env.fault(lmdb.MapFullError("full")))
    assert "map_bytes" not in str(log_env.fault(OSError("no space")))


def test_a_forced_flush_that_fails_is_a_disk_fault(log_env):
    raw = mock.Mock(**{"sync.side_effect": OSError("I/O error")})
    with mock.patch.object(log_env, "raw", raw), pytest.raises(DiskFaultError):
        log_env.sync()
    raw.sync.assert_called_once_with(force=True)


def test_each_commit_is_marked_and_a_mark_that_cannot_be_written_is_a_disk_fault(log_env):
    overwrite(log_env, "log", b"key", b"value")
    assert read_mark(log_env.path).txn_id == log_env.raw.info()["last_txnid"]
    with mock.patch.object(os, "pwrite", side_effect=OSError), pytest.raises(DiskFaultError):
        overwrite(log_env, "log", b"key", b"another")


def test_a_read_ends_with_its_block_and_translates_lmdb_errors(log_env):
    def fail():
        with log_env.read():
            assert log_env.has_readers()
            raise lmdb.PageNotFoundError("bad page")

    with pytest.raises(CorruptionError, match="bad page") as kept:
        fail()
    assert (kept.value.file, log_env.has_readers()) == (log_env.file, False)


def test_pinned_reads_do_not_see_later_writes(log_env):
    log_env.is_pinned = True
    assert log_env.entries("log") == 0
    overwrite(log_env, "log", b"key", b"value")
    assert log_env.entries("log") == 0


@pytest.mark.parametrize("dead_readers", [0, 1])
def test_a_read_that_finds_no_slot_is_retried_if_a_dead_reader_had_one(log_env, dead_readers):
    raw = mock.Mock(**{"reader_check.return_value": dead_readers})
    raw.begin.side_effect = [lmdb.ReadersFullError("full"), log_env.raw.begin()]
    with mock.patch.object(log_env, "raw", raw):
        if dead_readers:
            assert log_env.entries("log") == 0
        else:
            with pytest.raises(OutOfResourcesError, match="all reader slots"):
                log_env.entries("log")


def test_used_bytes_count_branch_leaf_and_overflow_pages(log_env):
    size = log_env.raw.stat()["psize"]
    overwrite(log_env, "meta", b"large", bytes(2 * size))  # a leaf, and three pages with the header
    for key in (b"a", b"b", b"c"):  # two leaves below a branch
        overwrite(log_env, "log", key, bytes(size // 3))
    assert (log_env.used_bytes("meta"), log_env.used_bytes("log")) == (4 * size, 3 * size)
    assert log_env.room_bytes() == (1 << 24) - 7 * size


def test_checked_pages_are_trusted_for_a_second_and_for_32_ranges(log_env, monkeypatch):
    layout, clock = mock.Mock(), mock.Mock()
    monkeypatch.setattr(env_module, "PageLayout", layout)
    monkeypatch.setattr(env_module, "time", clock)

    def is_checked(now, first, last=None):
        layout.reset_mock()
        clock.monotonic.return_value = now
        log_env.check_layout(1, [KeyRange("log", bytes([first]), bytes([last or first]))])
        return layout.return_value.check.called

    assert [is_checked(10, 1, 5), is_checked(10.5, 9), is_checked(10.75, 3)] == [True, True, False]
    assert [is_checked(11, 3), is_checked(11, 9)] == [True, False]
    assert all(is_checked(20, key) for key in range(33))
    assert [is_checked(20, 1), is_checked(20, 0)] == [False, True]


@pytest.mark.parametrize(
    ("disk", "limit", "size"),
    [
        (GIB, resource.RLIM_INFINITY, 64 * GIB),
        (100 * GIB, resource.RLIM_INFINITY, 200 * GIB),
        (9000 * GIB, resource.RLIM_INFINITY, 8192 * GIB),
        (100 * GIB, 80 * GIB, 10 * GIB),
    ],
)
def test_the_default_map_is_twice_the_disk_within_limits(tmp_path, monkeypatch, disk, limit, size):
    monkeypatch.setattr(
        os, "statvfs", lambda _: SimpleNamespace(f_blocks=disk // 512, f_frsize=512)
    )
    monkeypatch.setattr(resource, "getrlimit", lambda _: (limit, limit))
    assert map_bytes_for(tmp_path) == size


def test_a_default_map_is_halved_down_to_128_mib(tmp_path, monkeypatch):
    opener = mock.Mock(side_effect=lmdb.MemoryError("no address space"))
    monkeypatch.setattr(lmdb, "Environment", opener)
    monkeypatch.setattr(env_module, "map_bytes_for", lambda _: GIB)
    with pytest.raises(OutOfResourcesError):
        open_environment(tmp_path / "log", ["log"], create=True)
    assert [call.kwargs["map_size"] >> 20 for call in opener.mock_calls] == [1024, 512, 256, 128]


@pytest.mark.parametrize(
    ("error", "raised"),
    [
        (lmdb.InvalidError("not LMDB"), CorruptionError),
        (lmdb.ReadersFullError("full"), OutOfResourcesError),
        (PermissionError("denied"), StorageError),
    ],
)
def test_an_error_at_opening_is_damage_only_if_lmdb_says_so(tmp_path, monkeypatch, error, raised):
    monkeypatch.setattr(lmdb, "Environment", mock.Mock(side_effect=error))
    with pytest.raises(StorageError) as caught:
        open_environment(tmp_path / "log", ["log"], create=True)
    assert caught.type is raised


def test_the_options_are_the_documented_ones(log_env):
    flags = log_env.raw.flags()
    assert {name for name in flags if flags[name]} == {
        "subdir", "metasync", "sync", "readahead", "meminit", "lock",
    }  # fmt: skip
    assert log_env.raw.max_readers() == 126


def test_a_missing_database_is_not_created_and_no_file_stays_open(tmp_path):
    path = tmp_path / "log"
    open_environment(path, ["log"], create=True).close()
    (path / "commit-mark").unlink()
    for options in ({}, {"create": True, "readonly": True}):
        with pytest.raises(CorruptionError, match="a database is missing") as kept:
            open_environment(path, ["log", "other"], **options)
        assert (kept.value.file, open_descriptors(tmp_path)) == (str(path), [])
    reader = open_environment(path, ["log"], readonly=True)
    reader.close()
    assert (open_descriptors(tmp_path), read_mark(path)) == ([], None)


@pytest.mark.parametrize(("live", "pauses"), [(False, 0), (True, 4)])
def test_a_failed_check_is_retried_only_beside_a_running_node(tmp_path, monkeypatch, live, pauses):
    monkeypatch.setattr(env_module, "time", clock := mock.Mock())
    with pytest.raises(CorruptionError, match="the file is missing"):
        check_soundness(tmp_path, live=live)
    assert clock.sleep.call_count == pauses


def test_one_open_read_among_ended_ones_is_a_reader(log_env):
    readers = "pid thread txnid\n1 a -\n2 b 7\n"
    with mock.patch.object(log_env, "raw", mock.Mock(readers=lambda: readers)):
        assert log_env.has_readers()


def test_a_write_whose_pages_are_damaged_is_not_begun_and_blocks_no_other(log_env):
    commit = log_env.raw.info()["last_txnid"]
    with (
        mock.patch.object(log_env, "check_layout", side_effect=LayoutError("bad page")) as check,
        pytest.raises(CorruptionError, match="bad page"),
        log_env.write(KeyRange("log")),
    ):
        pytest.fail("the write began")
    check.assert_called_once_with(commit, (KeyRange("log"),))
    overwrite(log_env, "log", b"key", b"value")
