"""The edition of a simulated market."""

from __future__ import annotations

import pickle
from decimal import Decimal

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.model.store.namespaces import POLICIES
from exchange.model.store.record_store import PutRecord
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
    [("0.2", 9), ("0.3", 10), (None, 12), ("0.4", 11), ("0.5", 12), ("0.6", 13)],
)
def test_copies_keep_the_edition_and_no_edition_protects_prices(engine, edition, rules):
    market = Market(engine, edition=edition)
    market.add_instrument("ABC", reference_price=100)
    market.submit("alice", "ABC", "sell", 1, 200)

    for copy in (market.fork(), pickle.loads(pickle.dumps(market)), market):  # noqa: S301
        assert (copy.edition, copy.rules) == (edition or "0.4", rules)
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
    with pytest.raises(ValueError, match=r"edition: .* choose 0\.2, 0\.3, 0\.4, 0\.5, 0\.6"):
        Market(edition=edition)


@pytest.mark.parametrize("engine", BUILT_ENGINES)
@pytest.mark.parametrize(
    ("edition", "rules", "phase"),
    [
        ("0.4", None, "continuous"),
        (None, 11, "continuous"),
        (None, None, "volatility_auction"),
        ("0.4", 12, "volatility_auction"),
        ("0.3", 13, "volatility_auction"),
    ],
)
def test_the_rules_decide_whether_a_far_limit_order_starts_a_call(engine, edition, rules, phase):
    market = Market(engine, edition=edition, rules=rules)
    market.add_instrument("ABC", reference_price=100)
    market.set_price_protection("ABC")
    market.submit("bob", "ABC", "buy", 10, 99)
    market.submit("bob", "ABC", "buy", 10, 80)

    market.submit("alice", "ABC", "sell", 20, 80)

    assert market.phase("ABC") == phase
    assert market.fork().edition == (edition or "0.4")


@pytest.mark.parametrize("rules", [7, 14, 0, "newest", 12.5, True])
def test_an_unknown_rules_version_is_refused_with_the_known_ones(rules):
    with pytest.raises(ValueError, match=r"rules: .* choose 8, 9, 10, 11, 12, 13$"):
        Market(rules=rules)


@pytest.mark.parametrize(
    ("edition", "rules", "reason"),
    [
        ("0.6", 12, "edition 0.6 needs rules version 13 or later, not 12; .* or edition 0.5$"),
        ("0.5", 11, "edition 0.5 needs rules version 12 or later, not 11; .* or edition 0.4$"),
        (None, 9, "the default edition 0.4 needs rules version 10 .* or edition 0.3$"),
        ("0.2", 8, "edition 0.2 needs rules version 9 or later, not 8; choose later rules$"),
    ],
)
def test_rules_that_are_too_old_for_the_edition_are_refused(edition, rules, reason):
    with pytest.raises(ValueError, match=reason):
        Market(edition=edition, rules=rules)


@pytest.mark.parametrize("engine", BUILT_ENGINES)
@pytest.mark.parametrize(
    ("rules", "edition", "is_known"),
    [
        (11, "0.4", True),
        (11, "0.5", False),
        (12, "0.5", True),
        (12, "0.6", False),
        (13, "0.6", True),
    ],
)
def test_an_engine_ignores_an_edition_that_its_rules_release_did_not_know(
    engine, rules, edition, is_known
):
    market = Market(engine, rules=rules)
    market.apply(PutRecord(0, POLICIES, "edition", f'"{edition}"'.encode(), "", "test"))
    market.add_instrument("ABC", reference_price=100)
    market.add_instrument("XYZ", reference_price=100)
    market.submit("alice", "ABC", "sell", 1, 200)
    market.set_phase("XYZ", "halted")

    is_protected = not market.submit("bob", "ABC", "buy", 1, 200).trades
    is_collected = not market.submit("bob", "XYZ", "buy", 1, 100).reason

    assert (is_protected, is_collected) == (is_known, is_known and rules >= 12)
