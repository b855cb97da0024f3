"""A pytest plugin that lists the tests with the most CPU time. It never fails a run.

A test is charged for its fixtures, for all threads, and for child processes that were waited for.
The figure is the property `cpu_s` in `--junitxml`.
"""

from __future__ import annotations

import resource

import pytest

BUDGET_S = 2.0
"""Of one quick test."""

LISTED = 10
STARTED = pytest.StashKey[float]()


def cpu_s():
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item):
    item.stash[STARTED] = cpu_s()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item, call):
    if call.when == "teardown":
        item.user_properties.append(("cpu_s", round(cpu_s() - item.stash[STARTED], 3)))


def pytest_terminal_summary(terminalreporter):
    costs = [
        (value, report.nodeid)
        for reports in terminalreporter.stats.values()
        for report in reports
        for name, value in getattr(report, "user_properties", ())
        if name == "cpu_s"
    ]
    over = sorted((cost for cost in costs if cost[0] > BUDGET_S), reverse=True)
    terminalreporter.line(
        f"CPU time: {sum(seconds for seconds, _ in costs):.0f} s; "
        f"{len(over)} over a quick test's budget of {BUDGET_S:g} s"
    )
    for seconds, name in over[:LISTED]:
        terminalreporter.line(f"{seconds:7.1f} s  {name}")
