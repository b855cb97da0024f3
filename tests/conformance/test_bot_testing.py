"""The test venue with unmodified ccxt: the tutorial from a wheel, and each fault's exception."""

from __future__ import annotations

import asyncio
import re
import sys

import pytest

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


@pytest.mark.timeout(900)
def test_the_tutorial_catches_the_double_order(tmp_path):
    (judges,) = judge_python("ccxt").parents[1].glob("lib/*/site-packages")
    programs = install_wheel(tmp_path)
    (packages,) = tmp_path.glob("env/lib/*/site-packages")
    (packages / "judges.pth").write_text(str(judges))

    follow(Shell(tmp_path / "bot", programs), (ROOT / "docs/tutorials/bot-testing.md").read_text())
    follow(Shell(tmp_path / "readme", programs), readme_section("Test a bot"))
