"""A calm run notices a change of roles, also one that was undone between two looks."""

from __future__ import annotations

import pytest

from chaos.faults.catalog import FAULTS
from chaos.runs import calm


@pytest.mark.long
@pytest.mark.timeout(180)
@pytest.mark.parametrize("fault", ["transfer", "wipe_standby"])
def test_a_change_fails_the_run(tmp_path, fault):
    before, after = calm.rounds(2, round_s=1)
    steps = [before, FAULTS[fault], after]
    summary = calm.run(tmp_path / "run", seed=1, steps=steps, layout="three-copies", tell=print)
    assert summary.faults == {"calm": 1, fault: 1}
    assert "the register changed" in summary.violations[0].text
