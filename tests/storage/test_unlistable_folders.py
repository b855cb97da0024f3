"""A folder that cannot be listed does not count as empty."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from exchange.services.runtime.history.files import LocalFiles
from storage.archive import ArchiveChild, ArchiveError, archived
from storage.archive_gap import gaps
from storage.data_directory import archive_path
from storage.presence import files_below, glob
from storage.snapshots import deleted_as_foreign


@pytest.fixture
def break_listing(monkeypatch):
    """Make a folder's listing fail, while `stat` still answers from the kernel's cache."""

    def broken(folder, number):
        scandir = os.scandir

        def failing(path):
            if not isinstance(path, int) and Path(path) == folder:
                raise OSError(number, os.strerror(number), str(path))
            return scandir(path)

        monkeypatch.setattr(os, "scandir", failing)

    return broken


@pytest.fixture
def tree(tmp_path):
    for name in (
        "a/one.mdb",
        "a/deep/two.mdb",
        "b/.dot",
        "b/ONE.MDB",
        "lost+found/one.mdb",
        "c",
    ):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "link").symlink_to("a")
    return tmp_path


@pytest.mark.parametrize("pattern", ["*", "*/*", "*/*.mdb", "a/*/two.mdb", "[ab]", "?", "none/*"])
def test_a_sound_disk_is_listed_as_pathlib_lists_it(tree, pattern):
    assert sorted(glob(tree, pattern)) == sorted(tree.glob(pattern))


def test_all_files_are_listed_or_the_error_is_raised(tree, break_listing):
    assert files_below(tree) == sorted(path for path in tree.rglob("*") if path.is_file())
    break_listing(tree / "a/deep", errno.EIO)

    with pytest.raises(OSError, match="Input/output error"):
        files_below(tree)


def test_a_subfolder_is_skipped_only_if_it_is_forbidden(tree, break_listing):
    break_listing(tree / "lost+found", errno.EACCES)
    assert sorted(glob(tree, "*/*.mdb")) == [tree / "a/one.mdb", tree / "link/one.mdb"]
    break_listing(tree / "b", errno.EIO)

    with pytest.raises(OSError, match="Input/output error"):
        glob(tree, "*/*.mdb")


@pytest.mark.parametrize("number", [errno.EIO, errno.EACCES])
@pytest.mark.parametrize("listing", [archived, gaps, deleted_as_foreign])
def test_stored_files_are_listed_or_the_error_is_raised(tmp_path, break_listing, listing, number):
    assert not listing(tmp_path / "missing")
    break_listing(tmp_path, number)

    with pytest.raises(OSError, match=os.strerror(number)):
        listing(tmp_path)


def test_an_upload_raises_the_error_that_a_node_turns_into_an_alarm(tmp_path, break_listing):
    break_listing(archive_path(tmp_path), errno.EACCES)

    with pytest.raises(ArchiveError, match="Permission denied"):
        ArchiveChild(tmp_path).upload(9, "s3://bucket", "http://127.0.0.1:1", "")


@pytest.mark.parametrize("number", [errno.EIO, errno.EACCES])
def test_the_history_does_not_leave_out_a_day(tmp_path, break_listing, number):
    (day := tmp_path / "trades/date=2026-03-09").mkdir(parents=True)
    break_listing(day, number)

    with pytest.raises(OSError, match=os.strerror(number)):
        LocalFiles(tmp_path).names("trades")
