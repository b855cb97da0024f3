"""Trade through unmodified ccxt.pro and check the values. Runs in the judges' environment.

Usage: ccxt_client.py CLASS URL ALICE_TOKEN BOB_TOKEN MARKET_ID
"""

from __future__ import annotations

import asyncio
import re
import sys
from pathlib import Path

import ccxt
import pytest

PAIR = "ETH/USD"


def connect(name, url, token):
    sys.path.insert(0, str(Path(__file__).parents[2] / "examples/bots"))
    import with_ccxt

    client = with_ccxt.connect(url, *token.split(":"), name)
    client.enableRateLimit, client.timeout = False, 60_000
    assert set(re.findall(r"://([^:/']+)", str(client.urls["api"]))) == {"127.0.0.1"}
    return client


def check(actual, **expected):
    assert {name: actual[name] for name in expected} == expected, actual


async def trade(alice, bob, market_id):
    market = (await alice.load_markets())[PAIR]
    check(market, id=market_id, spot=True, active=True)
    check(market["precision"], price=0.01, amount=0.001)
    check(alice.markets["ABC/USD"], id="ABC")
    await bob.create_order(PAIR, "limit", "sell", 2, 3000.5)
    bought = await alice.create_order(PAIR, "limit", "buy", 0.5, 3001)
    check(bought, status="closed", filled=0.5, remaining=0, average=3000.5, cost=1500.25)
    check(bought["fee"], cost=1.50025, currency="USD")
    resting = await alice.create_order(PAIR, "limit", "buy", 1, 2900, {"postOnly": True})
    check(await alice.fetch_order(resting["id"], PAIR), status="open", price=2900, postOnly=True)
    edited = await alice.edit_order(resting["id"], PAIR, "limit", "buy", 1.25, 2950)
    check(*await alice.fetch_open_orders(PAIR), id=edited["id"], amount=1.25, price=2950)
    check(*await alice.fetch_my_trades(PAIR), order=bought["id"], side="buy", takerOrMaker="taker")
    check(*await alice.fetch_order_trades(bought["id"], PAIR), amount=0.5, price=3000.5)
    check((await bob.fetch_balance())["ETH"], free=8, used=1.5, total=9.5)
    check((await alice.fetch_balance())["USD"], total=98498.24975)
    check(await alice.fetch_trading_fee(PAIR), maker=0.0002, taker=0.001)
    return edited


async def read_market(alice):
    check(await alice.fetch_order_book(PAIR), bids=[[2950, 1.25]], asks=[[3000.5, 1.5]])
    check(*await alice.fetch_trades(PAIR), price=3000.5, amount=0.5, side="buy")
    ticker = await until(lambda: alice.fetch_ticker(PAIR), lambda ticker: ticker["bid"] == 2950)
    check(ticker, last=3000.5, ask=3000.5, baseVolume=0.5, quoteVolume=1500.25)
    check((await alice.fetch_tickers())[PAIR], vwap=3000.5)
    check((await alice.fetch_bids_asks([PAIR, "ABC/USD"]))[PAIR], bidVolume=1.25, askVolume=1.5)
    check((await alice.fetch_last_prices([PAIR]))[PAIR], price=3000.5)
    candle, *later = await alice.fetch_ohlcv(PAIR, "1m", alice.milliseconds() - 600_000)
    assert candle[1:] == [3000.5] * 4 + [0.5], candle
    assert [one[1:] for one in later] in ([], [[3000.5] * 4 + [0]]), later  # a minute may begin
    assert abs(await alice.fetch_time() - alice.milliseconds()) < 60_000
    check(await alice.fetch_status(), status="ok")


async def cancel_and_fail(alice, order):
    check(await alice.cancel_order(order["id"], PAIR), status="canceled", amount=1.25)
    stop = await alice.create_order(PAIR, "limit", "sell", 0.1, 2800, {"stopLossPrice": 2850})
    check(stop, status="open", triggerPrice=2850)
    check(*await alice.cancel_all_orders(PAIR), id=stop["id"])
    assert [row["status"] for row in await alice.fetch_orders(PAIR)] == ["closed"] + [
        "canceled"
    ] * 3
    check(
        await alice.create_order(PAIR, "limit", "buy", 1, 2000, {"timeInForce": "IOC"}),
        status="expired",
    )
    if alice.id == "binance":  # binanceus never sends quoteOrderQty
        check(await alice.create_market_buy_order_with_cost(PAIR, 301), filled=0.1, cost=300.05)
    else:
        check(await alice.create_order(PAIR, "market", "buy", 0.1), filled=0.1, cost=300.05)
    with pytest.raises(ccxt.InsufficientFunds):
        await alice.create_order(PAIR, "limit", "buy", 100, 2900)
    with pytest.raises(ccxt.OrderImmediatelyFillable):
        await alice.create_order(PAIR, "limit", "buy", 1, 3001, {"postOnly": True})
    with pytest.raises(ccxt.OrderNotFound):
        await alice.cancel_order(order["id"], PAIR)


async def until(read, holds):
    while not holds(value := await read()):  # noqa: ASYNC110 - each read waits
        await asyncio.sleep(0)
    return value


async def stream(alice, bob):
    book = await alice.watch_order_book(PAIR)
    check(book, bids=[], asks=[[3000.5, 1.4]])
    watches = asyncio.gather(
        alice.watch_trades(PAIR),
        alice.watch_my_trades(PAIR),
        until(lambda: alice.watch_orders(PAIR), lambda orders: orders[0]["status"] == "closed"),
        until(alice.watch_balance, lambda balance: "ETH" in balance),
        until(lambda: alice.watch_ticker(PAIR), lambda ticker: ticker["last"] == 2999),
        until(lambda: alice.watch_ohlcv(PAIR, "1m"), lambda candles: candles[-1][4] == 2999),
        until(lambda: alice.watch_bids_asks([PAIR]), lambda quotes: quotes[PAIR]["ask"] == 2999),
    )
    offer = await bob.create_order_ws(PAIR, "limit", "sell", 1, 2999)
    while not watches.done():  # ccxt does not report when a subscription has started
        check(await alice.create_order(PAIR, "market", "buy", 0.001), average=2999)
        await asyncio.wait([watches], timeout=0.5)
    trades, fills, orders, balance, *_ = watches.result()
    check(trades[-1], price=2999, amount=0.001, side="buy")
    check(fills[-1], price=2999, amount=0.001, fee={"cost": 0.002999, "currency": "USD"})
    check(orders[0], filled=0.001, average=2999, type="market")
    assert 10.6 < balance["ETH"]["total"] < 11, balance
    check(await bob.cancel_order_ws(offer["id"], PAIR), status="canceled")
    await bob.create_order(PAIR, "limit", "buy", 0.25, 2990)
    await until(lambda: asyncio.sleep(0.05, book["bids"]), bool)
    check(book, bids=[[2990, 0.25]], asks=[[3000.5, 1.4]])


async def main(name, url, alice_token, bob_token, market_id):
    async with (
        connect(name, url, alice_token) as alice,
        connect(name, url, bob_token) as bob,
        asyncio.timeout(80),
    ):
        order = await trade(alice, bob, market_id)
        await read_market(alice)
        await cancel_and_fail(alice, order)
        await stream(alice, bob)
        alice.secret = "wrong"
        with pytest.raises(ccxt.AuthenticationError):
            await alice.fetch_balance()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
