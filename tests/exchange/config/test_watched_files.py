"""What counts as a change of a file, and when."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from exchange.config.watched_files import WatchedFiles


def _replaced(path: Path) -> None:
    other = path.with_name("other")
    other.write_bytes(path.read_bytes())
    other.replace(path)


@pytest.mark.parametrize(
    "change",
    [
        lambda path: path.write_text("b"),
        _replaced,
        lambda path: path.unlink(),
        lambda path: path.chmod(0o640),  # content and time of change stay, but it can be read now
    ],
)
def test_a_change_is_told_once(tmp_path: Path, change: Callable[[Path], None]) -> None:
    path = tmp_path / "a"
    path.write_text("a")
    path.chmod(0o600)
    files = WatchedFiles(path, "")
    assert not files.changed()

    change(path)

    assert files.changed()
    assert not files.changed()


def test_files_settle_once_nothing_moved_for_a_whole_look(tmp_path: Path) -> None:
    paths = [tmp_path / "a", tmp_path / "b"]
    files = WatchedFiles(*paths)
    told = []
    for path in paths:
        path.write_text("new")
        told.append(files.settled())
    told += [files.settled(), files.settled()]

    assert told == [False, False, True, False]
