"""The list of promises follows from the tests, and lint fails on a promise without one."""

from __future__ import annotations

import pytest

from tests.promises import LIST, problems, promises_page

MARKER = '@pytest.mark.promise("reference/backup.md", "Nothing is " "overwritten")\n'
TEST = "async def test_restore(): pass\n"


@pytest.fixture
def root(tmp_path):
    """A project with one promise, which is on its list."""
    files = {
        "docs/reference/backup.md": "# Backup and restore\n",
        "tests/test_backup.py": MARKER + TEST,
        LIST: "",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)
    assert problems(tmp_path) == [f"{LIST} is outdated: run make docs"]
    (tmp_path / LIST).write_text(promises_page(tmp_path))
    return tmp_path


def test_a_declared_promise_is_listed_under_its_page(root):
    assert problems(root) == []
    assert promises_page(root).endswith(
        "## [Backup and restore](../reference/backup.md)\n\n| Promise | Test |\n|---|---|\n"
        "| Nothing is overwritten | `tests/test_backup.py::test_restore` |\n"
    )


@pytest.mark.parametrize(
    "text",
    [
        "",
        TEST,
        f"{MARKER}@pytest.mark.xfail\n{TEST}",
        f'pytestmark = [pytest.mark.skip("later")]\n{MARKER}{TEST}',
    ],
)
def test_a_promise_that_loses_its_test_fails_also_after_make_docs(root, text):
    (root / "tests/test_backup.py").write_text(text)
    (root / LIST).write_text(promises_page(root))

    [problem] = problems(root)

    assert problem.startswith("no test guards the promise 'Nothing is overwritten' of reference/")


def test_a_promise_says_that_ci_leaves_its_test_out(root):
    (root / "tests/test_backup.py").write_text(f"pytestmark = pytest.mark.guests\n{MARKER}{TEST}")

    assert "test_restore` **Not in CI:** it needs Debian guests" in promises_page(root)


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (MARKER.replace("reference", "venue") + TEST, "there is no page 'venue/backup.md'"),
        (f'@pytest.mark.promise("It holds")\n{TEST}', "declare a promise with"),
        (f"{MARKER}def restore(): pass", "on a test function"),
        (f"pytestmark = {MARKER[1:]}{TEST}", "on a test function"),
    ],
)
def test_a_wrong_declaration_is_refused(root, text, error):
    (root / "tests/test_backup.py").write_text(text)

    with pytest.raises(SystemExit, match=error):
        problems(root)
