"""Margin, marks, matching rules, IPOs, fixed fees and runaway limits in the library."""

from __future__ import annotations

from decimal import Decimal

import pytest

from exchange.model.market.instrument import OptionTerms
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.sim import Market


@pytest.fixture(params=["reference", "auto"])
def market(request):
    market = Market(request.param, edition=NEWEST_EDITION)
    market.add_instrument("ABC", reference_price=100)
    return market


def trade(market, qty, price, symbol="ABC"):
    market.submit("bob", symbol, "sell", qty, price)
    return market.submit("alice", symbol, "buy", qty, price)


def test_margin_terms_decide_and_a_rejection_has_its_figures(market):
    market.set_limits("alice", account_type="margin")
    market.deposit("alice", 700)
    market.set_margin("ABC", initial_bp=8000, maintenance_bp=6000)
    refused = market.submit("alice", "ABC", "buy", 10, 100)
    assert (refused.reason, "800" in refused.detail) == ("INSUFFICIENT_MARGIN", True)
    with pytest.raises(ValueError, match=r"terms\[ABC\].maintenance_bp: must be above 0"):
        market.set_margin("ABC", initial_bp=8000)
    with pytest.raises(ValueError, match="initial_bp"):
        market.set_margin("ABC", inital_bp=8000)


def test_a_supplied_mark_goes_stale(market):
    market.set_mark("ABC", "101.5", valid="10s")
    assert market.mark("ABC") == Decimal("101.5")
    market.advance("10s")
    assert market.mark("ABC") == Decimal("101.5")
    market.set_mark("ABC")
    assert market.mark("ABC") == 100


def test_what_is_owed_cannot_be_withdrawn(market):
    market.deposit("alice", 100)
    market.set_obligation("alice", "dividend", -30)
    with pytest.raises(ValueError, match="insufficient"):
        market.deposit("alice", -71)
    market.deposit("alice", -70)


def test_an_exercise_delivers(market):
    terms = OptionTerms(market.instrument("ABC").instrument_id, 90 * 10**9, 1, 2)
    expiry = market.now_ns + 10**15
    market.add_instrument("C", asset_class="option", option=terms, expiry_ts_ns=expiry)
    trade(market, 2, 11, "C")
    market.exercise("alice", "C", 2)
    assert (market.position("alice", "ABC"), market.position("bob", "ABC")) == (2, -2)


def test_bands_and_an_ipo(market):
    market.set_matching("ABC", limit_band_bp=500, limit_state="5s")
    assert market.limit_band("ABC") == (95, 105)
    market.add_instrument("NEW", phase="closed", reference_price=20)
    market.start_ipo("NEW")
    assert trade(market, 5, 21, "NEW").trades == []
    assert market.indicative_price("NEW") == 21
    assert [one.qty for one in market.release_ipo("NEW").trades] == [5]


def test_fixed_fees_are_rounded_to_cents(market):
    market.set_fees(taker_per_unit="0.0035", per_order=1, round_to_minor_unit=True)
    assert trade(market, 10, 100).trades[0].buy_fee == Decimal("1.03")


def test_a_runaway_limit_stops_a_member(market):
    market.set_runaway_limits("alice", window="1m", max_executions=2)
    assert [trade(market, 1, 100).reason for _ in range(3)] == ["", "", "KILL_SWITCH_ENGAGED"]
