"""R2, R7: a US trading day, with limit up-limit down and the market-wide circuit breaker."""

from __future__ import annotations

from datetime import datetime

import pytest
from msgspec.structs import replace

from exchange.model.enums import BreakerScope, Phase
from exchange.model.market.auction_command import SetDayEnds, SetIndex, SetSchedule, SetTradingRules
from exchange.model.market.trading_rules import (
    MINUTE_NS,
    DayEnd,
    ScheduleStep,
    SessionStep,
    default_rules,
)
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.sim import Market

DAYS = (5, 6)
PHASES = (
    ("04:00", Phase.CONTINUOUS, 0),
    ("09:25", Phase.OPENING_AUCTION, 5 * MINUTE_NS),
    ("16:00", Phase.CLOSING_AUCTION, 5 * MINUTE_NS),
    ("16:15", Phase.CLOSED, 0),
    ("16:16", Phase.CONTINUOUS, 0),
    ("20:00", Phase.CLOSED, 0),
)
SESSIONS = (
    ("04:00", {"is_extended": 1, "band_percent": 0}),
    ("09:25", {}),
    ("15:35", {"band_percent": 200}),
    ("16:04", {"no_cancels": 1}),
    ("16:16", {"is_extended": 1, "band_percent": 0}),
)
EXTENDED = "extended_hours"


def ns(time, day):
    return int(datetime.fromisoformat(f"2026-01-{day:02}T{time}-05:00").timestamp()) * 10**9


class Day:
    def __init__(self, engine, close=100, band_bp=500, edition="0.6"):
        market = self.market = Market(engine, edition=edition, rules=NEWEST_RULES)
        market.add_instrument("EQ", phase="closed", reference_price=close)
        market.add_instrument("IDX", phase="closed", reference_price=100)
        market.set_matching("EQ", limit_band_bp=band_bp)
        steps = tuple(ScheduleStep(ns(at, day), *step) for day in DAYS for at, *step in PHASES)
        sessions = tuple(SessionStep(ns(at, day), **how) for day in DAYS for at, how in SESSIONS)
        market.apply(
            SetTradingRules(replace(default_rules(2), breaker_scope=BreakerScope.MARKET), "", "op"),
            SetSchedule(0, 0, steps, "", "op", sessions),
            SetDayEnds(tuple(DayEnd(ns("20:00", day)) for day in DAYS), "", "op"),
        )

    def at(self, time, day=DAYS[0]):
        self.trades = [(x.qty, x.price) for x in self.market.advance_to(ns(time, day)).trades]
        return self

    def order(self, who, side, qty, price=None, **terms):
        return self.market.submit(who, "EQ", side, qty, price, **terms)

    def cross(self, qty, price, **terms):
        self.order("b", "buy", qty, price, **terms)
        return self.order("s", "sell", qty, price, **terms).trades

    def index(self, value):
        self.market.apply(SetIndex(2, round(value * 10**9), "", "op"))
        return self.phase

    @property
    def phase(self):
        return self.market.phase("EQ")


@pytest.fixture(params=["auto", "reference"])
def engine(request):
    return request.param


@pytest.mark.parametrize(
    ("close", "band_bp", "time", "band"),
    [
        (100, 500, "15:34", (95, 105)),
        (100, 500, "15:40", (90, 110)),
        (100, 1000, "15:40", (90, 110)),
        (100, 500, "17:00", ()),
        (2.95, 500, "10:00", (2.36, 3.54)),
        (2, 1000, "15:40", (1.2, 2.8)),
        (0.5, 500, "10:00", (0.35, 0.65)),
        (0.12, 500, "10:00", (0.03, 0.21)),
    ],
)
def test_the_bands_of_the_plan(engine, close, band_bp, time, band):
    day = Day(engine, close, band_bp).at(time)
    assert tuple(map(float, day.market.limit_band("EQ") or ())) == band


@pytest.mark.parametrize("limit", [95, 1])
def test_one_unfilled_share_pauses_once(engine, limit):
    day = Day(engine).at("11:00")
    day.order("a", "sell", 1, limit)
    assert day.at("11:01").phase == "volatility_auction"
    assert {day.at(f"11:{minute:02}").phase for minute in range(6, 60)} == {"continuous"}


def test_the_collar_of_a_pause_widens_by_five_percent(engine):
    day = Day(engine).at("11:00")
    day.cross(100, 80)
    assert not day.at("11:20").trades  # its lower end is 90.25, 85.50, 80.75 and then 76
    assert day.at("11:23").trades == [(100, 80)]


def test_a_late_pause_ends_in_the_closing_auction(engine):
    day = Day(engine).at("15:51")
    day.order("a", "sell", 100, 90)
    day.at("15:52").order("b", "buy", 100, 90)
    assert day.at("15:59:59").phase == "volatility_auction"
    assert day.at("16:06").trades == [(100, 90)]


def test_only_orders_that_opt_in_trade_before_the_open(engine):
    day = Day(engine).at("08:00")
    assert not day.cross(100, 101)
    assert "extended_hours" in day.order("a", "buy", 1, 101, tif="ioc").detail
    assert [one.qty for one in day.cross(7, 100, flags=EXTENDED)] == [7]
    assert day.at("09:31").trades == [(100, 101)]


def test_after_hours_trades_trigger_and_liquidate_nothing_else(engine):
    day = Day(engine).at("15:00")
    market = day.market
    market.set_price_protection("EQ", 0)
    market.deposit("c", 5100)
    market.set_limits("c", account_type="margin")
    day.order("s", "sell", 100, 100)
    day.order("c", "buy", 100, 100)
    day.order("holder", "sell", 1000, stop_price=99, tif="gtc")
    day.order("night", "sell", 5, stop_price=99, flags=EXTENDED)
    day.at("17:00").order("n", "buy", 2000, 60, flags=EXTENDED)
    assert [one.qty for one in day.cross(1, 61, flags=EXTENDED)] == [1, 5]
    assert not day.at("10:00", DAYS[1]).trades
    assert (market.mark("EQ"), len(market.open_orders("holder"))) == (100, 1)


def test_the_breaker_watches_only_the_regular_session(engine):
    day = Day(engine)
    assert day.at("05:00").index(92) == "continuous"
    assert day.at("09:35").index(91) == "halted"
    assert not day.at("09:40").cross(10, 99)
    assert not day.at("09:49:59").trades
    assert day.at("09:50:31").trades == [(10, 99)]
    day.at("15:59").index(100)
    day.at("18:00").index(96)
    assert day.at("10:00", DAYS[1]).index(92.5) == "halted"


@pytest.mark.parametrize(("edition", "is_taken"), [("0.6", True), ("0.5", True), ("0.4", False)])
def test_a_halt_collects_orders(engine, edition, is_taken):
    day = Day(engine, edition=edition).at("15:00")
    day.market.set_phase("EQ", "halted")
    assert (not day.order("a", "buy", 1, 95).reason) == is_taken
    assert day.order("a", "buy", 1, 95, tif="ioc").reason == "INSTRUMENT_HALTED"


def test_an_order_is_firm_in_the_last_minute_unless_the_call_is_extended(engine):
    day = Day(engine).at("15:00")
    market = day.market
    order_id = day.order("x", "buy", 90_000, tif="at_the_close").order_id
    day.at("16:04:59").cross(100, 150)
    assert market.cancel("x", order_id).reason == "NO_CANCEL_PERIOD"
    assert market.replace("x", order_id, qty=1).reason == "NO_CANCEL_PERIOD"
    market.cancel_all("x")
    assert day.at("16:06").phase == "closing_auction"
    assert not market.cancel("x", order_id).reason


@pytest.mark.parametrize("qty", [50, 100, 200])
def test_a_repriced_order_keeps_the_limit_of_its_last_replace(engine, qty):
    day = Day(engine).at("10:00")
    bid = day.order("c", "buy", 100, 109).order_id
    assert not day.market.replace("c", bid, price=105, qty=qty).reason
    day.order("s", "sell", 200, 109)
    assert not day.at("11:00").trades


def test_an_auction_in_extended_hours_confirms_no_price(engine):
    day = Day(engine).at("05:00")
    day.market.set_price_protection("EQ")
    day.cross(50_000, 60, flags=EXTENDED)
    assert day.at("06:00").trades == [(50_000, 60)]
    assert day.cross(100, 59, flags=EXTENDED)
    assert day.at("07:00").market.mark("EQ") == 99


def reschedule(day, steps, *sessions):
    planned = tuple(SessionStep(ns(at, DAYS[0]), is_extended) for at, is_extended in sessions)
    day.market.apply(SetSchedule(1, 0, steps, "", "op", planned))


def test_an_order_returns_from_extended_hours_inside_the_band(engine):
    day = Day(engine).at("10:00")
    reschedule(day, (), ("10:01", 1), ("10:05", 0))
    day.at("10:02").order("c", "buy", 10, 109)
    assert [one.price for one in day.at("10:05").order("s", "sell", 10, 100).trades] == [105]


def test_extended_hours_finish_a_closing_call_that_runs_late(engine):
    day = Day(engine).at("10:00")
    closing = ScheduleStep(ns("16:00", DAYS[0]), Phase.CLOSING_AUCTION, 5 * MINUTE_NS)
    reschedule(day, (closing,), ("16:06", 1))
    day.at("16:01").cross(50_000, 80)
    assert day.at("16:06").trades == [(50_000, 80)]


def test_a_cross_at_the_last_moment_drags_no_closing_market_order(engine):
    day = Day(engine).at("16:01")
    day.market.set_price_protection("EQ")
    day.order("c", "sell", 1000)
    day.at("16:04:59").order("b", "buy", 5000, 1)
    day.order("s", "sell", 400, 1)
    assert day.at("16:15").trades == [(400, 1)]
    assert day.market.position("c", "EQ") == 0


def test_the_last_breaker_level_says_when_trading_goes_on(engine):
    day = Day(engine).at("10:00")
    assert day.index(79) == "halted"
    assert day.order("c", "buy", 1, 100).detail.endswith("until the next trading day")
