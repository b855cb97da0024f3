"""Find the test files that a change affects.

| A changed | Selects |
|---|---|
| test file | itself |
| `conftest.py` or data file below `tests/` | the tests of its folder |
| source file | the area of its package, such as `clearing`, and those in `[changes.areas]` |
| other file: a rig, a lone module, a page | the test files that import or name it |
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


def _mention(path):
    """A pattern for the text of a test file that uses the path."""
    if path.suffix != ".py":
        return rf"\b{re.escape(path.name)}\b"
    module = path.parent.name if path.stem == "__init__" else path.stem
    return rf"(?m)^ *(from|import) .*\b{re.escape(module)}\b|\b{re.escape(path.name)}\b"


def affected_files(paths, folder, files, further_areas):
    """Those of the test `files` in `folder` that changes to the paths affect."""
    known_areas = {name for file in files for name in file.parent.parts}
    areas = set()
    folders = set()
    mentions = set()
    for path in paths:
        if not path.is_relative_to("tests"):
            own_areas = _areas_of(path, further_areas) & known_areas
            areas |= own_areas
            mentions |= set() if own_areas else {_mention(path)}
        elif path.name == "conftest.py":
            folders.add(path.parent)
        elif path.suffix == ".py" or path.parent.name == "tests":
            mentions.add(_mention(path))
        else:
            folders.add(PurePosixPath(*path.parts[:2]))

    def is_affected(file):
        path = PurePosixPath("tests", file)
        if path in paths or folders.intersection(path.parents):
            return True
        if any(is_in_area(file, area) for area in areas):
            return True
        text = (folder / file).read_text("utf-8")
        return any(re.search(pattern, text) for pattern in mentions)

    return list(filter(is_affected, files))
