"""Find the test files that a change affects.

| A changed | Selects |
|---|---|
| test file | itself |
| `conftest.py` or data file below `tests/` | the tests of its folder |
| source file | the area of its package, such as `clearing`, and those in `[changes.areas]` |
| helper below `tests/` | the test files that use it, also through other helpers |
| other file, such as a lone module or a page | the test files that import or name it |
"""

from __future__ import annotations

import re
import subprocess
from pathlib import PurePosixPath

import pytest

RECENT_S = 6 * 3600
"""Without a base commit or an upstream branch, the change is the commits of this time."""
CONTAINERS = ("exchange/services", "exchange", ".")
"""Each package directly in one of these is an area."""


def is_in_area(file, area):
    """Whether a test file has the area as a folder, or as a word of its name."""
    return area in file.parent.parts or f"_{area}_" in f"{file.stem}_"


def _git(root, *arguments):
    done = subprocess.run(
        ["git", *arguments], cwd=root, capture_output=True, text=True, check=False
    )
    return None if done.returncode else done.stdout.strip()


def base_commit(root, given):
    """The commit that the work tree is compared with. `given` may be empty."""
    head = _git(root, "rev-parse", "--verify", "HEAD")
    if head is None:
        raise pytest.UsageError(f"{root} has no git history to find changes in; use a clone")
    if given:
        commit = _git(root, "rev-parse", "--verify", "--end-of-options", f"{given}^{{commit}}")
        if commit is None:
            raise pytest.UsageError(f"{given!r} is not a commit; give one such as SINCE=HEAD~3")
        return commit
    fork = _git(root, "merge-base", "HEAD", "@{upstream}")
    if fork not in {None, head}:
        return fork
    before = int(_git(root, "log", "-1", "--format=%ct")) - RECENT_S
    older = _git(root, "rev-list", "-1", f"--min-age={before}", "HEAD")
    return older or _git(root, "rev-list", "-1", "--max-parents=0", "HEAD")


def changed_paths(root, base):
    """Also those that are not committed, and both names of a moved file."""
    tracked = _git(root, "diff", "--name-only", "--no-renames", "-z", base, "--")
    new = _git(root, "ls-files", "--others", "--exclude-standard", "-z")
    return {PurePosixPath(name) for name in f"{tracked}\0{new}".split("\0") if name}


def _areas_of(path, further_areas):
    container = next(name for name in CONTAINERS if path.is_relative_to(name))
    packages = path.relative_to(container).parent.parts[:1]
    further = [further_areas.get(str(folder), ()) for folder in path.parents]
    return set(packages).union(*further)


def _uses(text, path):
    """Whether the text of a file imports the path, or names it."""
    if path.suffix != ".py":
        return path.name in text
    *package, module = (path.parent if path.stem == "__init__" else path.with_suffix("")).parts
    if module not in text:
        return False
    prefix = re.escape(".".join(package))
    name = re.escape(module)
    forms = (
        rf"{prefix}\.{name}\b",
        rf"from {prefix} import (\([^)]*|.*)\b{name}\b",
        rf"\n(from|import) {name}\b",  # in a script, from its own folder
        rf'{name}\.py"',
    )
    return any(re.search(form, text) for form in forms)


def _with_users(paths, folder):
    """The paths, and the helpers of the tests that use a changed helper, however indirectly."""
    helpers = {
        PurePosixPath(path.relative_to(folder.parent)): path.read_text("utf-8")
        for path in folder.rglob("*.py")
        if not path.name.startswith("test_")
    }
    found = [path for path in paths if path in helpers]
    for path in found:
        if path.name != "conftest.py":
            found += [x for x, text in helpers.items() if _uses(text, path) and x not in found]
    return {*paths, *found}


def affected_files(paths, folder, files, further_areas):
    """Those of the test `files` in `folder` that changes to the paths affect."""
    known_areas = {name for file in files for name in file.parent.parts}
    areas = set()
    folders = set()
    used = set()
    for path in _with_users(paths, folder):
        if not path.is_relative_to("tests"):
            own_areas = _areas_of(path, further_areas) & known_areas
            areas |= own_areas
            if not own_areas:
                used.add(path)
        elif path.name == "conftest.py":
            folders.add(path.parent)
        elif path.suffix == ".py" or path.parent.name == "tests":
            used.add(path)
        else:
            folders.add(PurePosixPath(*path.parts[:2]))

    def is_affected(file):
        path = PurePosixPath("tests", file)
        if path in paths or folders.intersection(path.parents):
            return True
        if any(is_in_area(file, area) for area in areas):
            return True
        text = (folder / file).read_text("utf-8")
        return any(_uses(text, one) for one in used)

    return list(filter(is_affected, files))
