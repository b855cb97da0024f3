"""Find outside clients, servers and public test data.

A missing one skips the test with the reason, and fails it in CI.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.effort import IN_CI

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
    if not root or not Path(root, name).exists():
        missing(f"set LOCKSTEP_TEST_DATA to the folder that holds {name}")
    return Path(root, name).resolve()
