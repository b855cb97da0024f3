"""`make check-all` in whole and in parts, with a `make` that only notes its targets."""

from __future__ import annotations

import os
import shutil
import subprocess

import pytest

from tests.tidy_source import ROOT

MAKE = """#!/bin/sh
shift
case "$1" in setup | --jobs=2) exit ;; esac
echo "$*" >> targets
[ "$*" != "$FAILING" ]
"""


@pytest.fixture
def check_all(tmp_path):
    for script in ("tests/check-all", ".ci/stages"):
        (tmp_path / script).parent.mkdir()
        shutil.copy(ROOT / script, tmp_path / script)
    (tmp_path / "make").write_text(MAKE)
    (tmp_path / "make").chmod(0o755)

    def run(*, failing="", resume="", oldest=""):
        """Returns the targets that were made, and the output."""
        (tmp_path / "targets").write_text("")
        path = f"{tmp_path}:{os.environ['PATH']}"
        environment = {"PATH": path, "FAILING": failing, "RESUME": resume, "OLDEST": oldest}
        script = tmp_path / "tests/check-all"
        done = subprocess.run(script, env=environment, capture_output=True, text=True, check=False)
        lacks_root = os.geteuid() and not oldest
        assert done.returncode == (1 if failing or lacks_root else 0), done.stdout + done.stderr
        return sorted((tmp_path / "targets").read_text().splitlines()), done.stdout

    return run


@pytest.mark.parametrize("failing", ["test-full", "conformance", "fuzz-native", "sim SEEDS=1000"])
def test_a_resumed_run_repeats_only_what_has_not_passed(check_all, failing):
    """The names of other stages begin with each of these."""
    everything, _ = check_all(failing=failing)

    assert check_all(failing=failing, resume="1")[0] == [failing]
    repeated, output = check_all(resume="1")
    assert repeated == [failing]
    assert output.count("(earlier, at ") == len(everything) - 1
    assert check_all()[0] == everything


def test_the_oldest_part_takes_turns_with_all_others(check_all):
    everything, _ = check_all()

    turns = [check_all(oldest="1")[0] for _ in everything]

    assert sorted(turns) == [[part] for part in everything]
    assert check_all(oldest="1")[0] == turns[0]


def test_a_part_that_failed_is_due_until_it_passes(check_all):
    part = "chaos ARGS=cluster --faults 50"
    check_all()
    check_all(failing=part)

    assert check_all(failing=part, oldest="1")[0] == [part]
    assert check_all(oldest="1")[0] == [part]
    assert check_all(oldest="1")[0] != [part]
