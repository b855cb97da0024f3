"""Clients of every gateway trade on through each kind of failover, and every order trades once."""

from __future__ import annotations

import pytest

from chaos.day import failover


@pytest.mark.promise(
    "README.md", "A failover rejects, loses and doubles no FIX, REST or OUCH order"
)
@pytest.mark.promise("reference/cluster.md", "FIX, REST and OUCH orders take effect once")
@pytest.mark.slow
def test_no_order_is_rejected_lost_or_doubled(tmp_path):
    summary = failover.run(tmp_path / "run", rounds=1, tell=print)
    assert summary.violations == []
    assert {fault: set(gaps) for fault, gaps in summary.gaps_ms.items()} == {
        fault: {"cluster", "fix", "rest", "ouch"} for fault in ("killed", "isolated", "vanished")
    }
