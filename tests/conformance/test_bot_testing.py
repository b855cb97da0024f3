"""The test venue with unmodified ccxt: the tutorial from a wheel, and each fault's exception."""

from __future__ import annotations

import asyncio
import re
import sys
from datetime import UTC, datetime, timedelta
from importlib import import_module

import pytest

from tests.binance_bot import HOUR_S, MARCH_4_S, Bot, bars
from tests.conformance.judges import judge_python
from tests.e2e.test_tutorials import follow, install_wheel, readme_section
from tests.exchange.services.consolidator.rig import ccxt_access
from tests.manual.shell import Shell
from tests.tidy_source import ROOT
from tests.waiting import eventually

pytestmark = pytest.mark.conformance


async def connected(venue, name):
    await ccxt_access(venue.url)
    ccxt = sys.modules["ccxt.pro"]
    client = venue.connect_ccxt(getattr(ccxt, name)({"enableRateLimit": False, "timeout": 60_000}))
    assert set(re.findall(r"'\w+://([^/']+)", str(client.urls))) == {venue.url[len("http://") :]}
    return ccxt, client


@pytest.mark.parametrize("call", ["create_order", "create_order_ws"])
@pytest.mark.parametrize("kind", ["spot", "perpetual"])
async def test_ccxt_raises_its_own_exception_for_each_fault(lockstep_venue, kind, call):
    venue, symbol = lockstep_venue, "ETH/USDT" if kind == "spot" else "ETH/USDT:USDT"
    venue.set_up(markets={"ETH-USDT": {"kind": kind}})
    venue.set_book(symbol, [(2999, 9)], [(3000, 9)])
    venue.advance("2d")  # signatures must still be accepted
    ccxt, client = await connected(venue, "binance" if kind == "spot" else "binanceusdm")
    faults = {venue.reject_next: ccxt.InsufficientFunds, venue.time_out_next: ccxt.RequestTimeout}
    faults[venue.rate_limit_next] = (ccxt.DDoSProtection, ccxt.RateLimitExceeded)
    async with client:
        for inject, error in faults.items():
            await getattr(client, call)(symbol, "market", "buy", 1)
            inject()
            with pytest.raises(error):
                await getattr(client, call)(symbol, "market", "buy", 1)

        assert len(await client.fetch_my_trades(symbol)) == len(venue.orders()) == 4


async def test_ccxt_notices_a_gap_in_the_depth_stream(lockstep_venue):
    async def watch():
        while True:
            seen.append((await client.watch_order_book("ETH/USDT"))["nonce"])

    def move():
        lockstep_venue.set_book("ETH-USDT", [(next(prices), 1)], [(10**6, 1)])

    seen, prices = [], iter(range(1, 10**6))
    ccxt, client = await connected(lockstep_venue, "binance")
    async with client:
        watching = asyncio.create_task(watch())
        await eventually(lambda: move() or len(set(seen)) > 2)
        lockstep_venue.drop_next(containing="depthUpdate")
        await eventually(lambda: move() or watching.done())

        assert isinstance(watching.exception(), ccxt.ChecksumError)


@pytest.mark.promise("README.md", "The bot's test passes with unmodified ccxt")
@pytest.mark.timeout(900)
def test_the_tutorial_catches_the_double_order(tmp_path):
    (judges,) = judge_python("ccxt").parents[1].glob("lib/*/site-packages")
    programs = install_wheel(tmp_path)
    (packages,) = tmp_path.glob("env/lib/*/site-packages")
    (packages / "judges.pth").write_text(str(judges))
    # The borrowed environment lists this plugin, but not where its editable install is.
    (packages / "plugin.pth").write_text(str(ROOT / "packages/lockstep-testing"))

    follow(Shell(tmp_path / "bot", programs), (ROOT / "docs/tutorials/bot-testing.md").read_text())
    follow(Shell(tmp_path / "readme", programs), readme_section("Test a bot"))


@pytest.mark.lockstep(
    edition="0.6", markets=["ETH-USDT", "ETH-USDT-PERP"], funds={"USDT": 100, "ETH": 0}
)
@pytest.mark.parametrize("name", ["binance", "binanceusdm"])
async def test_ccxt_has_each_apis_own_exceptions(lockstep_venue, name):
    for symbol in ("ETH-USDT", "ETH-USDT-PERP"):
        lockstep_venue.set_book(symbol, [(2999, 9)], [(3000, 9)])
    ccxt, client = await connected(lockstep_venue, name)
    client.options["defaultType"] = "future"
    async with client:
        with pytest.raises(ccxt.InsufficientFunds, match="-2019"):
            await client.create_order("ETH/USDT:USDT", "market", "buy", 5)
        for path, call, error in [
            ("/fapi/*", client.fapiPublicGetTime, ccxt.OrderImmediatelyFillable),
            ("/api/*", client.publicGetTime, ccxt.BadResponse),
        ]:
            lockstep_venue.fail_next(path=path, status=400, code=-2021)
            with pytest.raises(error):
                await call()


def frozen_at(library, moment):
    """A context manager whose value has `move_to`, and the name of its method for a duration."""
    packages = judge_python(library).parents[1].glob("lib/*/site-packages")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "path", [*sys.path, *map(str, packages)])
        module = import_module(library)
    if library == "freezegun":
        return module.freeze_time(moment), "tick"
    return module.travel(moment, tick=False), "shift"


@pytest.mark.covers("freezegun", "time-machine")
@pytest.mark.parametrize("library", ["freezegun", "time_machine"])
def test_the_venue_follows_a_frozen_clock(lockstep_process, tmp_path, library):
    venue, start = lockstep_process, datetime.fromtimestamp(MARCH_4_S, UTC)
    rows = [(3000 + n, 3010 + n, 2990 + n, 3001 + n, 40) for n in range(5)]
    for setup in ({}, {"replay": bars(tmp_path, rows)}):
        venue.set_up(edition="0.6", **setup)
        bot, (freeze, move) = Bot(venue), frozen_at(library, start)
        with freeze as clock:
            venue.follow_clock()
            times = [bot.server_ms(), bot.server_ms()]
            getattr(clock, move)(timedelta(hours=1))
            times.append(bot.server_ms())
            clock.move_to(start + timedelta(hours=3))

            assert (bot.code_at(), bot.code_at(timestamp=times[-1])) == (None, -1021)
            assert times == [1000 * (MARCH_4_S + n * HOUR_S) for n in (0, 0, 1)]
            assert [row[1:] for row in bot.candles()[:-1]] == rows[: 3 * len(setup)]
            with pytest.raises(ValueError, match="follows the test's clock"):
                venue.advance("1h")

        assert bot.code_at() is None  # a bot can clean up after the freeze
