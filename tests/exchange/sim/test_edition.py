"""The edition of a simulated market."""

from __future__ import annotations

import pickle
from decimal import Decimal

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.model.versions.rules_version import NEWEST_RULES, ActivateRules
from exchange.sim import Market


@pytest.mark.parametrize("engine", BUILT_ENGINES)
@pytest.mark.parametrize(("edition", "mark"), [("0.3", "100"), (None, "101.5"), ("0.5", "101.5")])
def test_the_mark_after_a_supplied_one_lapses(engine, edition, mark):
    market = Market(engine, edition=edition)
    market.add_instrument("ABC", reference_price=100)
    market.set_mark("ABC", "101.5", valid="10s")
    market.advance("10s")

    assert market.mark("ABC") == Decimal(mark)


@pytest.mark.parametrize("engine", BUILT_ENGINES)
@pytest.mark.parametrize(
    ("edition", "rules"),
    [("0.2", 9), ("0.3", 10), (None, NEWEST_RULES), ("0.4", NEWEST_RULES), ("0.5", NEWEST_RULES)],
)
def test_copies_keep_the_edition_and_no_edition_protects_prices(engine, edition, rules):
    market = Market(engine, edition=edition)
    market.add_instrument("ABC", reference_price=100)
    market.submit("alice", "ABC", "sell", 1, 200)

    for copy in (market.fork(), pickle.loads(pickle.dumps(market)), market):  # noqa: S301
        assert (copy.edition, copy.engine.rules_version) == (edition or "0.4", rules)
        assert copy.submit("bob", "ABC", "buy", 1, 200).trades


def test_a_call_that_needs_later_rules_is_refused_until_they_are_activated():
    market = Market(edition="0.3")
    market.add_instrument("ABC", reference_price=100)
    order_id = market.submit("alice", "ABC", "buy", 1, 99).order_id

    with pytest.raises(ValueError, match="needs rules version 11"):
        market.set_price_protection("ABC")
    with pytest.raises(ValueError, match="needs rules version 11"):
        market.replace("alice", order_id, tif="gtc")

    market.apply(ActivateRules(NEWEST_RULES, "", "test"))
    assert not market.replace("alice", order_id, tif="gtc").reason


@pytest.mark.parametrize("edition", ["0.1", "", "latest", 5])
def test_an_unknown_edition_is_refused_with_the_known_ones(edition):
    with pytest.raises(ValueError, match=r"edition: .* choose 0\.2, 0\.3, 0\.4, 0\.5"):
        Market(edition=edition)
