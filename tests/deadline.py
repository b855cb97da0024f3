"""A pytest plugin that starts no test after `--minutes`, and lists those that it did not reach.

A test that has started runs to its end or to its own time limit.
"""

from __future__ import annotations

import time
from collections import Counter

import pytest

DEADLINE = pytest.StashKey[float]()
REASON = "not reached before the deadline"
LIST = "var/not-reached.txt"


def pytest_addoption(parser):
    parser.addoption("--minutes", type=float, help="start no test after so many minutes")


def pytest_configure(config):
    if (minutes := config.getoption("minutes")) is not None:
        config.stash[DEADLINE] = time.monotonic() + 60 * minutes


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if DEADLINE in item.config.stash and time.monotonic() >= item.config.stash[DEADLINE]:
        pytest.skip(REASON)


def pytest_terminal_summary(terminalreporter, config):
    if DEADLINE not in config.stash:
        return
    skipped = terminalreporter.stats.get("skipped", ())
    test_ids = sorted(report.nodeid for report in skipped if report.longrepr[2].endswith(REASON))
    path = config.rootpath / LIST
    path.parent.mkdir(exist_ok=True)
    path.write_text("".join(f"{test_id}\n" for test_id in test_ids), "utf-8")
    if test_ids:
        terminalreporter.line(f"Not reached, by file; {LIST} names each test:")
    for file, count in Counter(test_id.partition("::")[0] for test_id in test_ids).items():
        terminalreporter.line(f"{count:5} {file}")
