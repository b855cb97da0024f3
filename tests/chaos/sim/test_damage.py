"""Damaged files lose nothing while each entry has a good copy."""

from __future__ import annotations

import pytest

from chaos.sim.run import run
from chaos.sim.shape import DAMAGE_SEEDS


@pytest.mark.promise(
    "reference/damaged-data.md", "While each entry has a good copy, nothing acknowledged is lost"
)
@pytest.mark.parametrize("seed", DAMAGE_SEEDS[1:7])
def test_no_damage_breaks_an_invariant(seed):
    outcome = run(seed)
    assert not outcome.violation, f"{outcome.violation}\nreplay: {outcome.replay()}"
    assert any(" in " in fault and "/" in fault for fault in outcome.faults)
