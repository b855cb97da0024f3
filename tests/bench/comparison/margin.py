"""The same orders from 200 accounts, without limits and with every risk check and fees."""

from __future__ import annotations

from tests.bench.comparison.replay import replays
from tests.bench.risk_workload import RiskWorkload
from tests.bench.workload import PlainWorkload

TITLE = "200 accounts in 100 instruments: CPU nanoseconds per command"


def contenders(_options, folder, _stack):
    found = {}
    for name, workload in ("no limits", PlainWorkload), ("margin", RiskWorkload):
        found |= replays(workload(1, 100, 1_000, 200).tape(50_000), folder / name, f", {name}")
    return found
