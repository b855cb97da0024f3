"""R19.8: whichever prices of a pool move, an account stays solvent and keeps its stop."""

from __future__ import annotations

import random
from contextlib import suppress
from decimal import Decimal

import pytest

from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.sim import Market

RATES = {"USD": 1, "EUR": 1, "BTC": 100, "ETH": 10}
PAIRS = ("BTC-USD", "ETH-BTC", "ETH-USD", "BTC-EUR", "EUR-USD")
SHARES = {"ABC": "USD", "XYZ": "BTC"}
SHARE_VALUE, DEPOSIT = 50, 100_000
SIZES = [4**power for power in range(11, -1, -1) for _ in range(2)]
TICK = Decimal("0.0001")


def uncross_at(market, symbol, price, qty):
    market.set_phase(symbol, "opening_auction")
    market.submit("friend", symbol, "buy", qty, price)
    market.submit("other", symbol, "sell", qty, price)
    market.set_phase(symbol, "continuous")


def falsified_market(rng, factors=("0.1", "0.5", "1", "1", "1", "2", "10")):
    """Returns the market and its false prices. Some assets are valued through two pairs."""
    market = Market(rules=NEWEST_RULES)
    prices = {}
    optional = [pair for pair in PAIRS[2:] if rng.random() < 0.6]
    for symbol in (*PAIRS[:2], *optional, *SHARES):
        base, currency = ("", SHARES[symbol]) if symbol in SHARES else symbol.split("-")
        true = Decimal(RATES.get(base, SHARE_VALUE)) / RATES[currency]
        terms = {"asset_class": "crypto", "base_asset": base} if base else {}
        market.add_instrument(
            symbol, tick=TICK, currency=currency, reference_price=true, phase="closed", **terms
        )
        market.set_price_protection(symbol)
        prices[symbol] = true * Decimal(rng.choice(factors))
        uncross_at(market, symbol, prices[symbol], 2)
    market.advance("1h")
    return market, prices


def true_equity(market):
    cash = sum(market.cash("c", asset) * rate for asset, rate in RATES.items())
    return cash + sum(market.position("c", symbol) * SHARE_VALUE for symbol in SHARES)


def play(seed):
    """Returns the moves that made the account insolvent, if any did."""
    rng = random.Random(seed)
    market, prices = falsified_market(rng)
    market.set_limits("c", account_type="margin")
    market.deposit("c", DEPOSIT)
    moves = [prices]
    for _ in range(12):
        sizes = SIZES[rng.choice((0, 0, 0, 8, 12)) :]
        symbol, side = rng.choice(list(prices)), rng.choice(("buy", "sell"))
        if rng.random() < 0.2:
            asset = rng.choice(list(RATES))
            moves.append(f"withdraw {asset}")
            for size in sizes:
                with suppress(ValueError):  # refused
                    market.deposit("c", -size, asset)
        else:
            qty = sum(
                n for n in sizes if not market.submit("c", symbol, side, n, prices[symbol]).reason
            )
            moves.append(f"{side} {qty} {symbol}")
        if rng.random() < 0.7:
            moves.append("fill")
            for order in market.open_orders("c"):
                opposite = "sell" if order.side == "buy" else "buy"
                market.submit("friend", order.symbol, opposite, order.open, order.price, tif="ioc")
        if true_equity(market) < 0:
            return [*moves, true_equity(market)]
    return []


@pytest.mark.parametrize("seed", [*range(10), 105, 124, 130, 165, 218, 257, 340, 429])
def test_no_sequence_of_trades_and_withdrawals_leaves_a_debt(seed):
    """The later seeds have inverted rates, and orders that close one of two offsetting assets."""
    assert not play(seed)


def stop_lost(seed):
    """Returns the orders that are left, if a move has cut the stop of a position."""
    rng = random.Random(seed)
    market, prices = falsified_market(rng, factors=["1"])
    market.set_limits("c", account_type="margin", initial_margin_bp=2000, maintenance_margin_bp=1)
    market.deposit("c", DEPOSIT)
    pairs = [symbol for symbol in prices if symbol in PAIRS]
    held, (opens, closes) = rng.choice(pairs), rng.sample(("buy", "sell"), 2)
    qty = DEPOSIT // RATES[held.split("-")[0]]
    market.submit("friend", held, closes, qty, prices[held])
    assert market.submit("c", held, opens, qty, prices[held]).trades
    away = {"buy": Decimal("0.6"), "sell": Decimal("1.4")}
    stop = market.submit("c", held, closes, qty, stop_price=prices[held] * away[opens])
    for _ in range(3):
        symbol, side = rng.choice(pairs), rng.choice(("buy", "sell"))
        for size in SIZES[rng.choice((0, 12)) :]:
            market.submit("c", symbol, side, size, prices[symbol] * away[side])
    moved = rng.choice(pairs)
    market.set_phase(moved, "halted")
    uncross_at(market, moved, prices[moved] * Decimal(rng.choice(("0.7", "1.3"))), 10**6)
    left = [(one.order_id, one.symbol, one.side, one.open) for one in market.open_orders("c")]
    return [] if (stop.order_id, held, closes, qty) in left else [held, closes, moved, *left]


@pytest.mark.parametrize("seed", [*range(5), 245, 411, 447, 1385])
def test_no_move_cuts_a_stop_that_only_closes(seed):
    """In the later seeds, a pair that the move does not affect has orders for the same coins."""
    assert not stop_lost(seed)
