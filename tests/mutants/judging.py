"""Run CI's tests in a copy of the checkout, and find one that a fault makes fail."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
import uuid
from collections import defaultdict
from contextlib import ExitStack, suppress
from pathlib import PurePosixPath
from typing import NamedTuple

import psutil
import pytest

from tests.changes import is_in_area

CI_TIERS = ("--tier=quick", "--tier=rest", "--tier=required")
CI_SEED = "--randomly-seed=1"
FIRST_BATCH = 20
"""Tests in a fault's first run. Each run imports its files, so later ones are larger."""
HUNG_SECONDS = 30
"""A test counts as hung after four times its normal duration plus this many seconds."""


class Outcome(NamedTuple):
    passed: dict[str, float]  # seconds, by test
    failed: list[str]


class NotRun(SystemExit):
    """pytest ended before its first test."""


def environment(tree, **settings):
    """Child processes of a test import the copy too. This module is its plugin."""
    options = f"{CI_SEED} -p tests.mutants.judging"
    outcomes = str(tree / "outcomes.jsonl")
    return (
        os.environ
        | settings
        | {
            "PYTHONPATH": str(tree),
            "PYTEST_ADDOPTS": options,
            "LOCKSTEP_OUTCOMES": outcomes,
        }
    )


class Recorder:
    def __init__(self, path):
        self.path = path

    def pytest_runtest_logreport(self, report):
        with open(self.path, "a", encoding="utf-8") as file:  # noqa: PTH123 - tests patch Path
            file.write(json.dumps([report.nodeid, report.outcome, report.duration]) + "\n")

    def pytest_collectreport(self, report):
        if report.failed:
            report.duration = 0
            self.pytest_runtest_logreport(report)


def pytest_configure(config):
    # Both settings go, so that no worker records anything or needs this plugin.
    if path := os.environ.pop("LOCKSTEP_OUTCOMES", None):
        os.environ["PYTEST_ADDOPTS"] = CI_SEED
        config.pluginmanager.register(Recorder(path))


def _end_processes_of(run_id):
    """A test that was cut off leaves its nodes running, some of them in sessions of their own."""
    for process in psutil.process_iter(["environ"]):
        if (process.info["environ"] or {}).get("LOCKSTEP_MUTANTS_RUN") == run_id:
            with suppress(psutil.NoSuchProcess):
                process.kill()


def run(tree, command, **settings):
    """Run a command that runs pytest. Its output goes to pytest.log in the copy."""
    path = tree / "outcomes.jsonl"
    path.write_text("")
    run_id = uuid.uuid4().hex
    with (tree / "pytest.log").open("w") as log, ExitStack() as cleanup:
        cleanup.callback(_end_processes_of, run_id)
        status = subprocess.call(
            command,
            cwd=tree,
            env=environment(tree, LOCKSTEP_MUTANTS_RUN=run_id, **settings),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )
    reports = [json.loads(line) for line in path.read_text("utf-8").splitlines()]
    if status and (not reports or status == pytest.ExitCode.USAGE_ERROR):
        raise NotRun(f"the tests did not run; see {tree / 'pytest.log'}")
    not_passed = {test for test, outcome, _ in reports if outcome != "passed"}
    seconds = defaultdict(float)
    for test, _, duration in reports:
        if test not in not_passed:
            seconds[test] += duration
    return Outcome(seconds, [test for test, outcome, _ in reports if outcome == "failed"])


def run_tests(tree, tests, *options, **settings):
    """Run those of the tests that CI runs, up to the first failure. A crash is a failure."""
    (tree / "tests.txt").write_text("\n".join(tests), "utf-8")
    workers = (f"-n{min(2, len(tests))}", "--max-worker-restart=0")
    in_order = ("--maxschedchunk=1", "--randomly-dont-reorganize", "--exitfirst")
    command = [sys.executable, "-m", "pytest", *CI_TIERS, *workers, *in_order]
    command += [*options, "@tests.txt"]
    try:
        return run(tree, command, **settings)
    except NotRun:
        if "LOCKSTEP_MUTANT" not in settings:
            raise
        return Outcome({}, tests[:1])  # the fault breaks an import of pytest's plugins


def read_reached(path):
    """The tests that reached each switch, by its number."""
    reached = defaultdict(set)
    for line in path.read_text("utf-8", "replace").split("\n")[:-1]:
        number, _, test = line.partition(" ")
        reached[int(number)].add(test.rpartition(" (")[0])
    return reached


def likeliest_first(fault, seconds):
    """Order tests by their time, with a discount for each word of the fault's path in theirs.

    Each test of a file makes the file's next one dearer, so that many files get an early turn.
    """
    source = PurePosixPath(fault.file)
    words = {*source.parent.parts, source.stem} - {"exchange", "services", "src"}
    spent = defaultdict(float)
    costs = {}
    for test in sorted(seconds, key=lambda name: (seconds[name], name)):
        file = PurePosixPath(test.partition("::")[0])
        spent[file] += seconds[test] + 0.01
        costs[test] = (1 + spent[file]) / 4 ** sum(is_in_area(file, word) for word in words)
    return {test: seconds[test] for test in sorted(costs, key=costs.get)}


def hang_limit(seconds):
    """Options that end a hung worker. pytest-timeout cannot interrupt an endless loop in C++."""
    limit = HUNG_SECONDS + 4 * seconds
    return ("-o", f"faulthandler_timeout={limit}", "-o", "faulthandler_exit_on_timeout=true")


def _is_caused_by(tree, number, test, limit):
    """Whether a test, run alone, fails with the fault and passes without it."""
    fails_again = run_tests(tree, [test], *limit, LOCKSTEP_MUTANT=str(number)).failed
    return bool(fails_again) and not run_tests(tree, [test], *limit).failed


def find_failure(tree, number, tests, minutes):
    """The first of the tests that the fault makes fail, or None; and how many passed.

    `tests` has the seconds that each takes without the fault.
    """
    deadline = time.monotonic() + 60 * minutes
    waiting = list(tests)
    passed = 0
    size = FIRST_BATCH
    while waiting and (left := deadline - time.monotonic()) > 0:
        batch = waiting[:size]
        limit = hang_limit(max(tests[test] for test in batch))
        options = (*limit, f"--minutes={left / 60}")
        outcome = run_tests(tree, batch, *options, LOCKSTEP_MUTANT=str(number))
        passed += len(outcome.passed)
        if outcome.failed and _is_caused_by(tree, number, outcome.failed[0], limit):
            return outcome.failed[0], passed
        # A failure ends a run, so the rest of its batch is still to do.
        done = {*outcome.passed, outcome.failed[0]} if outcome.failed else set(batch)
        waiting = [test for test in waiting if test not in done]
        size *= 8
    return None, passed
