"""Trading and credit follow a real move. Rules version 11 shows that the search works."""

from __future__ import annotations

from collections import Counter

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_11
from exchange.venue.document import TEMPLATES
from tests.properties.adversary import play
from tests.properties.discovery_adversary import DiscoveryAdversary
from tests.properties.discovery_setups import VENUES

FAULTS_OF_RULES_11 = {
    "unfunded position after an opening auction": 177,
    "unfunded withdrawal after an opening auction": 111,
    "unfunded withdrawal after a closing auction": 75,
    "unfunded position after a trend": 51,
    "sell stop unfilled": 507,
    "buy stop unfilled": 33,
    "buy stop unfilled in a perpetual": 37,
    "cash account cannot trade": 33,
    "margin account cannot trade": 33,
    "retail account cannot trade": 69,
    "auction without a trade": 23,
    "market locked": 23,
    "market order left out of an auction": 4,
    "liquidation after false quotes": 99,
    "unfunded withdrawal after false trades": 309,
}
"""A seed for each. After a change to the moves, take new ones from a search with `--rules 11`."""


@pytest.mark.parametrize(("kind", "seed"), FAULTS_OF_RULES_11.items())
def test_the_search_finds_the_faults_of_rules_11(kind, seed):
    found = play(seed, RULES_11, player=DiscoveryAdversary)
    assert kind in found
    assert "books differ" not in found


def test_the_oracle_accepts_the_credit_of_a_venue_whose_valuation_does_not_lag():
    seen = Counter()
    for seed in range(VENUES.index("no edition"), 30, len(VENUES)):
        found = play(seed, RULES_11, seen=seen, player=DiscoveryAdversary)
        assert not [kind for kind in found if kind.startswith("unfunded")]
    assert seen.keys() >= {"position", "withdrawal"}


def test_every_template_is_played():
    templates = {path.stem.removesuffix("-services") for path in TEMPLATES.glob("*.toml")}
    assert templates <= set(VENUES)


@pytest.mark.promise(
    "reference/rulebook.md",
    "After a real move, trading goes on without staff, stops fill, and nobody borrows against "
    "the old price",
)
@pytest.mark.slow
@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_the_search_finds_no_fault_under_the_newest_rules(engine):
    seeds = range(6) if engine == "reference" else {*FAULTS_OF_RULES_11.values(), *range(18)}
    seen = Counter()
    for seed in seeds:
        found = play(seed, NEWEST_RULES, engine, seen, DiscoveryAdversary)
        assert not found, "\n".join(map(str, found.values()))
    assert seen.keys() >= {"retail order", "buy stop", "auction market order", "withdrawal"}
