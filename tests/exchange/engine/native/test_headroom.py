"""Headroom changes no decision: the reference engine, which has none, gives the same bytes.

Accounts are small, prices drift and jump, and probes approach each limit from above. A rejection
leaves the headroom as it is, so a bound that is too generous accepts one probe too early.
"""

from __future__ import annotations

import random

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.model.money.risk_event import MarginCall
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.sim import Market
from tests.effort import often

pytestmark = pytest.mark.skipif("native" not in BUILT_ENGINES, reason="no native engine is built")

LIMITS = {
    "margin": {"account_type": "margin", "maintenance_margin_bp": 4_500, "call_grace_ns": 10**10},
    "levered": {"account_type": "margin", "initial_margin_bp": 900, "maintenance_margin_bp": 800},
    "cash": {"account_type": "cash"},
    "credit": {"credit_limit": 150_000},
    "spread": {"concentration_bp": 6_000, "flags": "pattern_day_trader"},
}
INSTRUMENTS = {
    "ABC": {"reference_price": 100},
    "FUT": {"asset_class": "future", "reference_price": 100},
    "UNPRICED": {},
    "EURO": {"currency": "EUR", "reference_price": 100},
    "COIN": {"asset_class": "crypto", "base_asset": "BTC", "haircut_bp": 2_000},
}


class Twins:
    def __init__(self, symbols):
        self.markets = (
            Market("native", edition=NEWEST_EDITION),
            Market("reference", edition=NEWEST_EDITION),
        )
        for symbol in symbols:
            self.call("add_instrument", symbol, **INSTRUMENTS[symbol])
        for member, limits in LIMITS.items():
            self.call("set_limits", member, **limits)
            self.call("deposit", member, 100_000)

    def call(self, method, *arguments, **named):
        fast, exact = (getattr(market, method)(*arguments, **named) for market in self.markets)
        digests = {market.engine.events_digest() for market in self.markets}
        assert len(digests) == 1, (method, arguments, fast, exact)
        return fast

    def trade(self, member, symbol, side, qty, price):
        self.call("submit", "maker", symbol, 3 - side, qty, price)
        self.call("submit", member, symbol, side, qty, price, "ioc")
        self.call("cancel_all", "maker")

    def largest_order(self, member, symbol, side, price):
        qty = 15_000 if member == "levered" else 2_500
        while qty and self.call("submit", member, symbol, side, qty, price, "ioc").reason:
            qty = max(qty * 9 // 10 - 10, 0)
        return qty


@pytest.mark.slow
@pytest.mark.parametrize("run", range(often(5, thorough=10)))
def test_decisions_near_the_limits_are_exact(run, seed):
    chance = random.Random(seed + run)
    prices = dict.fromkeys(list(INSTRUMENTS)[: run % 5 + 1], 100.0)
    twins = Twins(prices)
    twins.call("set_fees", taker_ppm=chance.choice([0, 300, 100_000]))
    for _ in range(250):
        member, symbol = chance.choice(list(LIMITS)), chance.choice(list(prices))
        side, draw, qty = chance.choice([1, 2]), chance.random(), chance.choice([1, 30, 400])
        price = round(prices[symbol] * chance.choice([1, 0.985, 1.015, 0.97, 1.03]), 2)
        away = round(price * (0.7 if side == 1 else 1.3), 2)
        if draw < 0.2:
            prices[symbol] = away if draw < 0.03 else price
            twins.trade("taker", symbol, side, 1, prices[symbol])
        elif draw < 0.45:
            twins.trade(member, symbol, side, qty, price)
        elif draw < 0.6:
            flags = chance.choice([None, None, None, "reduce_only"])
            twins.call("submit", member, symbol, side, qty, away, flags=flags)
        elif draw < 0.65:
            twins.call("cancel_all", member)
        elif draw < 0.68:
            twins.call("deposit", member, 30_000, chance.choice(["USD", "EUR"]))
        elif draw < 0.85:
            twins.call("advance", "1s")
        elif most := twins.largest_order(member, symbol, side, price):
            twins.trade(member, symbol, side, chance.randint(1, most), price)


@pytest.mark.parametrize(("symbol", "side"), [("ABC", 1), ("ABC", 2), ("FUT", 1), ("FUT", 2)])
def test_an_idle_account_is_called_at_the_same_price(symbol, side):
    twins = Twins([symbol])
    twins.trade("levered", symbol, side, 4_000, 100)
    calls = []
    for step in range(50):
        twins.trade("taker", symbol, side, 1, 100 + step * (side - 1.5))
        calls += [step for e in twins.call("advance", "1s").events if isinstance(e, MarginCall)]
    assert calls == [37 if side == 1 else 32]


def test_amounts_beyond_128_bits_take_the_exact_path():
    twins = Twins(["ABC"])
    for _ in range(3):
        twins.call("deposit", "cash", 10**20)
    orders = [(1, 1), *[(10**11, 10**9)] * 4]
    reasons = [twins.call("submit", "cash", "ABC", "buy", *order).reason for order in orders]
    assert reasons == ["", "", "", "", "INSUFFICIENT_CASH"]
