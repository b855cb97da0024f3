"""I14: each known bug, put back, is found within a bounded number of seeds."""

from __future__ import annotations

import shutil

import pytest

from chaos.sim.edited_machine import edited_header
from chaos.sim.mutants import MACHINE_EDITS, MUTANTS, Mutant
from chaos.sim.run import run
from exchange.native.loop import why_unavailable

SEEDS_MAX = 40


def skip_unless_runnable(mutant: Mutant) -> None:
    if mutant.needs_grants and why_unavailable():
        pytest.skip(why_unavailable())
    if mutant.name in MACHINE_EDITS and not shutil.which("g++"):
        pytest.skip("no g++ is installed")


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(MUTANTS))
def test_a_known_bug_is_found(name: str) -> None:
    mutant = MUTANTS[name]
    skip_unless_runnable(mutant)
    for seed in range(mutant.first_seed, mutant.first_seed + SEEDS_MAX):
        if run(seed, mutant).violation:
            assert not run(seed, native=mutant.needs_grants).violation, "it fails without the bug"
            return
    raise AssertionError(f"mutant {name!r} survived {SEEDS_MAX} seeds")


@pytest.mark.parametrize(("name", "seed"), [("joiner-lacks-one", 4), ("no-append-digest", 3)])
def test_a_seed_holds_only_without_its_bug(name: str, seed: int) -> None:
    mutant = MUTANTS[name]
    skip_unless_runnable(mutant)
    assert run(seed, native=mutant.needs_grants).violation == ""
    assert run(seed, mutant).violation


def test_each_native_mutant_still_applies_to_the_header() -> None:
    assert len({edited_header(edit) for edit in MACHINE_EDITS.values()}) == len(MACHINE_EDITS)


@pytest.mark.slow
def test_a_harmless_edit_of_the_machine_changes_no_run(monkeypatch: pytest.MonkeyPatch) -> None:
    edit = "class ReplicationMachine {", "struct ReplicationMachine {"
    monkeypatch.setitem(MACHINE_EDITS, "harmless", edit)
    mutant = Mutant("harmless", "no bug")
    skip_unless_runnable(mutant)
    assert run(7, mutant) == run(7, native=True)
