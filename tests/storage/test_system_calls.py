"""The thin wrappers of system calls: directories, the directory lock, /proc and fallbacks."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import resource
import signal
import stat
from types import SimpleNamespace
from unittest import mock

import pytest

from storage import lock, platform
from storage.data_directory import DataDirectory
from storage.durable import copy_durably, make_directory, move_durably, write_durably
from storage.errors import DataDirectoryBusyError
from tests.storage.store_rig import entries, open_descriptors


@pytest.fixture
def no_umask():
    former = os.umask(0)
    yield
    os.umask(former)


@pytest.fixture
def proc(tmp_path, monkeypatch):
    monkeypatch.setattr(platform, "PROC", tmp_path)
    (tmp_path / "self").mkdir()
    return tmp_path


def mode_of(path):
    return stat.S_IMODE(path.stat().st_mode)


@pytest.mark.usefixtures("no_umask")
def test_each_new_directory_is_flushed_in_its_parent(tmp_path, flushed):
    for _ in range(2):
        make_directory(tmp_path / "a/b", 0o700)
    assert flushed == [tmp_path, tmp_path / "a"]
    assert (mode_of(tmp_path / "a"), mode_of(tmp_path / "a/b")) == (0o777, 0o700)
    assert open_descriptors(tmp_path) == []


@pytest.mark.parametrize(("target", "folders"), [("a/new", ["a"]), ("new", ["", "a"])])
def test_a_move_flushes_the_new_name_first(tmp_path, flushed, target, folders):
    (tmp_path / "a/old").mkdir(parents=True)
    move_durably(tmp_path / "a/old", tmp_path / target)
    assert (tmp_path / target).is_dir()
    assert flushed == [tmp_path / folder for folder in folders]


@pytest.mark.usefixtures("no_umask", "flushed")
def test_a_file_gets_the_permissions_of_the_umask_or_of_its_source(tmp_path):
    write_durably(tmp_path / "source", b"content")
    assert mode_of(tmp_path / "source") == 0o666
    (tmp_path / "source").chmod(0o440)
    copy_durably(tmp_path / "source", tmp_path / "copy")
    assert ((tmp_path / "copy").read_bytes(), mode_of(tmp_path / "copy")) == (b"content", 0o440)


@pytest.mark.usefixtures("no_umask")
def test_a_new_data_directory_is_flushed_closed_to_others_and_released(tmp_path, flushed):
    path = tmp_path / "data"
    with DataDirectory.open(path, create=True) as data:
        last_flushes = [one for one in flushed if one.is_dir()][-4:]
        data.journal.append(entries(1, 1))
        data.journal.truncate_suffix(1, path / "other", "why")
    assert last_flushes == [path / "log", path / "index", path, tmp_path]
    assert {mode_of(one) for one in path.glob("**/")} == {0o750}
    files = [path / "lock", *path.glob("log/*"), *path.glob("index/*")]
    assert {mode_of(one) for one in files} == {0o640}
    assert open_descriptors(tmp_path) == []


def test_the_lock_names_its_holder_until_the_next_one(tmp_path):
    assert (lock.is_held(tmp_path), lock.holder(tmp_path)) == (False, 0)
    (tmp_path / "lock").write_text("longer than any pid")
    assert (lock.is_held(tmp_path), lock.holder(tmp_path)) == (False, 0)
    held = lock.DirectoryLock.acquire(tmp_path)
    assert (tmp_path / "lock").read_text() == f"{os.getpid()}\n"
    assert lock.is_held(tmp_path)
    held.release()
    assert (lock.is_held(tmp_path), open_descriptors(tmp_path)) == (False, [])


def test_the_lock_is_tried_five_times_and_no_failure_leaves_its_file_open(tmp_path, monkeypatch):
    monkeypatch.setattr(lock, "time", clock := mock.Mock())
    with mock.patch.object(fcntl, "flock", side_effect=[BlockingIOError] * 4 + [None]):
        lock.DirectoryLock.acquire(tmp_path).release()
    assert clock.sleep.call_count == 4
    with (
        mock.patch.object(fcntl, "flock", side_effect=BlockingIOError),
        pytest.raises(DataDirectoryBusyError),
    ):
        lock.DirectoryLock.acquire(tmp_path)
    with (
        mock.patch.object(os, "pwrite", side_effect=PermissionError),
        pytest.raises(PermissionError),
    ):
        lock.DirectoryLock.acquire(tmp_path)
    assert open_descriptors(tmp_path) == []


@pytest.mark.parametrize("has_fallocate", [True, False])
def test_space_is_reserved_with_or_without_fallocate(tmp_path, monkeypatch, has_fallocate):
    if not has_fallocate:
        monkeypatch.delattr(os, "posix_fallocate")
    with (tmp_path / "file").open("wb") as file:
        platform.allocate(file.fileno(), 5000)
    assert (tmp_path / "file").read_bytes() == bytes(5000)


def test_a_hole_that_cannot_be_punched_raises_the_systems_error(tmp_path):
    (tmp_path / "file").write_bytes(b"content")
    with (tmp_path / "file").open("rb") as file:
        with pytest.raises(OSError, match=os.strerror(errno.EBADF)):
            platform.punch_hole(file.fileno(), 0, 1)
        with (
            mock.patch.object(ctypes, "CDLL", return_value=object()),
            pytest.raises(OSError, match=os.strerror(errno.ENOTSUP)),
        ):
            platform.punch_hole(file.fileno(), 0, 1)


def test_the_whole_file_is_dropped_from_the_page_cache():
    with mock.patch.object(os, "posix_fadvise") as advise:
        platform.drop_cached_pages(7)
    advise.assert_called_once_with(7, 0, 0, os.POSIX_FADV_DONTNEED)


def test_private_memory_is_resident_minus_shared_or_else_the_peak(proc, monkeypatch):
    for name, size in [("linux", 5 * 1024), ("darwin", 5)]:
        monkeypatch.setattr(platform, "sys", SimpleNamespace(platform=name))
        with mock.patch.object(resource, "getrusage", return_value=SimpleNamespace(ru_maxrss=5)):
            assert platform.resident_bytes() == size
    (proc / "self/statm").write_text("100 30 10 1 0 50 0\n")
    assert platform.resident_bytes() == 20 * resource.getpagesize()


def test_process_facts_are_read_from_proc(proc):
    for pid, state in [("self", "R"), (2, "S"), (3, "Z")]:
        (proc / f"{pid}/fd").mkdir(parents=True)
        (proc / f"{pid}/stat").write_text(f"{pid} (an (odd) name) {state} 1 1")
    (proc / "2/fd/0").symlink_to("/some/file")
    (proc / "sys/net/ipv4").mkdir(parents=True)
    (proc / "sys/net/ipv4/ip_local_port_range").write_text("32768\t60999\n")
    platform.name_process("node")
    assert [platform.has_exited(pid) for pid in (2, 3, 4)] == [False, True, True]
    assert list(map(str, platform.open_files(2))) == ["/some/file"]
    assert (platform.first_ephemeral_port(), (proc / "self/comm").read_text()) == (32768, "node")


@pytest.mark.parametrize(
    ("calls", "cores"),
    [
        ({"sched_getaffinity": {0: {2, 5}}.get}, 2),
        ({"cpu_count": lambda: 8}, 8),
        ({"cpu_count": lambda: None}, 1),
    ],
)
def test_usable_cores_prefer_the_affinity(monkeypatch, calls, cores):
    monkeypatch.setattr(platform, "os", SimpleNamespace(**calls))
    assert platform.usable_cores() == cores


@pytest.mark.parametrize(("parent", "kills"), [(5, []), (6, [mock.call(9, signal.SIGKILL)])])
def test_a_child_ends_with_its_parent_even_if_that_is_gone_already(monkeypatch, parent, kills):
    system = mock.Mock(getppid=lambda: 5, getpid=lambda: 9)
    monkeypatch.setattr(platform, "os", system)
    with mock.patch.object(ctypes, "CDLL") as library:
        platform.die_with_parent(parent)
    option, number = library.return_value.prctl.call_args.args
    assert (option, number.value, system.kill.mock_calls) == (1, signal.SIGKILL, kills)


def test_a_lower_priority_is_set_for_the_session_once_the_kernel_allows(monkeypatch):
    proc = mock.MagicMock()
    write = (proc / "self/autogroup").write_text
    write.side_effect = [BlockingIOError, None]
    with mock.patch.multiple(platform, PROC=proc, os=mock.Mock(nice=lambda by: 2 + by)):
        monkeypatch.setattr(platform, "time", clock := mock.Mock())
        platform.lower_priority(10)
    assert (write.mock_calls, clock.sleep.call_count) == ([mock.call("12")] * 2, 1)
