"""The pump detector on the simulator. The scenes are synthetic and model-labelled."""

from __future__ import annotations

import json
import random

import msgspec
import pytest

from exchange.model.units import NS_PER_S
from exchange.services.surveillance.detection.bursts import WINDOW_S, BurstDetector
from exchange.services.surveillance.monitoring import monitor
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.thresholds import Thresholds
from exchange.sim import Market


@pytest.fixture(autouse=True, params=[monitor.FOLD, None], ids=["native", "plain"])
def fold(request, monkeypatch):
    monkeypatch.setattr(monitor, "FOLD", request.param)


def trade(market, buyer, seller, qty, price, *, taker="buy"):
    orders = [(seller, "ABC", "sell", qty, price), (buyer, "ABC", "buy", qty, price)]
    for order in orders if taker == "buy" else reversed(orders):
        market.submit(*order)


def calm(edition="0.6"):
    """Two days in which `early` and `holder` buy, and `dealer` trades both ways."""
    market = Market(record=True, edition=edition)
    market.add_instrument("ABC", tick=1)
    for _ in range(12):
        trade(market, "early", "miner", 50, 1000, taker="sell")
        trade(market, "holder", "miner", 30, 1000, taker="sell")
        trade(market, "dealer", "miner", 100, 1000, taker="sell")
        trade(market, "miner", "dealer", 80, 1000)
        market.advance("4h")
    market.advance("10m")
    return market


def rush(market, seller="miner", step=2):
    """60 followers buy 100 each within 12 s."""
    for number in range(60):
        trade(market, f"crowd{number}", seller, 100, 1000 + number * step)
        market.advance("200ms")


def finish(market):
    market.advance("6m")
    trade(market, "miner", "crowd0", 1, 1000, taker="sell")
    return market.drain().batches


def alerts_of(batches):
    return Monitor(Thresholds()).feed(batches)


@pytest.mark.parametrize(("wait", "count"), [("49m", 0), ("50m", 1)])
def test_a_small_burst_counts_only_at_a_full_hour(wait, count):
    market = calm()
    market.advance(wait)
    for number in range(15):
        trade(market, f"crowd{number}", "miner", 100, 1000 + number * 4)
        market.advance("1s")
    assert len(alerts_of(finish(market))) == count


def test_a_burst_lists_the_early_buyers_and_accuses_none_who_has_not_sold():
    rush(market := calm())
    (alert,) = alerts_of(finish(market))
    assert (alert.pattern, alert.accounts) == ("pump", [])
    assert alert.explanation.startswith("40 aggressive orders bought 4000 in 8 s and raised the")
    assert alert.explanation.endswith(
        "early/early 600 (19% of the volume); holder/holder 360 (12% of the volume); "
        "dealer/dealer 240 (8% of the volume)."
    )


def test_an_early_buyer_that_sells_into_the_burst_is_named_once():
    rush(market := calm(), seller="early")
    (alert,) = alerts_of(finish(market))
    assert "early/early 600 (19% of the volume, sold 3900 into the burst)" in alert.explanation
    assert alert.accounts == sorted({act.account for act in alert.evidence if act.side == 2})
    assert len(alert.accounts) == 1


@pytest.mark.parametrize(
    ("seller", "wait", "price", "is_named"),
    [
        ("early", "2m", 1100, True),
        ("early", "2m", 990, False),
        ("early", "5m", 1100, False),
        ("dealer", "2m", 1100, False),
    ],
)
def test_a_later_dump_raises_a_second_alert(seller, wait, price, is_named):
    rush(market := calm())
    market.advance(wait)
    trade(market, "late", seller, 400, price, taker="sell")
    _, *later = alerts_of(finish(market))
    assert ["early/early 600" in one.explanation for one in later] == [True] * is_named
    assert [len(one.accounts) for one in later] == [1] * is_named


def test_restarts_give_the_same_alerts():
    rush(market := calm())
    trade(market, "late", "early", 400, 1100, taker="sell")
    batches, saved, found = finish(market), b"{}", []
    for batch in batches:
        restarted = Monitor(Thresholds(), saved)
        found += restarted.feed([batch])
        saved = restarted.save()
    assert len(found) == 2
    assert found == alerts_of(batches)


def test_a_checkpoint_without_the_new_fields_opens():
    market, first = calm(), Monitor(Thresholds(), live_patterns="all_but_pump")
    first.feed(market.drain().batches)
    old = json.loads(first.save())
    del old["edition"], old["markets"]["1"]["pump"]
    second = Monitor(Thresholds(), json.dumps(old).encode(), live_patterns="urgent")
    trade(market, "early", "miner", 10, 1000)
    market.advance("10m")
    rush(market)
    assert [one.pattern for one in second.feed(finish(market))] == ["pump"]


def test_a_moved_symbol_takes_its_usual_rates_and_early_buyers_along():
    market, watching = calm(), Monitor(Thresholds())
    watching.feed(market.drain().batches)
    watching.inherit(1, watching.state.markets.pop(1))
    rush(market)
    (alert,) = watching.feed(finish(market))
    assert "early/early 600" in alert.explanation


def test_older_editions_raise_no_pump_alert():
    rush(market := calm("0.4"))
    assert "pump" not in {one.pattern for one in alerts_of(finish(market))}


@pytest.mark.parametrize("step", [0, -2])
def test_a_rush_without_a_rise_is_no_pump(step):
    rush(market := calm(), step=step)
    assert not alerts_of(finish(market))


@pytest.mark.parametrize(("call", "count"), [("halted", 0), ("volatility_auction", 1)])
def test_a_reopening_is_no_pump_but_a_volatility_auction_hides_none(call, count):
    market = calm()
    market.set_phase("ABC", call)
    market.set_phase("ABC", "continuous")
    rush(market)
    assert len(alerts_of(finish(market))) == count


def test_an_uncross_is_no_pump():
    market = calm()
    market.set_phase("ABC", "volatility_auction")
    for number in range(60):
        trade(market, f"crowd{number}", "miner", 100, 1080)
        market.advance("200ms")
    market.set_phase("ABC", "continuous")
    assert not alerts_of(finish(market))


def test_the_mornings_of_a_liquid_instrument_are_no_bursts_in_trades_alone():
    """Each opens 8 % up, and its first 30 s have 20 times the usual rate and rise by 4 %."""
    detector, limits, chance, price = BurstDetector(), Thresholds(), random.Random(1), 100.0
    for day in range(3):
        ts_ns, price = day * 86_400 * NS_PER_S, price * 1.08
        for number in range(5000):
            ts_ns += NS_PER_S // (40 if number < 1200 else 2)
            price *= 1 + 0.04 / 1200 * (number < 1200)
            assert not detector.add(limits, ts_ns, price, 100, is_buy=chance.random() < 0.6)
    assert len(detector.window) <= WINDOW_S
    assert msgspec.json.decode(msgspec.json.encode(detector), type=BurstDetector) == detector


@pytest.mark.parametrize("step", [0, 2])
def test_trades_within_one_second_leave_the_state_of_the_python_code(step, monkeypatch):
    market = calm()
    for number in range(200):
        taker = "buy" if number % 5 else "sell"
        trade(market, f"crowd{number % 3}", "early", 10 + number, 1000 + number * step, taker=taker)
        market.advance("400us" if number % 50 else "1s")
    batches = market.drain().batches
    watching = Monitor(Thresholds())
    alerts = watching.feed(batches)
    assert any(alert.pattern == "pump" for alert in alerts) == bool(step)
    monkeypatch.setattr(monitor, "FOLD", None)
    plain = Monitor(Thresholds())
    assert plain.feed(batches) == alerts
    assert plain.save() == watching.save()
