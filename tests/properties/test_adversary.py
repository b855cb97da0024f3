"""No combination of features lets money leave. Rules version 9 shows that the search can tell."""

from __future__ import annotations

from collections import Counter
from fractions import Fraction

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_9
from tests.effort import often
from tests.properties import money_bounds as bounds
from tests.properties.adversary import play
from tests.properties.perpetual_adversary import PerpetualAdversary

FAULTS_OF_RULES_9 = {
    "exits after a fill": 24,
    "liquidation to an unbounded loss": 55,
    "withdrawal at a stale option mark": 576,
    "withdrawal of what is owed": 172,
    "overdraft by exercise": 186,
}
"""A seed for each. After a change to the moves, take new ones from a search with `--rules 9`."""


@pytest.mark.parametrize("engine", BUILT_ENGINES)
@pytest.mark.parametrize(("kind", "seed"), FAULTS_OF_RULES_9.items())
def test_the_search_finds_the_faults_of_rules_9(engine, kind, seed):
    found = play(seed, RULES_9, engine)
    assert kind in found
    assert not found.keys() & {"conservation", "books differ"}


@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_the_search_finds_nothing_under_the_newest_rules(engine):
    seen = Counter()
    others = often(1, thorough=5) if engine == "reference" else often(10, thorough=40)
    for seed in [*FAULTS_OF_RULES_9.values(), *range(others)]:
        found = play(seed, NEWEST_RULES, engine, seen)
        assert not found, "\n".join(map(str, found.values()))
    assert seen["withdrawal"]
    assert seen["covered brackets"]


@pytest.mark.slow
@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_the_search_finds_nothing_in_perpetuals(engine):
    seen = Counter()
    for seed in range(3 if engine == "reference" else 20):
        found = play(seed, NEWEST_RULES, engine, seen, PerpetualAdversary)
        assert not found, "\n".join(map(str, found.values()))
    assert seen["insurance"]
    assert seen["perpetual adl"]
    assert seen["hedges"]


@pytest.mark.parametrize(
    ("spot", "legs", "margin"),
    [
        ("95", [(bounds.PUT, 80, "2")], 1000),
        ("19.5", [(bounds.PUT, 20, "1.5")], 540),
        ("128.5", [(bounds.CALL, 120, "8.4")], 3410),
        ("92.63", [(bounds.CALL, 90, "7"), (bounds.PUT, 90, "3.7")], Fraction("2922.6")),
    ],
)
def test_the_bound_on_short_options_is_strategy_margin_less_time_value(spot, legs, margin):
    share = bounds.Contract("ABC", "share", reference=Fraction(spot))
    held, time_value = Counter(USD=margin), 0
    for right, strike, premium in legs:
        option = bounds.Contract("O", "option", 100, right, Fraction(strike))
        held[option] = -1
        time_value += 100 * (Fraction(premium) - option.intrinsic(share.last))
    assert bounds.excess(held, share) == time_value
