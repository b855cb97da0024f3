"""Find outside clients, servers and public test data.

A missing one skips the test with the reason, and fails it in CI. CI can install programs but not
the data, so it also skips the tests of a data folder that is absent. A thorough run never does.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.effort import IN_CI, THOROUGH

JUDGES = Path(__file__).parents[2] / ".judges"


def missing(reason):
    (pytest.fail if IN_CI else pytest.skip)(reason)


def judge_python(*modules):
    """The interpreter of the judges' environment, which must have these top-level modules."""
    python = JUDGES / "venv/bin/python"
    probe = "import importlib.util as u, sys; sys.exit(not all(map(u.find_spec, sys.argv[1:])))"
    if not python.exists() or subprocess.call([python, "-I", "-c", probe, *modules]):
        missing(f"{', '.join(modules)} not installed: run make conformance")
    return python


def bot_program(name, program):
    """A program of a trading client that has an environment of its own."""
    if not (found := JUDGES / name / "bin" / program).exists():
        missing(f"{name} is not installed: run make bots")
    return found


def program(name, *folders):
    """A program among the judges, in one of `folders`, or on PATH."""
    places = [JUDGES / "conda/bin", JUDGES / "venv/bin", *folders, os.environ["PATH"]]
    found = shutil.which(name, path=os.pathsep.join(map(str, places)))
    if found is None:
        missing(f"{name} is not installed: see tests/conformance/needs")
    return Path(found)


def public_data(name):
    """A file or folder of the public test data."""
    root = os.environ.get("LOCKSTEP_TEST_DATA")
    folder = name.partition("/")[0]
    if not root or not Path(root, folder).is_dir():
        (missing if THOROUGH else pytest.skip)(
            f"LOCKSTEP_TEST_DATA has no folder {folder}/; docs/internals/testing.md has its source"
        )
    if not Path(root, name).exists():
        missing(f"{root} lacks {name}; docs/internals/testing.md has its source")
    return Path(root, name).resolve()
