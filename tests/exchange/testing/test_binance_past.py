"""What the Binance dialect says about the past: listing dates, open interest, many rows, loans."""

from __future__ import annotations

import sqlite3
from types import SimpleNamespace

import pytest

from exchange.client import Client
from exchange.client.messages import AccountLimits
from exchange.model.enums import ExecType
from exchange.services.marketdata import open_interest
from exchange.services.marketdata.tape import SCHEMA, Print, Tape
from tests.binance_bot import MARCH_4_S, Bot
from tests.waiting import until

PERP, START_MS, MINUTE_MS = "ETH-USDT-PERP", MARCH_4_S * 1000, 60_000
pytestmark = pytest.mark.lockstep(edition="0.6", markets=["ETH-USDT", PERP], start="2024-03-04")


def test_a_perpetual_is_on_board_from_its_first_trade(lockstep_venue):
    venue, bot = lockstep_venue, Bot(lockstep_venue, "/fapi/v1/")

    def onboard_ms():
        return bot.get("exchangeInfo")["symbols"][0]["onboardDate"]

    assert START_MS <= onboard_ms() <= bot.server_ms()
    venue.add_candles(PERP, "1h", [(3000, 3000, 3000, 3000, 1)] * 2)
    venue.advance("1d")
    assert onboard_ms() == START_MS - 120 * MINUTE_MS


def test_spot_cuts_a_large_limit_and_futures_refuses_it(lockstep_venue):
    spot, futures = Bot(lockstep_venue), Bot(lockstep_venue, "/fapi/v1/")
    for market in ("ETH-USDT", PERP):
        lockstep_venue.add_candles(market, "1m", [(3000, 3000, 3000, 3000, 1)] * 1501)
        lockstep_venue.trade(market, "buy", 1, 3000)
    asked = {"symbol": "ETHUSDT", "interval": "1m"}

    assert len(spot.get("klines", **asked, limit=25_000)) == 1000
    assert len(futures.get("klines", **asked, limit=1500)) == 1500
    assert futures.get("klines", **asked, limit=1501)["code"] == -1130
    for path in ("trades", "aggTrades"):
        assert len(spot.get(path, symbol="ETHUSDT", limit=12_000)) == 2  # one set the price
        assert futures.get(path, symbol="ETHUSDT", limit=1001)["code"] == -1130
    assert spot.call("GET", "myTrades", symbol="ETHUSDT", limit=1001)["code"] == -1130


def test_open_interest_is_that_of_the_end_of_each_period(lockstep_venue):
    venue, bot, data = (
        lockstep_venue,
        Bot(lockstep_venue, "/fapi/v1/"),
        Bot(lockstep_venue, "/futures/data/"),
    )

    def history(**params):
        rows = data.get("openInterestHist", symbol="ETHUSDT", **{"period": "5m"} | params)
        return [
            (
                (x["timestamp"] - START_MS) / MINUTE_MS,
                x["sumOpenInterest"],
                float(x["sumOpenInterestValue"]),
            )
            for x in rows
        ]

    venue.set_book(PERP, [(2999, 9)], [(3001, 9)])
    bot.order(quantity=2)
    venue.advance("11m")
    two = [(5, "2.00000000", 6000), (10, "2.00000000", 6000)]
    until(lambda: history() == two)
    venue.set_book(PERP, [(3099, 9)], [(3101, 9)])
    bot.order("SELL", quantity=0.5)
    venue.advance("5m")
    last = (15, "1.50000000", 4650)
    until(lambda: history() == [*two, last])

    assert history(limit=1) == history(period="15m") == [last]
    assert history(startTime=START_MS + 10 * MINUTE_MS, limit=1) == two[1:]
    assert history(startTime=0, endTime=START_MS + 10 * MINUTE_MS) == two
    assert history(endTime=0) == history(startTime=START_MS + 16 * MINUTE_MS) == []
    for bad in ({"period": "1m"}, {"period": "5m", "limit": 501}):
        assert data.get("openInterestHist", symbol="ETHUSDT", **bad)["code"] == -1130
    with Client(venue.grpc_endpoint, member="alice") as client:
        times = [(START_MS + minutes * MINUTE_MS) * 10**6 for minutes in (-1, 11, 12, 600)]
        assert client.open_interest(PERP, times) == ["", "2", "1.5", ""]


def test_only_a_cash_account_is_said_to_have_paid_no_interest(lockstep_venue):
    bot = Bot(lockstep_venue, "/sapi/v1/margin/")

    assert bot.call("GET", "interestHistory", asset="USDT") == {"rows": [], "total": 0}
    with Client(lockstep_venue.grpc_endpoint, operator="test") as admin:
        limits = AccountLimits(account_type="ACCOUNT_TYPE_MARGIN")
        admin.set_account_limits("alice", "alice", limits)
    assert "in its statements" in bot.call("GET", "interestHistory")["msg"]


def test_open_interest_is_unknown_between_trades_that_shared_a_late_sample():
    db = sqlite3.connect(":memory:")
    db.executescript(SCHEMA)
    tape, minute_ns = Tape(db), 60 * 10**9
    tape.add_open_interest(1, 0, 0, "0")
    tape.add([Print(1, n, n * minute_ns, n, ExecType.TRADE, 100, 1, 1, 0) for n in (2, 5)])

    open_interest._record(SimpleNamespace(tape=tape, seq=5), 1, 0, 5, "2")  # noqa: SLF001

    found = [tape.open_interest(1, n * minute_ns) for n in range(7)]
    assert (found, tape.open_interest_seqs()) == (["", "0", "0", "", "", "", "2"], {1: 5})
    db.close()
