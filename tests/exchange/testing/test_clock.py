"""One clock for the server, the market and the recording, and the candles and fills it gives."""

from __future__ import annotations

import time
from datetime import UTC, date, datetime

import aiohttp
import pytest

from exchange.testing.clock import moment_ns
from tests.binance_bot import HOUR_S, MARCH_4_S, Bot, bars, fix_session, recording
from tests.waiting import TIMEOUT_S

slow = pytest.mark.slow
ETH, MARCH_4_MS, HOUR_MS = "ETH-USDT", MARCH_4_S * 1000, HOUR_S * 1000
BARS = [(3000, 3010, 2990, 3005, 40), (3005, 3020, 2900, 2950, 41), (2800, 2810, 2790, 2805, 7)]


def bot_at(venue, **setup):
    venue.set_up(edition="0.6", **setup)
    return Bot(venue)


@pytest.mark.parametrize(
    "given",
    [
        *("2024-03-04", "2024-03-04 00:00", "2024-03-04T01:00:00+01:00", date(2024, 3, 4)),
        *(datetime(2024, 3, 4, tzinfo=UTC), MARCH_4_S, float(MARCH_4_S), MARCH_4_MS),
        *(MARCH_4_MS * 1000, MARCH_4_MS * 10**6),
    ],
)
def test_a_time_has_many_forms(given):
    assert moment_ns("start", given) == MARCH_4_S * 10**9


@pytest.mark.parametrize("given", ["soon", "", 0, -5, True, "1969-01-01", 10**30, "2024-02-30"])
def test_a_bad_time_is_refused(given):
    with pytest.raises(ValueError, match="start: "):
        moment_ns("start", given)


def test_bars_give_exact_candles_and_fills_without_their_future(lockstep_process, tmp_path):
    venue = lockstep_process
    bot = bot_at(venue, replay=bars(tmp_path, BARS))
    assert (bot.server_ms(), bot.candles()) == (MARCH_4_MS, [(MARCH_4_S, *[3000] * 4, 0)])
    assert [bot.order(side)["status"] for side in ("BUY", "SELL")] == ["FILLED"] * 2
    bot.order("BUY", "LIMIT", price=2990)  # the first bar only touches it
    bot.order("SELL", "STOP_LOSS", stopPrice=2930)
    bot.order("SELL", "STOP_LOSS", stopPrice=2850)  # the third bar opens below it

    venue.step("90m")
    assert bot.candles() == [(MARCH_4_S, *BARS[0]), (MARCH_4_S + HOUR_S, *[3005] * 4, 0)]
    assert len(bot.fills()) == 2
    assert [venue.step() for _ in range(3)] == [True, True, False]

    assert bot.fills() == [(3000, 1), (3000, 1), (2990, 1), (2930, 1), (2800, 1)]
    assert [row[1:] for row in bot.candles()[:3]] == BARS
    assert bot.candles("1d") == [(MARCH_4_S, 3000, 3020, 2790, 2805, 88)]
    assert bot.server_ms() == MARCH_4_MS + 3 * HOUR_MS == venue.now() // 10**6


@slow
def test_a_resting_order_gets_at_most_a_quarter_of_the_volume_at_each_price(
    lockstep_process, tmp_path
):
    bot = bot_at(lockstep_process, replay=bars(tmp_path, BARS))
    bot.order("BUY", "LIMIT", quantity=25, price=2995)

    lockstep_process.step()

    assert bot.fills() == [(2995, 10)]
    assert bot.order("SELL", quantity=2)["status"] == "FILLED"


@slow
def test_an_exit_is_reached_within_the_bar_of_its_entry(lockstep_process, tmp_path):
    bot = bot_at(lockstep_process, replay=bars(tmp_path, BARS))
    lockstep_process.step()
    entry = {"workingType": "LIMIT", "workingSide": "BUY", "workingTimeInForce": "GTC"}
    entry |= {"workingPrice": 2960, "workingQuantity": 2, "pendingQuantity": 2}
    stop = {"pendingType": "STOP_LOSS", "pendingSide": "SELL", "pendingStopPrice": 2940}
    assert "code" not in bot.call("POST", "orderList/oto", symbol="ETHUSDT", **entry, **stop)
    bot.order("SELL", "TAKE_PROFIT", stopPrice=3015)
    bot.order("SELL", "STOP_LOSS", trailingDelta=100)  # 1 % below the high of 3020; the tick is 1

    lockstep_process.step()

    assert bot.fills() == [(3015, 1), (2989, 1), (2960, 2), (2940, 2)]


@slow
def test_a_tape_gives_candles_and_fills(lockstep_process, tmp_path):
    trades = [(3000, 2, "buy"), (3010, 3, "buy"), (2980, 4, "sell"), (2950, 5, "sell")]
    bot = bot_at(lockstep_process, replay=recording(tmp_path, "price,qty,side", trades, 1800))
    bot.order("BUY")
    bot.order("BUY", "LIMIT", quantity=6, price=2990)
    bot.order("SELL", "STOP_LOSS", stopPrice=2970)

    lockstep_process.advance("90m")

    assert bot.fills() == [(3000, 1), (2990, 4), (2990, 2), (2950, 1)]
    assert [row[1:] for row in bot.candles()] == [
        (3000, 3010, 3000, 3010, 5),
        (2980, 2980, 2950, 2950, 9),
    ]


@slow
def test_what_a_recording_has_before_the_start_is_its_past(lockstep_process, tmp_path):
    rows = [(3000 + n, 3010 + n, 2990 + n, 3001 + n, 40) for n in range(600)]
    start_s = MARCH_4_S + 499 * HOUR_S + 60
    bot = bot_at(lockstep_process, replay=bars(tmp_path, rows), start=start_s)

    assert [row[1:] for row in bot.candles()] == [*rows[:499], (*[3499] * 4, 0)]
    assert bot.order()["fills"][0]["price"] == "3499.00000000"
    lockstep_process.step()
    assert bot.candles()[-2][1:] == rows[499]


@slow
def test_only_the_bars_that_reach_an_order_are_played(lockstep_process, tmp_path):
    venue, rows = (
        lockstep_process,
        [(3000 + n, 3010 + n, 2990 + n, 3001 + n, 40) for n in range(400)],
    )
    rows[100] = 3100, 3110, 2800, 3101, 40
    bot = bot_at(venue, replay=bars(tmp_path, rows))
    bot.order("BUY", "LIMIT", price=2900)
    bot.order("SELL", "STOP_LOSS", stopPrice=2850)
    bot.order("SELL", "LIMIT", price=3300)  # the high of bar 290 only touches it

    venue.advance("400h")

    assert bot.fills() == [(2900, 1), (2850, 1), (3300, 1)]
    times = [row["time"] for row in bot.call("GET", "myTrades", symbol="ETHUSDT")]
    assert [(ms - MARCH_4_MS) // HOUR_MS for ms in times] == [100, 100, 291]
    assert [row[1:] for row in bot.candles()[:400]] == rows
    assert len(bot.get("trades", symbol="ETHUSDT")) < 40
    bot.order()
    assert bot.fills()[-1] == (3400, 1)


@slow
def test_a_trailing_stop_sees_every_bar(lockstep_process, tmp_path):
    rows = [(x, x, x, x, 40) for x in (3000, 3100, 3200, 3150, 3300, 3300)]
    bot = bot_at(lockstep_process, replay=bars(tmp_path, rows))
    bot.order("SELL", "STOP_LOSS", trailingDelta=100)

    lockstep_process.advance("6h")

    assert bot.fills() == [(3150, 1)]


@slow
def test_a_perpetual_is_played_bar_by_bar_only_while_it_is_held(lockstep_process, tmp_path):
    (terms := tmp_path / "terms.toml").write_text('[instruments.ETHUSDT]\nkind = "perpetual"\n')
    rows = [(3000, 3001, 2500 if n in {3, 50} else 2999, 3000, 9) for n in range(54)]
    venue, setup = lockstep_process, {"funds": {"USDT": 1000}, "markets": ["ETH/USDT:USDT"]}
    venue.set_up(edition="0.6", replay=[bars(tmp_path, rows), terms], **setup)
    bot = Bot(venue, "/fapi/v1/")

    venue.advance("48h")
    assert len(bot.get("trades", symbol="ETHUSDT")) < 20
    assert [float(x["fundingRate"]) for x in bot.get("fundingRate", symbol="ETHUSDT")] == [1e-4] * 6
    bot.order(quantity=3)
    assert len(venue.balances()) == 2
    venue.advance("6h")

    assert venue.balances() == {"USDT": 1000}  # liquidated in bar 50


@slow
def test_what_a_recording_lacks_is_refused(lockstep_process, tmp_path):
    path = bars(tmp_path, BARS)
    with pytest.raises(ValueError, match=r"start: .* leaves nothing to play"):
        bot_at(lockstep_process, replay=path, start="2024-03-04 03:00")
    bot = bot_at(lockstep_process, replay=path, start="2024-03-04 02:00")

    refusal = bot.get("klines", symbol="ETHUSDT", interval="30m")

    assert refusal["code"] == -1120
    assert "30m is shorter than the recording's bars of 3600 seconds" in refusal["msg"]
    assert len(bot.candles()) == 3


def test_an_order_before_any_price_names_the_cause(lockstep_process):
    venue = lockstep_process
    spot = bot_at(venue, markets=["ETH-USDT", "ETH-PERP"])
    futures = Bot(venue, "/fapi/v1/")

    assert spot.order()["msg"].startswith("the instrument has no price")
    assert all("set_book" in bot.order()["msg"] for bot in (spot, futures))
    venue.set_book("ETH/USDT:USDT", [(2999, 9)], [(3001, 9)])
    futures.order()
    assert venue.balances()["ETH-PERP"] == 1
    assert float(futures.get("premiumIndex", symbol="ETHUSDT")["indexPrice"]) == 3000


@slow
def test_a_perpetual_on_bars_is_liquidated_at_the_low(lockstep_process, tmp_path):
    (terms := tmp_path / "terms.toml").write_text('[instruments.ETHUSDT]\nkind = "perpetual"\n')
    rows = [*[(3000, 3001, 2999, 3000, 9)] * 9, (3000, 3001, 2500, 3000, 9)]
    venue = lockstep_process
    venue.set_up(edition="0.6", replay=[bars(tmp_path, rows), terms], funds={"USDT": 1000})
    bot = Bot(venue, "/fapi/v1/")
    bot.order(quantity=3)
    assert bot.fills("userTrades") == [(3000, 3)]

    venue.step("9h")
    assert len(bot.call("GET", "income", incomeType="FUNDING_FEE")) == 1
    assert len(venue.balances()) == 2
    venue.step()

    assert venue.balances() == {"USDT": 1000}  # that of the spot account


@slow
async def test_the_kline_stream_closes_each_bar_once(lockstep_process, tmp_path):
    venue, closed = lockstep_process, []
    bot_at(venue, replay=bars(tmp_path, BARS))
    async with (
        aiohttp.ClientSession() as http,
        http.ws_connect(f"{venue.ws_url}/ws/ethusdt@kline_1h") as stream,
    ):
        await stream.receive_json(timeout=TIMEOUT_S)
        venue.step("3h")
        while len(closed) < len(BARS):
            if (kline := (await stream.receive_json(timeout=TIMEOUT_S))["k"])["x"]:
                closed.append(tuple(float(kline[name]) for name in "ohlcv"))

    assert closed == BARS


@slow
def test_a_test_adds_a_past(lockstep_process):
    venue, bot = lockstep_process, bot_at(lockstep_process, start="2024-03-04 03:10")
    calls = {
        r"candles\[1\]: its open and close": ("1h", [BARS[0], (5, 4, 3, 3, 1)]),
        "has 2 values": ("1h", [(1, 2)]),
        "no such interval": ("7h", BARS),
    }
    for message, arguments in calls.items():
        with pytest.raises(ValueError, match=message):
            venue.add_candles(ETH, *arguments)

    venue.add_candles(ETH, "1h", BARS)
    venue.trade(ETH, "buy", 2, 2806)

    assert bot.candles() == [
        (MARCH_4_S + n * HOUR_S, *row) for n, row in enumerate([*BARS, (*[2806] * 4, 2)])
    ]
    with pytest.raises(ValueError, match="already has one at 2024-03-04T00:00"):
        venue.add_candles(ETH, "1h", BARS)


@slow
def test_honest_clocks_can_sign_and_a_stale_one_cannot(lockstep_process):
    venue, bot = lockstep_process, bot_at(lockstep_process, start="2024-03-04")
    synced_ms = bot.server_ms()
    assert 0 <= synced_ms - MARCH_4_MS < 60_000
    offset_ms = synced_ms - int(time.time() * 1000)

    moved_ms = venue.advance("8h") // 10**6

    machine_ms = int(time.time() * 1000)
    for now_ms in (machine_ms, moved_ms, machine_ms + offset_ms):
        assert bot.code_at(timestamp=now_ms - 500, recvWindow=30_000) is None
        assert bot.code_at(timestamp=now_ms - 60_000) == -1021
        assert bot.code_at(timestamp=now_ms + 60_000) == -1021


@slow
@pytest.mark.parametrize("follows", [False, True])
def test_a_fix_session_outlasts_a_jump_and_has_its_clients_time(
    lockstep_process, tmp_path, follows
):
    venue = lockstep_process
    bot_at(venue, replay=bars(tmp_path, BARS))
    now_s = (lambda: venue.now() / 1e9) if follows else time.time
    with fix_session(venue, now_s) as (send, receive):
        venue.step("2h")
        send("D", "11=a|55=ETH-USDT|54=1|38=1|40=1|59=3|60=NOW")

        assert receive(39, 60).startswith("0 20240304-02:00:00")
        status, price, sent = receive(39, 31, 52).split()
        assert (status, price, sent.startswith("2024")) == ("2", "2800", follows)


@slow
def test_the_clock_goes_back_only_before_the_market_changes(lockstep_process):
    venue, bot = lockstep_process, bot_at(lockstep_process)
    venue.set_time("2024-03-04")
    assert [bot.server_ms(), bot.code_at(), bot.server_ms()] == [MARCH_4_MS, None, MARCH_4_MS]

    venue.trade(ETH, "buy", 1, 3000)
    venue.set_time(MARCH_4_S + HOUR_S)
    with pytest.raises(ValueError, match="not to 2024-03-01"):
        venue.set_time("2024-03-01")

    assert [row[0] for row in bot.candles()] == [MARCH_4_S, MARCH_4_S + HOUR_S]
    venue.reset()
    assert abs(bot.server_ms() / 1000 - time.time()) < 60


@slow
def test_an_earlier_edition_keeps_the_servers_real_time(lockstep_process):
    venue = lockstep_process
    venue.set_up(edition="0.4")
    moved_ms, bot = venue.advance("8h") // 10**6, Bot(venue)

    assert (bot.code_at(), bot.code_at(timestamp=moved_ms)) == (None, -1021)
    assert abs(bot.server_ms() / 1000 - time.time()) < 60
    for call in (lambda: venue.set_up(edition="0.4", start=MARCH_4_S), venue.follow_clock):
        with pytest.raises(ValueError, match=r'needs edition="0\.5"'):
            call()
