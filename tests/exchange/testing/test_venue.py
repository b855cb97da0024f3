"""The test venue as a bot's author uses it: a process, its fixture, and plain sockets."""

from __future__ import annotations

import asyncio
import hmac
import json
import socket
import subprocess
import sys
import time
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from itertools import count

import aiohttp
import psutil
import pytest

from exchange import testing
from exchange.services.web.market.order_entry import OrderEntry
from exchange.testing.faults import InjectedFaults
from tests.backtest_rig import QUOTES, tardis
from tests.waiting import TIMEOUT_S, eventually

slow = pytest.mark.slow
ETH = "ETH-USDT"


@pytest.fixture
def venue(lockstep_venue):
    return lockstep_venue


@pytest.fixture
async def http(venue):
    headers = {"Authorization": f"Bearer {venue.keys['alice'].token}"}
    connector = aiohttp.TCPConnector(force_close=True)
    async with aiohttp.ClientSession(venue.url, headers=headers, connector=connector) as session:
        yield session


async def get(http, path):
    return await (await http.get(path)).json()


async def buy(http, qty="1", price="3000", **terms):
    order = {"symbol": ETH, "side": "BUY", "quantity": qty, "price": price, **terms}
    return (await (await http.post("/api/v1/orders", json=order)).json()).get("code", "accepted")


def test_the_plugin_and_the_client_import_nothing_heavy():
    program = """import sys, pytest_lockstep
assert "exchange" not in sys.modules
import exchange.testing
assert not {"grpc", "aiohttp", "numpy", "msgspec"} & sys.modules.keys()"""

    assert subprocess.call([sys.executable, "-c", program]) == 0


def test_the_gateways_have_the_fault_hooks_only_in_a_test_venue():
    before = OrderEntry.send
    with InjectedFaults().hooked():
        assert OrderEntry.send is not before
    assert OrderEntry.send is before


async def test_the_fixture_starts_and_fills_an_order(venue, http):
    venue.set_book(ETH, asks=[(3000, 5)])

    assert (await buy(http), venue.balances()["ETH"]) == ("accepted", 1001)
    paths = "/", "/console/pages.json", "/console/none.js"
    assert [(await http.head(path)).status for path in paths] == [200, 200, 404]
    with pytest.raises(ValueError, match="ETH-USD is an inverse contract"):
        venue.set_up(markets={"ETH-USD": {"inverse": True}})


@slow
@pytest.mark.lockstep(funds={"usdt": 4000}, taker_ppm=1000)
async def test_funds_are_enforced_and_a_reset_leaves_nothing(venue, http):
    for _ in range(2):
        assert await get(http, "/api/v3/trades?symbol=ETHUSDT") == venue.orders() == []
        assert venue.advance("0s") <= time.time_ns()
        venue.set_book("ETH/USDT", [(2999.5, 0.1 + 0.2)], [(3000, 5)])
        assert list(map(float, (await get(http, "/api/v3/depth?symbol=ETHUSDT"))["bids"][0])) == [
            2999.5,
            0.3,
        ]

        assert await buy(http, clientOrderId="a") == "accepted"
        assert "INSUFFICIENT" in await buy(http)
        assert venue.balances() == {"ETH": 1, "USDT": 997}
        assert venue.orders() == [("a", ETH, "buy", "filled", 1, 1, 3000)]
        venue.reject_next()
        venue.advance("1d")
        venue.reset()


@slow
async def test_orders_meet_the_faults_in_their_order(venue, http):
    venue.rate_limit_next()
    venue.reject_next("instrument_halted")
    venue.time_out_next(accepted=False)
    venue.time_out_next()

    answers = [await buy(http, str(qty)) for qty in range(1, 6)]

    assert answers == ["RATE_EXCEEDED", "INSTRUMENT_HALTED", *["OUTCOME_UNKNOWN"] * 2, "accepted"]
    venue.trade(ETH, "sell", 6, 3000)
    assert [(x.qty, x.filled) for x in venue.orders()] == [(4, 4), (5, 2)]


@slow
async def test_a_silent_time_out_has_no_answer(venue, http):
    venue.time_out_next(silent=True)
    request = asyncio.create_task(buy(http))
    await eventually(venue.orders)

    assert venue.disconnect() == 1
    with pytest.raises(aiohttp.ClientConnectionError):
        await request


@slow
@pytest.mark.parametrize(
    ("path", "subscription", "price"),
    [
        ("/ws", {"method": "SUBSCRIBE", "params": ["ethusdt@trade"]}, '"p":"3002'),
        ("/api/v1/stream", {"op": "subscribe", "channel": "trades", "symbol": ETH}, '"3002'),
    ],
)
async def test_a_stream_has_a_gap_and_is_cut(venue, http, path, subscription, price):
    venue.drop_next(containing='"3001')
    async with http.ws_connect(path) as stream:
        await stream.send_json(subscription | {"id": 1})
        while (await stream.receive_json()).get("id") != 1:
            pass
        for one in (3001, 3002):
            venue.trade(ETH, "buy", 1, one)
        seen = ""
        while price not in seen:
            seen += await stream.receive_str(timeout=TIMEOUT_S)
        venue.disconnect()
        async for _ in stream:
            pass

    assert ('"3001' in seen, stream.closed) == (False, True)


@slow
def test_a_fix_client_gets_lost_reports_by_a_resend(venue):
    def send(kind, fields):
        body = f"35={kind}|49=BOT|56=LOCKSTEP|34={next(numbers)}|52={now}|{fields}|"
        message = f"8=FIX.4.4|9={len(body)}|{body}".replace("|", "\x01").encode()
        connection.sendall(message + b"10=%03d\x01" % (sum(message) % 256))

    def receive(*tags):
        data = b""
        while not data[-8:].startswith(b"\x0110="):
            data += connection.recv(1) or pytest.fail("closed")
        fields = dict(one.split("=", 1) for one in data.decode().split("\x01")[:-1])
        return " ".join(fields[str(tag)] for tag in tags)

    numbers, now = count(1), datetime.now(UTC).strftime("%Y%m%d-%H:%M:%S")
    venue.rate_limit_next()
    venue.time_out_next()
    venue.drop_next(containing="11=c")
    with socket.create_connection(venue.fix_address, TIMEOUT_S) as connection:
        send("A", "98=0|108=0|141=Y|553={}|554={}".format(*venue.keys["bob"]))
        assert receive(35) == "A"
        for name in "abcd":
            send("D", f"11={name}|55={ETH}|54=1|38=1|40=2|44=3000|60={now}")

        assert receive(11, 39, 58).startswith("a 8 ORDER_RATE_EXCEEDED")
        assert receive(11, 34) == "d 5"
        send("2", "7=3|16=4")
        assert [receive(11, 39, 43) for _ in "bc"] == ["b 0 Y", "c 0 Y"]
    assert len(venue.orders("bob")) == 3


@slow
async def test_the_clock_expires_orders_and_ends_candles(venue, http):
    until = (datetime.now(UTC) + timedelta(hours=1)).isoformat()
    assert await buy(http, price="100", timeInForce="GTD", expiresAt=until) == "accepted"
    venue.trade(ETH, "buy", 1, 3000)

    venue.advance(timedelta(days=3))
    venue.trade(ETH, "buy", 1, 1000)

    assert [one.status for one in venue.orders()] == ["expired"]
    candles = await get(http, "/api/v3/klines?symbol=ETHUSDT&interval=1d")
    assert (float(candles[0][4]), float(candles[-1][4])) == (3000, 1000)


@slow
@pytest.mark.lockstep(markets={ETH: {"kind": "perpetual"}}, funds={"USDT": 400})
async def test_a_perpetual_pays_funding_and_is_liquidated(venue, http):
    venue.set_book(ETH, [(2999, 5)], [(3001, 5)])
    assert [x["symbol"] for x in (await get(http, "/fapi/v1/exchangeInfo"))["symbols"]] == [
        "ETHUSDT"
    ]
    assert await buy(http, price="3001") == "accepted"

    venue.advance("10d")
    assert venue.balances()[ETH] == 1
    assert 800 - venue.balances()["USDT"] in {n * Decimal("0.3") for n in (30, 31)}
    venue.set_book(ETH, [(2000, 5)], [(2001, 5)])

    assert venue.balances() == {"USDT": 400}


@slow
async def test_a_recording_moves_only_by_steps(venue, http, tmp_path):
    async def bids():
        return [float(x) for x, _ in (await get(http, "/api/v3/depth?symbol=ETHUSDT"))["bids"]]

    venue.set_up(replay=tardis(tmp_path / "q", QUOTES, [(n, f"5,99,{n + 1},5") for n in range(9)]))

    assert await bids() == []
    steps = [(venue.step(length), await bids()) for length in (None, None, "2.5s", "1h", None)]
    assert steps == [(True, [1]), (True, [2]), (True, [4]), (True, [9]), (False, [9])]


@slow
def test_a_recorded_dividend_is_no_step_of_its_own(venue, tmp_path):
    def steps(dividend):
        rows = f"2024-03-04,50,50,50,50,0\n2024-03-05,48,48,48,48,{dividend}"
        (path := tmp_path / "ETHUSDT.csv").write_text(f"date,open,high,low,close,dividend\n{rows}")
        venue.set_up(replay=path)
        return [venue.step() for _ in range(4)]

    assert steps(2) == steps(0) == [True, True, True, False]


@slow
def test_bad_arguments_are_named_and_the_venue_goes_on(venue):
    calls = {
        "markets are BTC-USDT, ETH-USDT": lambda: venue.set_book("SOL"),
        "0.001 must be a positive multiple of 0.01": lambda: venue.set_book(ETH, [(0.001, 1)]),
        "bid 2 must be below the ask 1": lambda: venue.set_book(ETH, [(2, 1)], [(1, 1)]),
        "rejects these orders with INVALID_QUANTITY": lambda: venue.set_book(ETH, [(2, 10**12)]),
        "needs a recording": venue.step,
        "count": lambda: venue.reject_next(count=0),
        "no such trader": lambda: venue.orders("eve"),
        "fund.*funds": lambda: venue.set_up(fund={}),
        "no market uses USTD.*USDT": lambda: venue.set_up(funds={"USTD": 5}),
        "-5 USDT must be 0 or more": lambda: venue.set_up(funds={"USDT": -5}),
        "eve: no such trader": lambda: venue.connect_ccxt(object(), "eve"),
        "object is a class": lambda: venue.connect_ccxt(object),
        "name": lambda: venue.set_up(traders=["a b"]),
    }
    for message, call in calls.items():
        with pytest.raises(ValueError, match=message):
            call()

    assert venue.balances()["ETH"] == 1000
    with (
        pytest.raises(ValueError, match="no such term"),
        testing.lockstep_venue(markets={"A": {"tic": 1}}),
    ):
        pass


@slow
def test_the_command_is_one_process_and_leaves_nothing(tmp_path, monkeypatch):
    (setup := tmp_path / "setup.toml").write_text('markets = ["ABC"]\nfunds = { USD = 7.5 }\n')
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    command = [sys.executable, "-m", "cli.exchange", "test-venue", setup, "--until-input-ends"]

    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        found = json.loads(process.stdout.readline())
        assert testing.Venue(found["control"]).balances() == {"USD": 7.5}
        assert psutil.Process(process.pid).children() == []

    assert (process.returncode, list(tmp_path.iterdir())) == (0, [setup])


@slow
async def test_a_market_order_without_any_price_is_not_called_a_lack_of_funds(venue, http):
    key, secret = venue.keys["alice"]
    now = (await get(http, "/api/v3/time"))["serverTime"]
    query = f"symbol=ETHUSDT&side=BUY&type=MARKET&quantity=1&timestamp={now}"
    query += f"&signature={hmac.digest(secret.encode(), query.encode(), 'sha256').hex()}"
    answer = await http.post(f"/api/v3/order?{query}", headers={"X-MBX-APIKEY": key})

    assert "has no price" in (await answer.json())["msg"]
