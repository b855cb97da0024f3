"""Which tests a change selects, and which commit it starts from."""

from __future__ import annotations

from pathlib import PurePosixPath

import pytest

from tests.changes import affected_files, base_commit, changed_paths
from tests.git_history import commit, git
from tests.tiers import list_test_files

SUITE = {
    "cli/test_verbs.py": "from exchange.errors import check",
    "compatibility/test_venues.py": "",
    "e2e/test_clearing_kills.py": "from tests import node_rig",
    "e2e/test_pages.py": 'PAGE = "docs/reference/backup.md"',
    "exchange/engine/test_book.py": "",
    "exchange/services/clearing/test_netting.py": "from tests.node_rig import node",
    "golden/test_bytes.py": "from tests.golden.session import play",
    "golden/session.py": "from tests.fuzz import (\n    course,\n    steps,\n)",
    "fuzz/steps.py": "",
    "storage/test_wal.py": "",
}


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ("exchange/services/clearing/assets/splits.py", {"clearing_kills", "netting"}),
        ("exchange/engine/native/src/book.hpp", {"book", "bytes"}),
        ("storage/wal.py", {"wal"}),
        ("cli/commands/local/up.py", {"verbs"}),
        ("exchange/errors.py", {"verbs"}),
        ("docs/reference/backup.md", {"pages"}),
        ("LICENSE", set()),
        ("tests/storage/test_wal.py", {"wal"}),
        ("tests/storage/test_deleted.py", set()),
        ("tests/node_rig.py", {"clearing_kills", "netting"}),
        ("tests/fuzz/steps.py", {"bytes"}),
        ("tests/guests/node_rig.py", set()),
        ("tests/exchange/conftest.py", {"book", "netting"}),
        ("tests/compatibility/0.4.0/killed.tar.xz", {"venues"}),
    ],
)
def test_a_changed_file_selects_its_tests(tmp_path, changed, expected):
    folder = tmp_path / "tests"
    for name, text in SUITE.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    files = list_test_files(folder)

    found = affected_files({PurePosixPath(changed)}, folder, files, {"exchange/engine": ["golden"]})

    assert {file.stem.removeprefix("test_") for file in found} == expected


def test_a_change_has_commits_edits_new_files_and_both_names_of_a_move(tmp_path):
    base = commit(tmp_path, "same.py", "edited.py", "from.py")
    (tmp_path / "from.py").rename(tmp_path / "to.py")
    commit(tmp_path, "committed.py")
    (tmp_path / "edited.py").write_text("")
    (tmp_path / "new file.py").write_text("")

    names = {path.stem for path in changed_paths(tmp_path, base)}

    assert names == {"from", "to", "committed", "edited", "new file"}


def test_without_a_base_a_change_starts_at_the_upstream_or_six_hours_back(tmp_path):
    first = commit(tmp_path, hour=0)
    assert base_commit(tmp_path, "") == first

    commits = {hour: commit(tmp_path, hour=hour) for hour in (1, 3, 8)}
    assert base_commit(tmp_path, "") == commits[1]

    git(tmp_path, "branch", "published")
    git(tmp_path, "branch", "--set-upstream-to=published")
    assert base_commit(tmp_path, "") == commits[1]

    commit(tmp_path, hour=9)
    assert base_commit(tmp_path, "") == commits[8]
    assert base_commit(tmp_path, "HEAD~2") == commits[3]


def test_an_unknown_base_is_refused(tmp_path):
    commit(tmp_path)

    with pytest.raises(pytest.UsageError, match="'mian' is not a commit"):
        base_commit(tmp_path, "mian")
