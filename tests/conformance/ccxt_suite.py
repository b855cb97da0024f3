"""Run the tests that ship in the ccxt package, without its skip list. Needs the judges' Python.

Usage: ccxt_suite.py rest|ws binance|binanceusdm
It writes results.json, which has each test's error, or "" if it passed.
"""

from __future__ import annotations

import asyncio
import importlib
import inspect
import json
import os
import runpy
import sys
from pathlib import Path

import ccxt

connect = runpy.run_path(Path(__file__).parents[2] / "examples/bots/with_ccxt.py")["connect"]

PACKAGES = {"rest": "test.exchange.async", "ws": "pro.test.Exchange"}
OUTSIDE = {"proxies", "un_watch_positions"}
"""These call public proxies and Binance's testnet."""
ALWAYS = {"loadmarkets", "features", "afterconstruct"}
OF_FUTURES = ("funding", "leverage", "margin", "open_interest", "position", "ledger", "liquid")
SECONDS = 60


def client_of(trader, name):
    key, secret = os.environ[f"LOCKSTEP_{trader}"].split(":")
    client = connect(os.environ["LOCKSTEP_URL"], key, secret, name)
    client.timeout = SECONDS * 1000
    return client


def tests_of(kind, client):
    """By name, those of the methods that the client has."""
    has = ALWAYS | {name.lower() for name, value in client.has.items() if value}
    folder = Path(ccxt.__file__).parent / PACKAGES[kind].replace(".", "/")
    for name in sorted({x.stem.removeprefix("test_") for x in folder.glob("test_*.py")} - OUTSIDE):
        applies = client.id == "binanceusdm" or not any(word in name for word in OF_FUTURES)
        if applies and name.replace("_", "") in has:
            module = importlib.import_module(f"ccxt.{PACKAGES[kind]}.test_{name}")
            yield name, getattr(module, f"test_{name}")


async def outcome(name, test, client, symbols):
    symbol = symbols["liquid" in name]
    given = {"symbol": symbol, "symbols": symbols, "code": symbol if "liquid" in name else "USDT"}
    arguments = [given[x] for x in list(inspect.signature(test).parameters)[2:]]
    try:
        await asyncio.wait_for(test(client, {}, *arguments), SECONDS)
    except Exception as error:  # outermost: test_ccxt_suite.py judges it
        return f"{error!r:.1500}"
    return ""


async def keep_trading(client, gambler, symbols):
    """A stream's test needs events. The venue's test moves the second market against `gambler`."""
    if gambler.id == "binanceusdm":
        await gambler.set_margin_mode("isolated", symbols[1])
        await gambler.set_leverage(20, symbols[1])
    while True:
        for side in ("buy", "sell"):
            await client.create_order(symbols[0], "market", side, 0.01)
            await asyncio.sleep(0.4)
        await gambler.create_order(symbols[1], "market", "buy", 0.001)


async def main(kind, name):
    symbols = [f"{x}/USDT" + ":USDT" * (name == "binanceusdm") for x in ("ETH", "BTC")]
    async with (
        client_of("ALICE", name) as client,
        client_of("ALICE", name) as trader,
        client_of("BOB", name) as gambler,
    ):
        await client.load_markets()
        for order in (("market", "buy", 2), ("market", "sell", 1), ("limit", "buy", 1, 2900)):
            await trader.create_order(symbols[0], *order)
        tests = dict(tests_of(kind, client))
        runs = (outcome(*one, client, symbols) for one in tests.items())
        if kind == "rest":
            errors = [await run for run in runs]
        else:  # together, as ccxt's own runner does; each watches for 15 s
            async with asyncio.TaskGroup() as group:
                trading = group.create_task(keep_trading(trader, gambler, symbols))
                errors = await asyncio.gather(*runs)
                trading.cancel()
    return dict(zip(tests, errors, strict=True))


if __name__ == "__main__":
    Path("results.json").write_text(json.dumps(asyncio.run(main(*sys.argv[1:]))))
