"""Klines, aggregate trades and depth in the Binance dialect, and what lies behind a proxy."""

from __future__ import annotations

from datetime import datetime
from types import SimpleNamespace

import aiohttp
import pytest

from exchange.api.v1.market_product_service_pb2 import Candle
from exchange.api.v1.order_history_service_pb2 import DisplayTerms
from exchange.feeds.market.candles import Bar
from exchange.services.runtime.peers.order_history import displayed
from exchange.services.web.binance import klines
from exchange.services.web.binance.intervals import Interval
from exchange.services.web.binance.pairs import Pair, Style
from exchange.services.web.config import Config
from tests.binance_rig import ETH, crypto_venue
from tests.web_rig import pick

PAIR = Pair(displayed("X", DisplayTerms(contract_multiplier=1)), "X", Style(True, 10**6), 0)


def ns(text):
    return int(datetime.fromisoformat(text).timestamp()) * 10**9


@pytest.mark.parametrize(
    ("name", "zone", "start", "end", "part"),
    [
        ("1w", "0", "2024-02-26T00:00Z", "2024-03-04T00:00Z", "86400s"),
        ("1M", "0", "2024-02-01T00:00Z", "2024-03-01T00:00Z", "86400s"),
        ("1M", "8", "2024-03-01T00:00+08", "2024-04-01T00:00+08", "28800s"),
        ("3d", "0", "2024-02-29T00:00Z", "2024-03-03T00:00Z", "86400s"),
        ("1d", "-3:30", "2024-02-29T00:00-03:30", "2024-03-01T00:00-03:30", "1800s"),
        ("1h", "05:45", "2024-03-01T01:00+05:45", "2024-03-01T02:00+05:45", "900s"),
    ],
)
def test_intervals_follow_the_calendar(name, zone, start, end, part):
    interval = Interval.of(name, zone)
    number = interval.number(ns("2024-02-29T20:00Z"))
    assert [interval.start_ns(number), interval.start_ns(number + 1)] == [ns(start), ns(end)]
    assert interval.part == part


async def test_weeks_join_days_and_quiet_weeks_are_flat():
    days = {"2024-01-02": 10, "2024-01-05": 12, "2024-01-24": 9}
    rows = [
        Candle(
            start_ns=ns(f"{day}T00:00Z"), open=x, high=x, low=x, close=x, volume="2", trade_count=1
        )
        for day, x in days.items()
    ]

    async def candles(_symbol, _interval, *, start_ns=0, end_ns, limit, **_):
        found = [row for row in rows if start_ns <= row.start_ns < end_ns]
        return found[:limit] if start_ns else found[-limit:]

    async def pair(_):
        return PAIR

    ctx = SimpleNamespace(reader=SimpleNamespace(candles=candles))
    call = SimpleNamespace(ctx=ctx, pairs=SimpleNamespace(get=pair), style=PAIR.style)
    weeks = [[10, 12, 10, 12, 4], [12, 12, 12, 12, 0], [12, 12, 12, 12, 0], [9, 9, 9, 9, 2]]
    for period, wanted in (
        ({"start_time": 0, "limit": 4}, weeks),
        ({"start_time": ns("2024-01-02T00:00Z") // 1000, "limit": 2}, weeks[1:3]),
        ({"end_time": ns("2024-01-15T00:00Z") // 10**6}, weeks[:3]),
        ({"limit": 1}, [[9, 9, 9, 9, 0]]),
    ):
        found = await klines.klines(call, klines.Klines("1w", symbol="X", **period))
        assert [list(map(float, row[1:6])) for row in found] == wanted


def test_the_stream_closes_quiet_intervals_and_corrects_a_late_one():
    def seen(events):
        return [
            (one["k"]["t"] // 1000, one["k"]["x"], float(one["k"]["c"]), one["k"]["n"])
            for one in events
        ]

    def bar(second, price):
        return Bar(second * 10**9, price, price, price, price, trade_count=1)

    state = klines.KlineEvents(PAIR, Interval.of("1s"), 10 * 10**9)
    assert seen(state.begin([bar(3, 5)])) == [(10, False, 5, 0)]
    assert seen(state.take([bar(11, 6)])) == [(10, True, 5, 0), (11, False, 6, 1)]
    assert seen(state.advance(13 * 10**9)) == [
        (11, True, 6, 1),
        (12, True, 6, 0),
        (13, False, 6, 0),
    ]
    assert seen(state.take([bar(12, 7)])) == [(12, True, 7, 1)]


async def test_trades_of_one_taker_at_one_price_are_one_aggregate(tmp_path):
    async with crypto_venue(tmp_path) as rig:
        get = rig.trader.get
        socket = await rig.trader.socket("/ws/ethusdt@aggTrade?timeUnit=MICROSECOND")
        for price in (3000, 3000, 3000, 3001, 3001):
            await rig.dealer.limit("SELL", 1, price)
        await rig.trader.limit("BUY", 4, 3001)
        await rig.trader.limit("BUY", 1, 3001)

        wanted = [[1, 3, "3.00000000"], [4, 4, "1.00000000"], [5, 5, "1.00000000"]]
        events = [await socket.next() for _ in wanted]
        assert [pick(row, "f l q") for row in events] == wanted
        for query, rows in (
            ({}, wanted),
            ({"limit": 2}, wanted[1:]),
            ({"fromId": 1, "limit": 1}, wanted[:1]),
            ({"fromId": 2}, wanted[1:]),
            ({"fromId": 5}, wanted[2:]),
            ({"startTime": events[0]["T"], "limit": 2}, wanted[:2]),
        ):
            assert [
                pick(row, "f l q") for row in await get("aggTrades", symbol=ETH, **query)
            ] == rows
        assert len(await get("trades", symbol=ETH)) == 5
        await rig.caught_up()
        assert (await get("avgPrice", symbol=ETH))["price"] == "3000.40000000"
        assert pick(await get("ticker", symbol=ETH, windowSize="2h"), "volume count") == [
            "5.00000000",
            5,
        ]
        assert "priceChange" not in await get("ticker/tradingDay", symbol=ETH, type="MINI")
        months = await get("klines", symbol=ETH, interval="1M", timeZone="+05:30")
        assert sum(row[8] for row in months) == 5


async def test_a_snapshot_of_one_copy_fits_the_diffs_of_another(tmp_path):
    async with crypto_venue(tmp_path) as rig:
        config = {"data_dir": "second", "web": {"listen": "127.0.0.1:0"}}
        url = (await rig.start_services("web", config=config)).endpoints["http"]
        dealer, other = rig.dealer, await rig.key("dealer", url=url)
        await dealer.limit("BUY", 1, 2900)
        socket = await dealer.socket("/ws/ethusdt@depth")
        brief = await dealer.limit("BUY", 1, 2950)
        snapshot = await other.get("depth", symbol=ETH)
        await dealer.delete("order", symbol=ETH, orderId=brief["orderId"])
        await dealer.limit("BUY", 2, 2800)

        bids, last = dict(snapshot["bids"]), snapshot["lastUpdateId"]
        assert "2950.00000000" in bids
        while "2800.00000000" not in bids:
            if (diff := await socket.next())["u"] > last:
                assert diff["U"] <= last + 1
                bids, last = bids | dict(diff["b"]), diff["u"]
        assert {float(x): float(qty) for x, qty in bids.items() if float(qty)} == {2900: 1, 2800: 2}


@pytest.mark.promise("venue/security.md", "Only a trusted proxy can forward an address")
async def test_a_trusted_proxy_names_the_client(tmp_path):
    """The addresses are from the ranges for documentation, and appear only in headers."""
    web = {"trusted_proxies": ["127.0.0.1", "198.51.100.0/24"], "address_connections": 1}
    async with crypto_venue(tmp_path, web=web) as rig:
        plain = await rig.start_services(
            "web", config={"data_dir": "b", "web": {"listen": "127.0.0.1:0"}}
        )
        key = await rig.key("trader", allowed_networks=["192.0.2.7"])
        for hops, status in (
            ("192.0.2.7", 200),
            ("203.0.113.1, 192.0.2.7:4711, 198.51.100.9", 200),
            ("192.0.2.7, 203.0.113.1", 401),
            ("unknown", 400),
            ("", 401),
        ):
            await key.get("account", {"X-Forwarded-For": hops})
            assert key.status == status, hops
        forwarded = {"X-Forwarded-For": "192.0.2.7"}
        direct = await rig.key(
            "trader", url=plain.endpoints["http"], allowed_networks=["192.0.2.7"]
        )
        assert "127.0.0.1" in (await direct.get("account", forwarded))["msg"]

        page = {"Origin": rig.url.replace("http", "https"), "X-Forwarded-Proto": "https"}
        assert await key.get("ping", page) == {}
        async with key.session.ws_connect("/ws", headers=forwarded):
            assert (await key.get("ping", forwarded))["code"] == -1034
            assert await key.get("ping", {"X-Forwarded-For": "192.0.2.8"}) == {}
            with pytest.raises(aiohttp.WSServerHandshakeError, match="429"):
                await key.session.ws_connect("/ws", headers=forwarded)
    with pytest.raises(ValueError, match="'lb' is no address"):
        Config(trusted_proxies=("lb",))
