"""Nobody is liquidated or paid at a false price. Rules version 10 shows that the search works."""

from __future__ import annotations

from collections import Counter

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_10
from tests.properties.adversary import play
from tests.properties.price_adversary import PriceAdversary

FAULTS_OF_RULES_10 = {
    "opened on a stale index": 31,
    "solvent wallet liquidated": 42,
    "solvent portfolio liquidated": 49,
    "position without its stop": 13,
    "close-out at a false price": 8,
    "buy-in at a false price": 2,
    "variation at a false price": 16,
    "future's expiry at a false price": 34,
    "option's expiry at a false price": 196,
}
"""A seed for each. After a change to the moves, take new ones from a search with `--rules 10`."""


@pytest.mark.parametrize(("kind", "seed"), FAULTS_OF_RULES_10.items())
def test_the_search_finds_the_faults_of_rules_10(kind, seed):
    found = play(seed, RULES_10, player=PriceAdversary)
    assert kind in found
    assert not found.keys() & {"books differ", "never settled", "wrong coupon"}


@pytest.mark.slow
@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_the_search_finds_no_fault_under_the_newest_rules(engine):
    seen = Counter()
    for seed in {*FAULTS_OF_RULES_10.values(), *range(10 if engine == "reference" else 60)}:
        found = play(seed, NEWEST_RULES, engine, seen, PriceAdversary)
        assert not found, "\n".join(map(str, found.values()))
    assert seen.keys() >= {"liquidation", "variation", "close-out", "stop fill", "coupon"}


def test_a_buy_in_uses_the_supplied_mark_and_a_withheld_expiry_takes_a_price():
    for seed in (2, 237):
        assert not play(seed, NEWEST_RULES, player=PriceAdversary)


@pytest.mark.slow
def test_clearing_pays_on_no_single_print():
    assert not any(play(seed, NEWEST_RULES, player=PriceAdversary) for seed in (8, 119, 196))


@pytest.mark.slow
@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_no_variation_is_paid_on_an_average_that_the_market_has_left(engine):
    assert not any(play(seed, NEWEST_RULES, engine, player=PriceAdversary) for seed in (287, 323))


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [1343, 1544, 1663], ids=["closing average", "guard price", "next step"]
)
def test_clearing_waits_for_a_price_that_lags_the_market(seed):
    assert not play(seed, NEWEST_RULES, player=PriceAdversary)
