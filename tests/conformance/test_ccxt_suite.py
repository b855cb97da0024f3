"""ccxt's own REST and WebSocket tests, on a test venue with the Binance profile."""

from __future__ import annotations

import asyncio
import itertools
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from tests.binance_bot import Bot
from tests.conformance.isolation import run_isolated
from tests.conformance.judges import judge_python

MARKETS = ["ETH-USDT", "BTC-USDT", "ETH-USDT-PERP", "BTC-USDT-PERP"]
pytestmark = [pytest.mark.bots, pytest.mark.timeout(600)]

NO_BOOK_TIME = '"timestamp" key is expected to have a value', "Binance's spot depth has no time"
AS_DICT = "fetchMarkets must return a dict", "ccxt returns a list"
NO_DATED = "no markets of type future", "it wants a dated future, and only perpetuals are listed"
FAILURES = {
    ("rest", "binance"): {
        "create_order": ("can only concatenate str", "the test adds a float to a string"),
        "fetch_l2_order_book": NO_BOOK_TIME,
        "fetch_markets": AS_DICT,
        "fetch_order_book": NO_BOOK_TIME,
        "fetch_tickers": ("2 tickers, 4 active markets", "it asks spot, and counts futures too"),
        "load_markets": NO_DATED,
    },
    ("rest", "binanceusdm"): {
        "create_order": ("KeyError('free')", "the test expects ETH in a wallet that holds USDT"),
        "fetch_ledger": ('"account" key is expected', "ccxt never sets it for Binance"),
        "fetch_ledger_entry": ("only be used for type option", "ccxt refuses before it asks"),
        "fetch_margin_modes": ("expected to be an array", "ccxt returns a dict"),
        "fetch_markets": AS_DICT,
        "load_markets": NO_DATED,
    },
    ("ws", "binance"): dict.fromkeys(
        ("watch_order_book", "watch_order_book_for_symbols"), NO_BOOK_TIME
    ),
    ("ws", "binanceusdm"): {
        "watch_balance": ("free is undefined", "Binance's ACCOUNT_UPDATE has no free balance"),
        "watch_positions": (
            '"notional" key is expected',
            "ccxt never sets it for a stream's event",
        ),
        "watch_liquidations": ("not subscriptable", "the test indexes the client"),
        "watch_liquidations_for_symbols": (
            "can only concatenate str",
            "the test adds an int to a string",
        ),
    },
}
"""Each test that fails: a part of its error, and why. All but NO_DATED would at Binance too."""
COUNTS = {
    ("rest", "binance"): 26,
    ("rest", "binanceusdm"): 36,
    ("ws", "binance"): 12,
    ("ws", "binanceusdm"): 15,
}


def quote(venue, market, price):
    bids, asks = ([(price + sign * n, 50) for n in range(1, 10)] for sign in (-1, 1))
    venue.set_book(market, bids, asks)


async def keep_moving(venue):
    """Each fall liquidates a long at a leverage of 20."""
    for price in itertools.cycle([60_000, 55_000]):
        await asyncio.to_thread(quote, venue, "BTC-USDT-PERP", price)
        await asyncio.sleep(2)


def open_market(venue, name):
    """Markets with a past, and a long that has been open for ten minutes."""
    now = datetime.now(UTC)
    # ccxt works a cross position's collateral out from its liquidation price, so it must have one.
    funds = {"USDT": 2000} if name == "binanceusdm" else {"USDT": 10**6, "ETH": 10}
    venue.set_up(edition="0.6", markets=MARKETS, funds=funds, start=now - timedelta(minutes=10))
    for market in MARKETS:
        price = 3000 if market.startswith("ETH") else 60_000
        venue.add_candles(market, "1m", [(price, price + 2, price - 2, price, 5)] * 3000)
        quote(venue, market, price)
    assert "orderId" in Bot(venue, "/fapi/v1/").order(quantity=0.1)
    venue.set_time(datetime.now(UTC), running=True)


@pytest.mark.parametrize(("kind", "name"), FAILURES)
async def test_only_the_listed_tests_fail(lockstep_venue, tmp_path, kind, name):
    open_market(venue := lockstep_venue, name)
    env = {f"LOCKSTEP_{trader.upper()}": key.token for trader, key in venue.keys.items()}
    command = judge_python("ccxt"), "-IB", Path(__file__).with_name("ccxt_suite.py"), kind, name
    async with asyncio.TaskGroup() as group:
        moving = group.create_task(keep_moving(venue))
        await run_isolated(venue.url, *command, folder=tmp_path, env=env)
        moving.cancel()
    results = json.loads((tmp_path / "results.json").read_text())
    failed, known = (
        {test: error for test, error in results.items() if error},
        FAILURES[kind, name],
    )

    assert failed.keys() == known.keys(), {x: results[x] for x in failed.keys() ^ known.keys()}
    for test, (text, _) in known.items():
        assert text in failed[test]
    assert len(results) == COUNTS[kind, name]
