"""A pytest plugin that starts no test after `--minutes`, and lists those that it did not reach.

A test that has started runs to its end or to its own time limit. Runs that are given the same
`--began` share one deadline and one list.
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
    parser.addoption("--began", type=float, default=time.time(), help="from this Unix time")


def pytest_configure(config):
    if (minutes := config.getoption("minutes")) is not None:
        config.stash[DEADLINE] = config.getoption("began") + 60 * minutes


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if DEADLINE in item.config.stash and time.time() >= item.config.stash[DEADLINE]:
        pytest.skip(REASON)


def pytest_terminal_summary(terminalreporter, config):
    if DEADLINE not in config.stash:
        return
    skipped = terminalreporter.stats.get("skipped", ())
    test_ids = sorted(report.nodeid for report in skipped if report.longrepr[2].endswith(REASON))
    path = config.rootpath / LIST
    path.parent.mkdir(exist_ok=True)
    is_continued = path.exists() and path.stat().st_mtime >= config.getoption("began")
    with path.open("a" if is_continued else "w", encoding="utf-8") as file:
        file.writelines(f"{test_id}\n" for test_id in test_ids)
    if test_ids:
        terminalreporter.line(f"Not reached, by file; {LIST} names each test:")
    for name, count in Counter(test_id.partition("::")[0] for test_id in test_ids).items():
        terminalreporter.line(f"{count:5} {name}")
