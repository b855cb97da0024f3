"""The native log machine survives the simulator, and does what the Python protocol does (I16)."""

from __future__ import annotations

import subprocess
import sys
from collections import Counter

import pytest

from chaos.sim.native_node import NATIVE_COMMITS
from chaos.sim.run import run
from chaos.sim.shape import PROMOTION_SEEDS, RECONFIGURATION_SEEDS
from exchange.native.loop import EXTENSION, why_unavailable
from tests.effort import often

needs_loop = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())


@needs_loop
def test_a_native_run_is_a_function_of_its_seed() -> None:
    outcome = run(7, native=True)
    assert not outcome.violation
    assert outcome.figures[NATIVE_COMMITS] > 0
    assert outcome.replay() == "make sim SEED=7 ARGS=--native"
    assert run(7, native=True) == outcome


@needs_loop
def test_pruning_during_a_prefix_search_stops_no_follower() -> None:
    assert not run(2332, native=True).violation


@needs_loop
def test_a_deposed_primary_with_a_quorum_does_not_shorten_the_dr_loss_bound():
    assert not run(PROMOTION_SEEDS + 484, native=True).violation


@needs_loop
@pytest.mark.slow
@pytest.mark.parametrize("first", [0, RECONFIGURATION_SEEDS.start, PROMOTION_SEEDS])
def test_a_large_share_goes_through_grants_and_no_invariant_breaks(first: int) -> None:
    done: Counter[str] = Counter()
    for seed in range(first, first + often(20, thorough=30)):
        outcome = run(seed, native=True)
        assert not outcome.violation, f"{outcome.violation}\nreplay: {outcome.replay()}"
        done += outcome.figures
    assert done[NATIVE_COMMITS] > done["entries"] / 3
    assert done["entries followed natively"] > done["entries"] / 3
    assert done["frames compared"] > done[NATIVE_COMMITS]
    assert min(done["grants ended in a flush"], done["grants ended before a write"]) >= 10


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flags", "status", "said"),
    [([], 0, "0 violated"), (["--native"], 2, "error: the native path")],
)
def test_only_native_runs_need_the_extension(flags: list[str], status: int, said: str) -> None:
    program = (
        f"import sys; sys.modules[{EXTENSION!r}] = None\n"
        "from chaos.sim.__main__ import main; sys.exit(main())"
    )
    command = [sys.executable, "-c", program, "--seed", "1", *flags]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == status, done.stderr
    assert said in done.stdout + done.stderr
