"""Hummingbot's spot and perpetual connectors, on a test venue with the Binance profile."""

from __future__ import annotations

import asyncio
import re
from pathlib import Path

import pytest

from tests.conformance.isolation import isolated
from tests.conformance.judges import JUDGES, bot_program
from tests.waiting import eventually

pytestmark = [pytest.mark.bots, pytest.mark.timeout(600)]

UNAWAITED = re.compile(r"ERROR Task exception was never retrieved\n.*exception=ConnectionError")
"""The perpetual connector reads two sockets. If both are cut at once, it collects one error."""
RETRIED = re.compile(
    r"ERROR .*Retrying.*\n((?!INFO|WARNING|ERROR|CRITICAL).*\n)*"
    r"aiohttp.*(Connection reset by peer|Server disconnected)"
)
"""A socket may reconnect over a pooled connection, before the news that it was cut too."""


@pytest.mark.parametrize("mode", ["spot", "ONEWAY", "HEDGE"])
async def test_a_connector_trades_through_a_disconnect(lockstep_venue, tmp_path, mode):
    venue, log = lockstep_venue, tmp_path / "hummingbot.log"
    market = "ETH-USDT" if mode == "spot" else "ETH-USDT-PERP"
    venue.set_up(edition="0.6", markets=[market], funds={"USDT": 10_000, "ETH": 0})
    venue.set_book(market, [(2999, 9)], [(3001, 9)])
    script = Path(__file__).with_name("hummingbot_client.py")
    command = bot_program("hummingbot", "python"), "-IB", script, mode
    env = {
        "LOCKSTEP_TOKEN": venue.keys["alice"].token,
        "LD_LIBRARY_PATH": str(JUDGES / "hummingbot/cxx/lib"),
    }

    async with isolated(venue.url, *command, log=log, env=env) as process:

        async def asked_for(step):
            def has_asked():
                assert process.returncode is None, log.read_text()
                return f"waiting for {step}" in log.read_text()

            await eventually(has_asked, log.read_text, seconds=200, every=0.1)

        await asked_for("sellers")
        venue.trade(market, "sell", "0.4", 3000)
        await asked_for("a disconnect")
        venue.disconnect()
        venue.trade(market, "sell", "0.6", 3000)
        assert await asyncio.wait_for(process.wait(), 300) == 0, log.read_text()
    unexpected = RETRIED.sub("", UNAWAITED.sub("", log.read_text()))
    assert not re.search(r"(?m)^(ERROR|CRITICAL)", unexpected), log.read_text()
