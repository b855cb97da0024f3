"""A random search for lost commands: it finds them in the bare library, and none in ours.

What it found: `docs/internals/replication.md`. More seeds: `make sim-register SEEDS=400`.
"""

from __future__ import annotations

import pytest

from tests.replication.register_search import LOADS, search

BARE_SEEDS_THAT_LOSE = (15,)
"""Seeds found with `--bare`. They reproduce as long as the search is unchanged."""

SEEDS = 12


@pytest.mark.parametrize("seed", BARE_SEEDS_THAT_LOSE)
def test_the_search_finds_what_the_bare_library_loses(seed: int) -> None:
    assert search(seed, "order", is_ours=False).lost > 0
    verdict = search(seed, "order", is_ours=True)
    assert verdict.is_good, verdict


@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("chunk", range(3))
@pytest.mark.slow
def test_raft_core_loses_no_commands(load: str, chunk: int) -> None:
    for seed in range(chunk * SEEDS // 3, (chunk + 1) * SEEDS // 3):
        verdict = search(seed, load, is_ours=True)
        assert verdict.is_good, verdict
        assert verdict.acknowledged
        assert verdict.faults


@pytest.mark.parametrize("load", ["damaged", "ruined"])
def test_damage_loses_no_commands(load: str) -> None:
    for seed in range(3):
        verdict = search(seed, load, is_ours=True)
        assert verdict.is_good, verdict


def test_a_seed_gives_the_same_run_again() -> None:
    assert search(5, "register", is_ours=True) == search(5, "register", is_ours=True)
