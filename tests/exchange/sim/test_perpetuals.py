"""Perpetual futures in the library."""

from __future__ import annotations

from decimal import Decimal

import pytest

from exchange.backtest import Backtest, Strategy
from exchange.model.money.perpetual import SLICE_PAYMENTS
from exchange.model.venue.editions import NEWEST_EDITION

TIERS = [(1_000_000, 20, "0.02")]


def open_longs(market, members):
    market.add_instrument("PERP", asset_class="future")
    market.set_perpetual("PERP", tiers=TIERS, default_leverage=10)
    market.set_mark("PERP", index=100, valid="1d")
    market.deposit("bob", 50_000)
    market.move_margin("bob", "PERP", 50_000)
    market.submit("bob", "PERP", "sell", 10 * len(members), 100)
    for member in members:
        market.deposit(member, 118)
        market.move_margin(member, "PERP", 118)
        assert market.submit(member, "PERP", "buy", 10, 100).trades


def test_advancing_runs_every_slice_of_funding_and_liquidation(market):
    members = [f"m{n}" for n in range(SLICE_PAYMENTS + 1)]
    open_longs(market, members)
    market.advance("9h")
    assert {market.wallet(one).balance for one in members} == {Decimal("117.9")}
    market.set_mark("PERP", index=80)
    trades = market.advance("1s").trades
    assert [(x.seller, x.price) for x in trades] == [(x, Decimal("88.21")) for x in members]
    assert market.perpetual("PERP").open_interest == 0
    assert market.cash("bob") == 50_000 + 118 * len(members)


def test_an_isolated_position_is_liquidated_below_its_liquidation_price(market):
    open_longs(market, ["alice"])
    market.set_perpetual("PERP", liquidation_fee=0.01)
    market.set_leverage("alice", "PERP", mode="isolated")
    market.move_margin("alice", "PERP", 18, isolated=True)
    market.submit("bob", "PERP", "buy", 10, 90)
    market.set_mark("PERP", index=90)
    market.advance("1s")
    assert market.perpetual_position("alice", "PERP") == (10, 10, "isolated", 100, 90, -100, 118, 1)
    market.set_mark("PERP", index="89.99")
    market.advance("1s")
    assert market.perpetual_position("alice", "PERP") is None
    assert market.perpetual("PERP").insurance_fund == market.wallet("alice").balance == 9
    assert not any(market.wallet("nobody"))


def test_errors_name_the_argument(market):
    open_longs(market, ["alice"])
    for name, value in (
        ("tiers", 5),
        ("tiers", [(1, 2)]),
        ("tiers", []),
        ("basis_cap", -1),
        ("fee", 1),
    ):
        with pytest.raises(ValueError, match=f"^{name}: "):
            market.set_perpetual("PERP", **{name: value})
    with pytest.raises(ValueError, match="leverage 300 is above the maximum of 20"):
        market.set_leverage("alice", "PERP", 300)
    with pytest.raises(ValueError, match="'ABC' is not a perpetual"):
        market.move_margin("alice", "ABC", 1)


def test_a_backtest_refuses_a_perpetual():
    backtest = Backtest(edition=NEWEST_EDITION)
    backtest.add_instrument("PERP", asset_class="future")
    backtest.market.set_perpetual("PERP", tiers=TIERS)
    with pytest.raises(ValueError, match="PERP is a perpetual"):
        backtest.run(Strategy(), duration="1s")


def test_an_even_hedge_is_liquidated_when_its_maintenance_margin_has_grown(market):
    open_longs(market, ["carol"])
    market.set_perpetual("PERP", tiers=[(1_000, 10, "0.01"), (100_000, 10, "0.05")])
    market.deposit("alice", 200)
    market.move_margin("alice", "PERP", 200)
    market.set_position_mode("alice", "hedge")
    for side, opposite, held in (("buy", "sell", "long"), ("sell", "buy", "short")):
        market.submit("bob", "PERP", opposite, 10, 100)
        assert market.submit("alice", "PERP", side, 10, 100, position_side=held).trades
    short = market.perpetual_position("alice", "PERP", position_side="short")
    assert (short.qty, short.liquidation_price) == (-10, 280)  # 200 = 2 * (10 + 5 % of 1,800)
    with pytest.raises(ValueError, match="position_side"):
        market.perpetual_position("alice", "PERP")
