"""With real processes, a stuttering standby leaves the in-sync set and trading goes on."""

from __future__ import annotations

import pytest

from chaos.rig import shim
from chaos.runs import availability, report
from chaos.runs.availability import NodeFaultPlan
from chaos.runs.cluster_run import ClusterSummary


def test_only_gaps_over_200_ms_count_and_those_in_full():
    answered = [9.0, 10.1, 10.2, 11.2, 11.3, 13.0]
    assert availability.stalled_s(answered, 10.0, 11.8) == pytest.approx(1.0 + 0.5)


def test_the_table_says_how_many_faults_fit_into_five_nines():
    """A thousandth of a percent of 365.25 days is 315.6 s."""
    summary = ClusterSummary(1)
    summary.stalls_s["standby killed"] += [0.5, 1.5]
    summary.stalls_s["primary killed"] += [4.0]
    table = report.availability_table(summary)
    assert "n 2, mean 1.00 s, max 1.50 s" in table
    assert "157 faults a year" in table


@pytest.mark.slow
@pytest.mark.timeout(240)
@pytest.mark.skipif(bool(shim.missing()), reason=shim.missing())
def test_a_stuttering_standby_leaves_and_returns_and_nothing_is_lost(tmp_path):
    summary = availability.run(
        tmp_path / "run",
        seed=1,
        plans=[NodeFaultPlan("stutters", strikes_primary=False)],
        tell=print,
        fault_s=8,
        period_s=0,
        namespaces=False,
    )
    assert (summary.violations, list(summary.stalls_s)) == ([], ["standby stutters"])
    logs = [path.read_text() for path in (tmp_path / "run").glob("nodes/*/*.log")]
    assert any("left: it acknowledges late" in log for log in logs)
