"""The releases, built from git history, for tests that run one beside this build.

`LOCKSTEP_RELEASED_BUILD` may name checkouts that are built already, separated by colons.
"""

from __future__ import annotations

import compileall
import fcntl
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.effort import THOROUGH
from tests.tidy_source import PACKAGES

ROOT = Path(__file__).parents[1]


class Release(NamedTuple):
    commit: str
    rules: int
    implied_edition: str  # of its venues that name none


RELEASES = {
    "0.1.0": Release("91856c86a494675c58a24d202c2f469c3938c75a", 8, "0.2"),
    "0.2.0": Release("44270c765f54457c9ca6bf8be2aff7043bf6f7e7", 9, "0.2"),
    "0.3.0": Release("76a5a99f6e96a0c27172134f2ed70463eed3503a", 10, "0.3"),
    "0.4.0": Release("bee76df02a27bf84d6258d683025121c45c7368c", 11, "0.3"),
    "0.5.0": Release("759284c8d2edc7651805abcddea8d5df968c22bb", 12, "0.3"),
}
WITH_EXEMPTIONS = ("0.1.0", "0.2.0", "0.3.0")
"""Only these releases have Python names that were removed or changed."""


def given_tree(release):
    """The release's checkout in `LOCKSTEP_RELEASED_BUILD`, if it is there."""
    for given in filter(None, os.environ.get("LOCKSTEP_RELEASED_BUILD", "").split(os.pathsep)):
        if f'__version__ = "{release}"' in Path(given, "exchange", "__init__.py").read_text():
            return Path(given).resolve()
    return None


def released_tree(release):
    """Its Python engine gives the same bytes, so only a thorough run compiles the native one."""
    return given_tree(release) or _built_tree(release, "0" if THOROUGH else None)


def optimised_tree(release):
    """The release as users build it. Never time the one of `released_tree`."""
    given = given_tree(release)
    return given if given and _is_optimised(given) else _built_tree(release, "3")


def _is_optimised(tree):
    """Without optimisation, the engine keeps hundreds of instances of `std::move` as functions."""
    modules = list(tree.glob("exchange/engine/native/_core*.so"))
    return modules and all(one.read_bytes().count(b"_ZSt4move") < 20 for one in modules)


def _built_tree(release, level):
    commit, suffix = RELEASES[release].commit, f"-O{level}" if level else "-python"
    tree = ROOT / "build" / f"release-{commit[:7]}-{sys.implementation.cache_tag}{suffix}"
    tree.parent.mkdir(exist_ok=True)
    with tree.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not tree.exists():
            _build(commit, tree, level)
    return tree


def released_python(release):
    """The start of a command line that runs Python with the released packages."""
    return ("env", f"PYTHONPATH={released_tree(release)}", sys.executable, "-P", "-B")


def released_serve(release):
    """As `chaos.rig.process.SERVE`."""
    program = "from cli.exchange import main; main()"
    return (*released_python(release), "-c", program, "serve", "--config")


def _build(commit, tree, level):
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"git has no commit {commit[:7]} here; set LOCKSTEP_RELEASED_BUILD")
    with tempfile.TemporaryDirectory(dir=tree.parent) as temporary:
        work = Path(temporary, "tree")
        work.mkdir()
        subprocess.run(["tar", "x"], cwd=work, input=archive.stdout, check=True)
        if level:
            _compile(work, level)
        for package in PACKAGES:  # the released processes write no bytecode themselves
            compileall.compile_dir(work / package, quiet=1)
        work.rename(tree)


def _compile(tree, level):
    setup = tree / "setup.py"
    # Level 0 builds minutes faster. 0.1.0 has a literal, later releases a variable.
    setup.write_text(setup.read_text().replace('"-O3"', f'"-O{level}"'))
    build = [sys.executable, setup, "-q", "build_ext", "-i"]
    subprocess.run(build, cwd=tree, env=os.environ | {"LOCKSTEP_OPTIMIZE": level}, check=True)
