"""The library as its users call it."""

from __future__ import annotations

import pickle
import random
import re
import sys
from datetime import timedelta
from decimal import Decimal
from pathlib import Path

import pytest

from exchange.model.market.dark import DarkRules, SetDarkRules
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.sim import Market, native


def test_a_first_trade(market):
    bid = market.submit("alice", "ABC", "buy", 10, "99.50")
    (trade,) = market.submit("bob", "ABC", "sell", 4, "99.50").trades
    assert (trade.qty, trade.price, trade.buyer, trade.aggressor) == (4, 99.5, "alice", "sell")
    assert (bid.order.status, market.order(bid.order_id).status) == ("new", "partially_filled")
    assert (market.position("bob", "ABC"), market.cash("bob")) == (-4, 398)
    assert (market.position("eve", "ABC"), market.cash("eve"), market.open_orders("eve")) == (
        0,
        0,
        [],
    )
    assert market.last_price("ABC") == 99.5
    assert (market.drain().trades, market.drain().trades) == ([trade], [])


def test_numbers_and_words_in_any_usual_form(market):
    for side, qty, price in [
        ("BUY", "1", 0.1 + 0.2),
        (1, 1.0, Decimal("0.30")),
        ("Buy", 1, "3e-1"),
    ]:
        market.submit("alice", "abc", side, qty, price, "GTC", ["post-only"])
    assert market.depth("ABC").bids == [(Decimal("0.3"), 3, 3)]


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("member", ["a b", "", 7, None, []]),
        ("symbol", ["ABD", None, []]),
        ("side", ["bye", 3, True, None, []]),
        ("qty", [0, -1, 1.5, "ten", 2**63, True, None, {}]),
        ("price", [0, "1,5", "1e999999999", float("nan"), "0.0000000001", 10**11]),
        ("tif", ["never"]),
        ("flags", ["post_onyl", -1, 1 << 31]),
        ("cl_ord_id", ["x" * 37, "é", "\ud800"]),
        ("stop_price", ["x"]),
        ("stop_prize", [1]),
        ("account", ["a b"]),
    ],
)
def test_an_error_names_the_argument_and_changes_nothing(market, name, values):
    good = {"member": "alice", "symbol": "ABC", "side": 1, "qty": 1, "price": 1}
    market.submit(**good)
    before = market.snapshot()
    for value in values:
        with pytest.raises(ValueError, match=f"^{name}: "):
            market.submit(**good | {name: value})
        if name in good:
            with pytest.raises(ValueError, match=f"^{name}: "):
                market.submit(*(good | {name: value}).values())
    assert market.snapshot() == before


@pytest.mark.parametrize(
    "bad",
    [{"symbol": "ABC"}, {"symbol": "a b"}, {"tick": 0}, {"lot": "x"}, {"reference_price": 1.001}],
)
def test_a_bad_instrument_names_the_argument(market, bad):
    with pytest.raises(ValueError, match=f"^{next(iter(bad))}: "):
        market.add_instrument(**{"symbol": "NEW"} | bad)


def test_cancel_replace_and_queue_order(market):
    market.submit("alice", "ABC", "sell", 50, 10, cl_ord_id="mine", display_qty=5)
    market.submit("bob", "ABC", "sell", 7, 10)
    market.submit("bob", "ABC", "sell", 9, 10, flags="hidden")
    assert market.queues("ABC").asks == [(10, 5, 1), (10, 7, 2)]
    assert market.replace("alice", "mine", qty=60, display_qty=6).order.qty == 60
    assert market.queues("ABC").asks == [(10, 7, 2), (10, 6, 1)]
    assert market.cancel("bob", 1).reason == "UNKNOWN_ORDER"
    assert market.cancel("alice", "mine").order.status == "canceled"
    assert [order.order_id for order in market.cancel_all("bob").orders] == [2, 3]
    assert market.open_orders() == []


@pytest.mark.parametrize(
    "terms",
    [
        {"stop_price": 12},
        {"stop_price": 12, "price": 13},
        {"trail": "0.5"},
        {"trail_bp": 100},
        {"peg": "primary", "peg_offset": "-0.01", "peg_limit": 10},
        {"order_type": "market_to_limit"},
        {"price": 11, "tif": "ioc", "min_qty": 2},
        {"qty": None, "cash_qty": 30},
        {"price": 8, "oco": "bid"},
        {"side": "sell", "price": 12, "parent": "bid"},
        {"price": 8, "account": "hedge", "stp": "cancel_both", "stp_group": 1},
        {"price": 8, "flags": "quote"},
        {"price": 11, "flags": "dark_book"},
    ],
    ids=str,
)
def test_every_order_type_is_accepted(market, terms):
    market.add_instrument("X", reference_price=10)
    assert not market.apply(SetDarkRules(DarkRules(2, 1, 1, 0, 1, 0), "", "me")).reason
    market.submit("alice", "X", "buy", 5, 9, cl_ord_id="bid")
    market.submit("bob", "X", "sell", 5, 11)
    result = market.submit("alice", "X", **{"side": "buy", "qty": 5} | terms)
    assert (result.reason, result.order.order_id) == ("", 3)


def test_timers_fire_at_their_own_time(market):
    due = market.now_ns + 2 * 10**9
    market.submit("alice", "ABC", "buy", 1, 1, expire_ns=due)
    assert market.advance("1.5s").orders == []
    result = market.advance(timedelta(seconds=1))
    assert (result.orders[0].status, result.batches[0].head.ts_ns) == ("expired", due)
    assert market.now_ns == due + 5 * 10**8
    with pytest.raises(ValueError, match=r"^ts_ns: "):
        market.advance_to(due)


def test_an_auction_a_halt_and_the_day_end(market):
    market.add_instrument("X", phase="pre_open")
    market.set_phase("X", "opening_auction")
    market.submit("alice", "X", "buy", 9, 10)
    assert market.submit("bob", "X", "sell", 5, 10).trades == []
    assert [(t.qty, t.aggressor) for t in market.set_phase("X", "continuous").trades] == [(5, "")]
    market.set_phase("X", "halted")
    assert "HALTED" in market.submit("bob", "X", "sell", 5, 10, "ioc").reason
    market.set_phase("X", "continuous")
    assert [order.status for order in market.end_day().orders] == ["expired"]


def test_coins_limits_fees_and_negative_prices(market):
    market.add_instrument("BTC-USD", lot="0.001", asset_class="crypto", base_asset="BTC")
    market.set_fees(maker_ppm=-100, taker_ppm=300)
    market.set_limits("alice", account_type="cash", max_position="0.5")
    market.submit("bob", "BTC-USD", "sell", 1, 40_000)
    assert market.submit("alice", "BTC-USD", "buy", 0.25, 40_000).reason == "INSUFFICIENT_CASH"
    market.deposit("alice", 10_003)
    (trade,) = market.submit("alice", "BTC-USD", "buy", 0.25, 40_000).trades
    assert (trade.qty, trade.buy_fee, trade.sell_fee) == (0.25, 3, -1)
    assert (market.cash("alice"), market.position("alice", "BTC-USD")) == (0, 0.25)
    market.add_instrument("OIL", asset_class="future", min_price=-50)
    order_id = market.submit("bob", "OIL", "buy", 1, 0).order_id
    assert market.replace("bob", order_id, price=-2).order.price == -2


@pytest.mark.parametrize("copy", [Market.fork, lambda m: pickle.loads(pickle.dumps(m))])  # noqa: S301
def test_a_copy_is_independent_and_continues_alike(market, copy):
    market.submit("alice", "ABC", "buy", 10, 5)
    market.advance("1h")
    other = copy(market)
    trades = other.submit("bob", "ABC", "sell", 4).trades
    assert market.depth("ABC").bids == [(5, 10, 1)]
    assert market.submit("bob", "ABC", "sell", 4).trades == trades
    assert market.snapshot() == other.snapshot()


def random_session(engine, seed, **instrument):
    chance, market, seen = random.Random(seed), Market(engine, edition=NEWEST_EDITION), []
    market.add_instrument("ABC", **instrument)
    for step in range(600):
        member, order_id = chance.choice("ab"), chance.randint(1, step // 2 + 1)
        qty, price = chance.randint(1, 9), chance.choice([None, 9, 9.5, "10", "10.001"])
        if step == 300:
            market.set_fees(maker_ppm=-1, taker_ppm=2)
        if step % 2:
            side, name = chance.choice(["buy", "sell"]), chance.choice([None, None, "again"])
            result = market.submit(member, "ABC", side, qty, price, cl_ord_id=name)
        elif step % 4:
            result = market.cancel(member, order_id)
        else:
            result = market.replace(member, order_id, qty, price)
        seen.append((repr(result), result.events, result.orders))
    return seen, market.snapshot()


@pytest.mark.parametrize("instrument", [{}, {"lot": 0.5, "price_decimals": 4}])
def test_native_and_python_give_the_same_objects_and_bytes(seed, monkeypatch, instrument):
    fast = random_session("auto", seed, **instrument)
    monkeypatch.setattr(native, "CALLS", None)
    assert random_session("reference", seed, **instrument) == fast


@pytest.mark.skipif(native.CALLS is None, reason="the native modules are not built")
def test_native_calls_leak_no_objects():
    market = Market("native", edition=NEWEST_EDITION)
    market.add_instrument("ABC")
    market.set_fees(taker_ppm=1)
    for _ in range(2):
        before = sys.getallocatedblocks()
        for _ in range(2_000):
            order_id = market.submit("a", "ABC", "buy", 900, 9).order_id
            market.replace("a", order_id, 901)
            assert market.submit("b", "ABC", "sell", 300).events
            market.cancel("a", order_id)
    assert sys.getallocatedblocks() - before < 1_000


def test_the_manual_runs():
    page = (Path(__file__).parents[3] / "docs/research/simulation.md").read_text(encoding="utf-8")
    code = "\n".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL))
    code, checks = re.subn(r"(?m)^(\S.*?)  # (.*)$", r"assert repr(\1) == '''\2 '''.strip()", code)
    assert checks > 3
    exec(code, {})  # noqa: S102
