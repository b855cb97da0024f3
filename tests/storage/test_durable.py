"""The atomic file writer."""

from __future__ import annotations

import os
from unittest import mock

import pytest

from storage.durable import new_file, write_durably


def contents(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def test_the_content_is_flushed_before_the_rename_and_the_directory_after(tmp_path):
    path, flushed = tmp_path / "file", []

    with mock.patch.object(os, "fsync", lambda fd: flushed.append((os.fstat(fd), path.exists()))):
        write_durably(path, [b"a", b"b"], 0o400)

    assert flushed[0][0].st_size == 2
    assert [(stat.st_ino, exists) for stat, exists in flushed] == [
        (path.stat().st_ino, False),
        (tmp_path.stat().st_ino, True),
    ]
    assert path.stat().st_mode & 0o777 == 0o400


def test_a_failure_leaves_the_old_file_and_nothing_else(tmp_path):
    (tmp_path / "file").write_bytes(b"old")
    (tmp_path / "file.partial").write_bytes(b"of a crash")

    with pytest.raises(ValueError, match="non-hexadecimal"):
        write_durably(tmp_path / "file", map(bytes.fromhex, ["00", "zz"]))

    assert contents(tmp_path) == {"file": b"old"}


def test_racing_writers_do_not_mix_and_a_secret_is_private_from_the_start(tmp_path):
    with new_file(tmp_path / "file", 0o600) as last, new_file(tmp_path / "file") as first:
        last.write(b"last")
        first.write(b"the first")
        assert os.fstat(last.fileno()).st_mode & 0o077 == 0

    assert contents(tmp_path) == {"file": b"last"}


def test_a_file_that_must_not_be_overwritten_stays(tmp_path):
    with new_file(tmp_path / "key", overwrite=False) as file:
        file.write(b"first")
    with pytest.raises(FileExistsError), new_file(tmp_path / "key", overwrite=False) as file:
        file.write(b"second")

    assert contents(tmp_path) == {"key": b"first"}


@pytest.mark.parametrize(("mode", "is_kept"), [(0o700, True), (0o1777, False)])
def test_root_keeps_a_files_owner_unless_anybody_could_have_made_it(tmp_path, mode, is_kept):
    (path := tmp_path / "key").touch()
    if os.geteuid() == 0:
        os.chown(path, 1000, 1000)
    tmp_path.chmod(mode)

    with mock.patch.object(os, "geteuid", return_value=0), mock.patch.object(os, "fchown") as give:
        write_durably(path, b"secret")

    assert give.called == is_kept


@pytest.mark.parametrize("owner", [(1000, 0), (0, 1000), (1000, 2000), (0, 0)])
def test_root_keeps_a_user_or_a_group_that_is_not_its_own(tmp_path, owner):
    (path := tmp_path / "key").touch()
    former = mock.Mock(st_mode=0o700, st_uid=owner[0], st_gid=owner[1])

    with (
        mock.patch.object(os, "geteuid", return_value=0),
        mock.patch.object(type(path), "stat", return_value=former),
        mock.patch.object(os, "fchown") as give,
    ):
        write_durably(path, b"secret")

    assert [call.args[1:] for call in give.call_args_list] == ([owner] if any(owner) else [])
