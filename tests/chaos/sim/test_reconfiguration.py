"""Nodes are added, removed and replaced while the simulator injects its other faults."""

from __future__ import annotations

from collections import Counter

import pytest

from chaos.sim.run import run
from chaos.sim.shape import RECONFIGURATION_SEEDS, draw
from chaos.sim.world import World
from tests.effort import often


@pytest.mark.slow
def test_no_change_of_members_breaks_an_invariant():
    faults = Counter()
    for seed in RECONFIGURATION_SEEDS[: often(6, thorough=12)]:
        outcome = run(seed)
        assert not outcome.violation, f"{outcome.violation}\nreplay: {outcome.replay()}"
        faults += outcome.faults
    assert min(faults[name] for name in ("node added", "node removed", "voter replaced")) >= 3


@pytest.mark.slow
def test_no_conversion_of_the_arbiter_breaks_an_invariant():
    for seed in RECONFIGURATION_SEEDS[1:200:2]:
        if len(draw(World(seed)).data_nodes) == 3:
            outcome = run(seed)
            assert not outcome.violation, f"{outcome.violation}\nreplay: {outcome.replay()}"
            if outcome.faults["arbiter converted"]:
                return
    pytest.fail("no seed converted an arbiter")
