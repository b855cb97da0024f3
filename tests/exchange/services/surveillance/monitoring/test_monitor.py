"""The detectors on the simulator."""

from __future__ import annotations

import pytest

from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.services.surveillance.detection.insider import InsiderInquiry
from exchange.services.surveillance.monitoring import memory, monitor
from exchange.services.surveillance.thresholds import Thresholds
from exchange.sim import Market


@pytest.fixture
def market():
    simulated = Market(record=True, rules=NEWEST_RULES)
    simulated.add_instrument("ABC", tick="0.01")
    return simulated


@pytest.mark.parametrize("sides", [("buy", "sell"), ("sell", "buy")])
def test_a_ring_is_found_in_either_direction(market, sides):
    for pair in ("ab", "bc", "ca") * 2:
        for member, side in zip(pair, sides, strict=True):
            market.submit(member, "ABC", side, 10, "100")
    (alert,) = monitor.Monitor(Thresholds()).feed(market.drain().batches)
    assert (alert.pattern, alert.accounts, len(alert.evidence)) == ("wash_trade", [1, 2, 3], 12)


def test_state_stays_bounded_however_many_owners_come(market, monkeypatch):
    monkeypatch.setattr(memory, "SWEEP_EVENTS", 1)
    for number in range(100):
        market.advance("1s")
        market.submit(f"m{number}", "ABC", "buy", 10, "100")
    watching = monitor.Monitor(Thresholds(memory_items=60))
    watching.feed(market.drain().batches)
    assert list(watching.state.markets[1].traders) == list(range(91, 101))
    assert watching.state.evicted == 90


def test_an_inquiry_keeps_its_released_digest_under_any_memory_limit():
    inquiry = InsiderInquiry("ABC", 5, 1, "news", {7: [(1, 9)]}, Thresholds(memory_items=60))
    assert inquiry.digest().startswith("6e882df04e8a6b0b")


@pytest.mark.parametrize("fold", [monitor.FOLD, None], ids=["native", "plain"])
def test_expiries_do_not_bring_idle_owners_back(market, fold, monkeypatch):
    monkeypatch.setattr(memory, "SWEEP_EVENTS", 1)
    monkeypatch.setattr(monitor, "FOLD", fold)
    for number in range(100):
        market.advance("1s")
        market.submit(f"m{number}", "ABC", "buy", 10, "100", tif="day")
    market.advance("1s")
    market.end_day()
    watching = monitor.Monitor(Thresholds(memory_items=60))
    watching.feed(market.drain().batches)
    left = {owner: one.orders for owner, one in watching.state.markets[1].traders.items()}
    assert left == {owner: {} for owner in range(91, 101)}
    assert watching.state.evicted == 90
