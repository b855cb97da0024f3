"""Simulations and backtests give the results of the release that their edition names."""

from __future__ import annotations

import json
import subprocess

import pytest

from tests.compatibility import research_programs
from tests.effort import often
from tests.released_build import released_python

SEEDS = {
    "simulation": often(8, thorough=100),
    "plain_simulation": often(8, thorough=100),
    "backtest": often(42, thorough=420),
}
KNOWN_DIFFERENCES = {
    ("0.3.0", "backtest"): {
        22: "0.3.0 lost a queue position after a level had crossed several others",
        220: "0.3.0 filled an order at a trade's price in an empty book",
        263: "a trade without a side, before the first row of the book, now fills orders",
        351: "as 22",
    }
}
"""By seed. docs/reference/compatibility.md lists each cause. Add those of a later correction."""


def check_seeds(folder, kind, count, release, *, there, here):
    """Run a program on the release with the arguments `there`, and on this build with `here`."""
    program = [research_programs.__file__, kind, str(count), folder, json.dumps(there)]
    released = json.loads(subprocess.check_output([*released_python(release), *program]))

    assert len(released) == count
    for seed, expected in enumerate(released):
        if seed not in KNOWN_DIFFERENCES.get((release, kind), ()):
            assert research_programs.outcome(kind, seed, folder, **here) == expected, seed


LATEST = [
    pytest.param("0.4.0", {}, {"edition": "0.4"}, id="0.4.0-0.4"),
    pytest.param("0.5.0", {"edition": "0.5"}, {"edition": "0.5"}, id="0.5.0-0.5"),
    pytest.param("0.5.0", {}, {}, id="0.5.0-none"),
]
OTHERS = [
    pytest.param("0.3.0", {}, {"edition": "0.3"}, id="0.3.0-0.3"),
    pytest.param("0.5.0", {"edition": "0.4"}, {"edition": "0.4", "rules": 12}, id="0.5.0-0.4"),
]


@pytest.mark.timeout(600)
@pytest.mark.parametrize(("release", "there", "here"), LATEST)
def test_a_few_simulations_observe_what_they_did_on_the_release(tmp_path, release, there, here):
    check_seeds(tmp_path, "simulation", 4, release, there=there, here=here)


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("kind", research_programs.PROGRAMS)
@pytest.mark.parametrize(("release", "there", "here"), LATEST + OTHERS)
def test_random_programs_observe_what_they_did_on_the_release(tmp_path, kind, release, there, here):
    check_seeds(tmp_path, kind, SEEDS[kind], release, there=there, here=here)


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("kind", ["plain_simulation", "backtest"])
def test_without_an_edition_only_what_rules_12_changed_differs_from_0_4_0(tmp_path, kind):
    check_seeds(tmp_path, kind, SEEDS[kind], "0.4.0", there={}, here={})
