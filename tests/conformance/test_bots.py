"""The recipes of examples/bots, run by unmodified clients that can reach only the venue.

Those marked `bots` need environments of their own, and run with `make bots`.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing
from decimal import Decimal
from pathlib import Path

import aiohttp
import psutil
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from cli.local.ports import free_ports
from exchange.client import AsyncClient
from tests.binance_rig import ETH, Key, crypto_venue, public_pem, set_up_crypto
from tests.conformance.isolation import isolated, run_isolated
from tests.conformance.judges import bot_program, judge_python
from tests.waiting import eventually

pytestmark = pytest.mark.timeout(600)

RECIPES = Path(__file__).parents[2] / "examples/bots"
PROGRAMS = Path(sys.executable).parent
BTC = "BTCUSDT"


async def run_recipe(folder, *command, has_key_pair=False):
    """Check the purchase that every recipe makes. Returns the output, and the ETH and USDT left."""
    async with crypto_venue(folder) as rig:
        await rig.dealer.limit("SELL", 10, 3001)
        await rig.dealer.limit("BUY", 10, 2999)
        env = {"LOCKSTEP_KEY": rig.trader.key, "LOCKSTEP_SECRET": rig.trader.secret}
        if has_key_pair:
            private = Ed25519PrivateKey.generate()
            form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
            (folder / "key.pem").write_bytes(
                private.private_bytes(*form, serialization.NoEncryption())
            )
            key, _ = await rig.api_key("trader", public_key=public_pem(private))
            env = {"LOCKSTEP_KEY": key, "LOCKSTEP_PRIVATE_KEY": "key.pem"}
        output = await run_isolated(rig.url, *command, folder=folder, env=env)
        found = re.search(
            r"^bought (\S+) at (\S+) fee (\S+)$.*^ETH (\S+)$", output, re.MULTILINE | re.DOTALL
        )
        assert found, output
        assert list(map(float, found.groups())) == [0.1, 3001, 0.15005, 10.1]
        assert await rig.trader.get("openOrders") == []
        balances = await rig.trader.balances()
        return output, [Decimal(balances[asset][0]) for asset in ("ETH", "USDT")]


BOUGHT = [Decimal("10.1"), 100_000 - Decimal("300.1") - Decimal("0.15005")]
SOLD = [Decimal("9.5"), BOUGHT[1] + Decimal("1799.4") - Decimal("0.8997")]


@pytest.mark.conformance
async def test_a_client_reaches_nothing_but_the_venue(tmp_path):
    script = "import socket, sys; socket.create_connection(('127.0.0.1', int(sys.argv[1])), 60)"
    async with (
        await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1") as venue,
        await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1") as other,
    ):
        own, foreign = (str(one.sockets[0].getsockname()[1]) for one in (venue, other))
        command = f"http://127.0.0.1:{own}", sys.executable, "-c", script
        await run_isolated(*command, own, folder=tmp_path)
        with pytest.raises(AssertionError, match="ConnectionRefusedError"):
            await run_isolated(*command, foreign, folder=tmp_path)


@pytest.mark.conformance
async def test_ccxt(tmp_path):
    _, left = await run_recipe(tmp_path, judge_python("ccxt"), "-I", RECIPES / "with_ccxt.py")
    assert left == BOUGHT


@pytest.mark.conformance
@pytest.mark.parametrize(
    ("name", "module"), [("python-binance", "binance"), ("binance-sdk-spot", "binance_sdk_spot")]
)
@pytest.mark.covers("python-binance", "binance-sdk-spot")
async def test_binance_clients(tmp_path, name, module):
    command = judge_python(module, "pytest"), "-IB", Path(__file__).with_name("binance_clients.py")
    _, left = await run_recipe(tmp_path, *command, name, has_key_pair="sdk" in name)
    assert left == SOLD


@pytest.mark.bots
async def test_nautilus_trader(tmp_path):
    command = bot_program("nautilus", "python"), "-Iu", RECIPES / "with_nautilus.py"
    output, left = await run_recipe(tmp_path, *command, has_key_pair=True)
    assert left == BOUGHT
    assert "ERROR" not in output, output


async def call(program, *words):
    command = [PROGRAMS / program, *map(str, words)]
    done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
async def cluster(tmp_path):
    """The crypto template on four nodes: an operator's client, its URL, and its data directory."""
    data, port = tmp_path / "venue", free_ports(1)[0]
    data.mkdir()
    (data / "services.toml").write_text(f'[web]\nlisten = "127.0.0.1:{port}"\n')
    try:
        up = "up", "--edition", "0.6", "--detach", "--no-demo-setup", "--data", data, "--port", 0
        endpoints = re.search(r"127\.0\.0\.1:\d+(,127\.0\.0\.1:\d+)+", await call("exchange", *up))[
            0
        ]
        async with AsyncClient(endpoints, operator="root", timeout=60) as admin:
            await set_up_crypto(admin)
            yield admin, endpoints, f"http://127.0.0.1:{port}", data
    finally:
        await call("exchange", "down", "--data", data)


class Freqtrade:
    """The recipe's bot, and its own record of its trades."""

    def __init__(self, folder, url, key):
        self.folder, self.url, self.log = folder, url, folder / "freqtrade.log"
        text = (RECIPES / "freqtrade/config.json").read_text()
        config = json.loads(text.replace("127.0.0.1:8080", url.removeprefix("http://")))
        (folder / "config.json").write_text(json.dumps(config))
        (folder / "user_data").mkdir()
        self.env = {"FREQTRADE__EXCHANGE__KEY": key.key, "FREQTRADE__EXCHANGE__SECRET": key.secret}

    def running(self):
        options = "--config", "config.json", "--strategy-path", RECIPES / "freqtrade"
        command = bot_program("freqtrade", "freqtrade"), "trade", *options
        return isolated(self.url, *command, log=self.log, env=self.env)

    def trades(self):
        """By pair: the amount, the exit's reason and price, and the open stops."""
        query = """SELECT pair, amount,
            iif(is_open, NULL, exit_reason), iif(is_open, NULL, close_rate),
            (SELECT count(*) FROM orders WHERE ft_trade_id = trades.id AND ft_is_open
             AND ft_order_side = 'stoploss') FROM trades"""
        with closing(sqlite3.connect(self.folder / "tradesv3.sqlite")) as db:
            has_tables = db.execute("SELECT 1 FROM sqlite_master WHERE name = 'orders'").fetchall()
            return sorted(db.execute(query)) if has_tables else []

    async def has(self, process, *wanted):
        def has_traded():
            assert process.returncode is None, self.log.read_text()
            return self.trades() == list(wanted)

        await eventually(
            has_traded,
            lambda: f"{self.trades()} is not {wanted}\n{self.log.read_text()}",
            seconds=200,
            every=0.25,
        )


async def move_market(dealer, symbol, price):
    """Quote around a price, and trade there."""
    await dealer.delete("openOrders", symbol=symbol)
    own = {"symbol": symbol, "selfTradePreventionMode": "NONE"}
    for side, quantity, at in (("SELL", 5, price + 1), ("BUY", 5, price), ("SELL", 0.01, price)):
        assert "orderId" in (answer := await dealer.limit(side, quantity, at, **own)), answer


@pytest.mark.bots
async def test_freqtrade_through_a_restart_a_day_end_and_a_failover(tmp_path, cluster):
    admin, endpoints, url, data = cluster
    async with aiohttp.ClientSession(url) as session:
        keys = [await admin.create_api_key(member=name) for name in ("trader", "dealer")]
        trader, dealer = (Key(session, one.key, one.secret) for one in keys)
        await move_market(dealer, ETH, 2999)
        await move_market(dealer, BTC, 59_999)
        # With a short retry horizon the engine forgets a filled stop at the day end.
        await call("exctl", "--endpoints", endpoints, "capacity", "set", "--retry-horizon", "1s")
        bot, held = Freqtrade(tmp_path, url, trader), ("BTC/USDT", 0.01, None, None, 1)
        async with bot.running() as process:
            await bot.has(process, held, ("ETH/USDT", 0.2, None, None, 1))
        assert (await trader.balances())["ETH"] == ("10.00000000", "0.20000000")

        await move_market(dealer, ETH, 2930)  # the stop fills while the bot is dead
        await asyncio.sleep(3)
        await call("exctl", "--endpoints", endpoints, "phase", "end-day", "--yes")
        sold = ("ETH/USDT", 0.2, "stoploss_on_exchange", 2930, 0)
        async with bot.running() as process:
            await bot.has(process, held, sold)
            await call("exctl", "--endpoints", endpoints, "phase", "end-day", "--yes")
            primary = (await admin.status()).nodes[0]
            assert str(data) in " ".join(psutil.Process(primary.pid).cmdline())
            os.kill(primary.pid, signal.SIGKILL)
            await admin.adjust_cash("dealer", "dealer", "BTC", "1", reason="needs a primary")
            assert (await admin.status()).header.epoch > primary.epoch
            assert (await trader.balances())["BTC"] == ("0.00000000", "0.01000000")

            await move_market(dealer, BTC, 58_600)
            await bot.has(process, ("BTC/USDT", 0.01, "stoploss_on_exchange", 58_600, 0), sold)

        for symbol in (ETH, BTC):
            orders = await trader.get("allOrders", symbol=symbol)
            assert [(row["type"], row["status"]) for row in orders] == [
                ("LIMIT", "FILLED"),
                ("STOP_LOSS_LIMIT", "FILLED"),
            ]
        balances = await trader.balances()
        assert [balances[asset][0] for asset in ("ETH", "BTC")] == ["10.00000000", "0.00000000"]
        assert Decimal(balances["USDT"][0]) == 100_000 - 1200 + 1172 - Decimal("1.186")
        assert "Outdated history" not in bot.log.read_text()
