"""I17: a member gets every report once, whichever node leads and however that node got its data."""

from __future__ import annotations

import pytest

from chaos.sim.mutants import MUTANTS
from chaos.sim.run import run
from chaos.sim.shape import REPORT_SEEDS
from tests.effort import often


@pytest.mark.slow
@pytest.mark.parametrize("seed", REPORT_SEEDS[: often(6, thorough=100)])
def test_no_member_misses_a_report(seed: int) -> None:
    outcome = run(seed)
    assert not outcome.violation, f"{outcome.violation}\nreplay: {outcome.replay()}"
    assert outcome.figures["reports"] > 0


def test_a_history_that_begins_at_the_snapshot_is_found() -> None:
    mutant = MUTANTS["history-from-snapshot"]
    assert any("are gone, but event" in run(seed, mutant).violation for seed in REPORT_SEEDS[:10])
