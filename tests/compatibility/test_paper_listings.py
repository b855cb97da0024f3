"""A paper venue that replays a perpetual serves the bots of releases 0.3.0 and later."""

from __future__ import annotations

import hmac
import json
import subprocess
import sys
import time
from contextlib import asynccontextmanager
from decimal import Decimal
from urllib.parse import urlencode

import aiohttp
import pytest

from cli.local.local_exchange import running
from exchange.client import AsyncClient
from tests.backtest_rig import QUOTES, TRADES, tardis
from tests.released_build import released_python
from tests.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

SPOT, FUTURES = "/api/v3", "/fapi/v1"


class Bot:
    """A Binance client of the trader alice."""

    def __init__(self, operator, http, key):
        self.operator = operator
        self._http = http
        self._key = key

    async def get(self, path, **fields):
        return await (await self._http.get(path, params=fields)).json()

    async def signed(self, method, path, **fields):
        query = urlencode(fields | {"timestamp": int(time.time() * 1000), "recvWindow": 60_000})
        signature = hmac.new(self._key.secret.encode(), query.encode(), "sha256").hexdigest()
        url = f"{path}?{query}&signature={signature}"
        response = await self._http.request(method, url, headers={"X-MBX-APIKEY": self._key.key})
        assert response.status == 200, await response.text()
        return await response.json()

    async def symbols(self, api):
        return [row["symbol"] for row in (await self.get(f"{api}/exchangeInfo"))["symbols"]]

    async def trade(self, api, side, qty, ask, symbol="ETHUSDT"):
        async def has_book():
            asks = (await self.get(f"{api}/depth", symbol=symbol)).get("asks")
            return asks and Decimal(asks[0][0]) == ask

        await eventually(has_book)
        terms = {"side": side, "type": "MARKET", "quantity": qty, "newOrderRespType": "RESULT"}
        answer = await self.signed("POST", f"{api}/order", symbol=symbol, **terms)
        assert (answer["symbol"], answer["status"]) == (symbol.replace("-", ""), "FILLED")

    async def balances(self):
        account = await self.signed("GET", f"{SPOT}/account")
        return {row["asset"]: Decimal(row["free"]) for row in account["balances"]}

    async def position(self):
        (row,) = await self.signed("GET", "/fapi/v2/positionRisk", symbol="ETHUSDT")
        return Decimal(row["positionAmt"])


@asynccontextmanager
async def paper_venue(folder, ask, *options, release=None, name="binance-futures,ETHUSDT"):
    """Each start replays another `ask`, by which a bot knows that the book is the new one."""

    def exchange(*arguments):
        python = released_python(release) if release else [sys.executable]
        command = [*python, "-m", "cli.exchange", *arguments, f"--data={folder / 'data'}"]
        done = subprocess.run(
            command, cwd=folder, capture_output=True, text=True, check=False, timeout=120
        )
        assert done.returncode == 0, done.stderr

    quotes = tardis(folder / "quotes.csv", QUOTES, [(0, f"9000,{ask},{ask - 1},9000")], name)
    trades = tardis(folder / "trades.csv", TRADES, [(0.001, f"1,buy,{ask},5")], name)
    replay = f"--replay={quotes}", f"--replay={trades}"
    try:
        exchange("up", "--single", "--detach", "--port=0", *replay, *options)
        async with AsyncClient(running(folder / "data").endpoint, operator="test") as operator:

            async def web_address():
                services = await operator.services()
                return next(
                    (row.endpoints.get("http") for row in services if row.name == "web"), ""
                )

            key = await operator.create_api_key(member="alice")
            async with aiohttp.ClientSession(await eventually(web_address)) as http:
                yield Bot(operator, http, key)
    finally:
        exchange("down")


@pytest.mark.parametrize("release", [None, "0.3.0", "0.4.0", "0.5.0"])
async def test_spot_and_futures_bots_trade_on_a_directory_of_any_release(tmp_path, release):
    coins, cash, position = 1000, 10_000_000, 0
    async with paper_venue(tmp_path, 3000, release=release) as bot:
        if release != "0.4.0":
            await bot.trade(SPOT, "BUY", 1, 3000)
            coins += 1
            cash -= 3000
        if release != "0.3.0":
            await bot.trade(FUTURES, "SELL", 1, 3000)
            position -= 1

    # A listing that exists is still replayed under a later edition.
    for ask, options in ((3001, []), (3002, ["--edition=0.4"])):
        async with paper_venue(tmp_path, ask, *options) as bot:
            await bot.trade(SPOT, "BUY", 3, ask)
            await bot.trade(SPOT, "SELL", 1, ask, symbol="ETH-USDT")
            await bot.trade(FUTURES, "SELL", 5, ask)
            coins += 2
            cash -= 2 * ask + 1
            position -= 5

            assert await bot.symbols(SPOT) == await bot.symbols(FUTURES) == ["ETHUSDT"]
            assert await bot.balances() == {"ETH": coins, "USDT": cash}
            assert await bot.position() == position
            (perpetual,) = await bot.operator.perpetuals()
            assert perpetual.symbol == ("ETH-USDT-PERP" if release == "0.3.0" else "ETH-USDT")
            assert "is refused" not in str(await bot.operator.services())


async def test_a_trader_who_overdrew_under_030_does_not_stop_the_start(tmp_path):
    async with paper_venue(tmp_path, 3000, release="0.3.0") as bot:
        await bot.trade(SPOT, "BUY", 4000, 3000)

    for ask, cash in ((3001, -2_000_000), (3002, -1_997_000)):
        async with paper_venue(tmp_path, ask) as bot:
            assert (await bot.balances())["USDT"] == cash
            await bot.trade(SPOT, "SELL", 1, ask)


async def test_a_perpetual_that_is_no_pair_keeps_its_name_in_the_spot_api(tmp_path):
    async with paper_venue(tmp_path, 3000, name="hyperliquid,BTC") as bot:
        await bot.trade(SPOT, "BUY", 2, 3000, symbol="BTC")
        await bot.trade(FUTURES, "BUY", 1, 3000, symbol="BTCUSD")

        assert await bot.balances() == {"BTC": 2, "USD": 9_994_000}


async def test_the_newest_edition_lists_only_the_perpetual(tmp_path):
    async with paper_venue(tmp_path, 3000, "--edition=0.5") as bot:
        await bot.trade(FUTURES, "BUY", 1, 3000)

        assert await bot.symbols(SPOT) == []


async def test_the_binance_profile_follows_the_options_of_each_start(tmp_path):
    least = {"filterType": "NOTIONAL", "minNotional": "77", "maxNotional": "9000"}
    row = {"symbol": "ETHUSDT", "baseAsset": "ETH", "quoteAsset": "USDT", "filters": [least]}
    (info := tmp_path / "info.json").write_text(json.dumps({"symbols": [row]}))
    options, name = ("--edition=0.5", f"--exchange-info={info}"), "binance,ETHUSDT"

    async with paper_venue(tmp_path, 3000, *options, "--without=bans", name=name) as bot:
        await bot.trade(SPOT, "BUY", 1, 3000)

        assert least in (await bot.get(f"{SPOT}/exchangeInfo"))["symbols"][0]["filters"]
        assert (await bot.balances())["ETH"] == Decimal("1000.999")

    async with paper_venue(tmp_path, 3001, "--no-binance-profile", name=name) as bot:
        await bot.trade(SPOT, "BUY", 1, 3001, symbol="ETH-USDT")

        assert (await bot.balances())["ETH"] == Decimal("1001.999")


async def test_a_stated_kind_wins(tmp_path):
    (terms := tmp_path / "terms.toml").write_text('[instruments.ETHUSDT]\nkind = "spot"\n')
    async with paper_venue(tmp_path, 3000, f"--replay={terms}") as bot:
        await bot.trade(SPOT, "BUY", 1, 3000)

        assert [row.symbol for row in await bot.operator.list_instruments()] == ["ETH-USDT"]
