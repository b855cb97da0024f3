"""Sessions in schedule files, run on a simulated market."""

from __future__ import annotations

from datetime import date, datetime

import msgspec
import pytest

from exchange.schedule.document import read_document
from exchange.schedule.generation import generate
from exchange.schedule.validation import judge
from exchange.sim import Market

DAY = date(2036, 11, 24)


def scheduled(schedule, edition="0.6"):
    market = Market(edition=edition)
    market.add_instrument("EQ", phase="closed", reference_price=100)
    market.set_matching("EQ", limit_band_bp=500)
    market.set_schedule(msgspec.to_builtins(schedule))
    return market


def at(market, clock):
    market.advance_to(int(datetime.fromisoformat(f"{DAY}T{clock}-05:00").timestamp()) * 10**9)
    return market.phase("EQ"), market.trading_session("EQ")


def test_a_day_of_the_extended_template():
    market = scheduled(generate("XNYS", (DAY, DAY), "equity-extended"))
    assert at(market, "08:00") == ("continuous", "extended")
    waiting = market.submit("a", "EQ", "buy", 100, 100)
    offer = market.submit("b", "EQ", "sell", 300, 100, flags="extended_hours")
    assert not offer.trades
    assert market.submit("a", "EQ", "buy", 100, 100, flags="extended_hours").trades
    assert market.limit_band("EQ") is None
    assert at(market, "09:29:01") == ("opening_auction", "regular")
    assert market.cancel("a", waiting.order_id).reason.upper() == "NO_CANCEL_PERIOD"
    for clock, band in (("15:34", (95, 105)), ("15:36", (90, 110))):
        at(market, clock)
        assert market.limit_band("EQ") == band
    assert at(market, "17:00") == ("continuous", "extended")
    assert [one.order_id for one in market.open_orders()] == [offer.order_id]
    at(market, "20:01")
    assert not market.open_orders()


@pytest.mark.parametrize("edition", ["0.3", "0.4"])
def test_an_older_edition_keeps_its_long_pre_open(edition):
    market = scheduled(generate("XNYS", (DAY, DAY), "equity-extended"), edition)
    assert at(market, "08:00") == ("pre_open", "regular")
    assert at(market, "17:00") == ("continuous", "regular")


@pytest.mark.parametrize(
    ("calendar", "last", "template", "changed"),
    [
        ("XNYS", date(2038, 11, 23), "equity", {}),
        ("XNYS", date(2038, 2, 23), "equity-extended", {}),
        ("XNYS", DAY, "equity-extended", {"opening_call_ns": 0, "closing_call_ns": 0}),
        ("XNYS", DAY, "equity-extended", {"pre_open_ns": 0, "closing_call_ns": 10**10}),
        ("XHKG", DAY, "equity-extended", {"closes_for_break": True}),
    ],
)
def test_generated_sessions_are_valid(calendar, last, template, changed):
    document = generate(calendar, (DAY, last), template, **changed)
    plan, sessions = document.plan_with_sessions(0, "0.5")
    judge(plan, sessions=sessions)


@pytest.mark.parametrize(
    ("keys", "edition", "error"),
    [
        ({"session": "night"}, "0.5", "step 1: session .*night.*extended"),
        ({"band_factor": 200}, "0.5", "band_factor 200 must be 0 to 10"),
        ({"band_factor": float("nan")}, "0.5", "band_factor"),
        ({"band_factor": "wide"}, "0.5", "'wide' must be a number"),
        ({"no_cancel_period": "1m"}, "0.5", "1m needs an auction"),
        ({}, "0.5", 'needs session = "extended"'),
        ({"session": "extended"}, "0.3", "need rules version 12"),
    ],
)
def test_a_refusal_names_the_value(keys, edition, error):
    early = {"at": "+1h", "phase": "continuous", **keys}
    opening = {"at": "+2h", "phase": "opening_auction", "call": "5m"}
    with pytest.raises(ValueError, match=error):
        scheduled({"steps": [early, opening]}, edition)


@pytest.mark.parametrize("factor", ["1.5", '"1.5"'])
@pytest.mark.parametrize("table", ['[[steps]]\nphase="continuous"', "[[sessions]]"])
def test_a_band_factor_may_be_quoted(table, factor):
    text = f'format=1\n{table}\nat="+1h"\nsession="regular"\nband_factor={factor}'
    _, sessions = read_document(text.encode()).plan_with_sessions(0, "0.5")
    assert sessions[-1].band_percent == 150
