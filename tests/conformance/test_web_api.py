"""The web APIs as judged by ccxt and schemathesis."""

from __future__ import annotations

import asyncio
import subprocess
from pathlib import Path

import pytest

from exchange.client import instrument
from exchange.client.messages import AccountLimits, FeeSchedule
from exchange.model.venue.editions import NEWEST_EDITION
from tests.conformance.isolation import run_isolated
from tests.conformance.judges import judge_python, program
from tests.effort import often
from tests.web_rig import web_venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(400)]

# Routes of services that this venue does not run answer 503. The two excluded checks expect the
# schema alone to decide, but the market refuses well-formed orders and names may be in any case.
SCHEMATHESIS = """
suppress-health-check = ["all"]
request-timeout = 60
max-redirects = 0
[checks]
not_a_server_error.expected-statuses = ["2xx", "3xx", "4xx", "503"]
positive_data_acceptance.enabled = false
negative_data_rejection.enabled = false
"""


async def run(*command, cwd):
    done = await asyncio.to_thread(
        subprocess.run, command, cwd=cwd, capture_output=True, text=True, timeout=380
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("name", "edition", "market_id"),
    [
        pytest.param("binance", NEWEST_EDITION, "ETHUSD", marks=pytest.mark.covers("ccxt")),
        ("binanceus", "0.3", "ETH-USD"),
    ],
)
async def test_ccxt_trades_with_only_its_urls_changed(tmp_path, name, edition, market_id):
    python = judge_python("ccxt", "pytest")
    async with web_venue(tmp_path, secure=True, edition=edition) as rig:
        steps = {"tick_size": "0.01", "lot_size": "0.001", "qty_decimals": 8}
        await rig.admin.create_instrument(
            instrument("ETH-USD", "crypto", base_asset="ETH", currency="USD", mic="XLOC", **steps)
        )
        await rig.admin.open_session("ETH-USD")
        await rig.admin.set_fee_schedule(FeeSchedule(maker_ppm=200, taker_ppm=1000))
        tokens = []
        for member in ("alice", "bob"):
            account = (await rig.admin.portfolios(member))[0].account
            await rig.admin.set_account_limits(
                member, account, AccountLimits(account_type="ACCOUNT_TYPE_CASH")
            )
            for asset, amount in (("USD", "100000"), ("ETH", "10")):
                await rig.admin.adjust_cash(member, account, asset, amount, reason="deposit")
            tokens.append((await rig.http(member)).token)

        script = Path(__file__).with_name("ccxt_client.py")
        arguments = name, rig.url, *tokens, market_id
        await run_isolated(rig.url, python, "-IB", script, *arguments, folder=tmp_path)


@pytest.mark.covers("schemathesis")
async def test_schemathesis_finds_the_api_as_documented(tmp_path, monkeypatch):
    schemathesis = program("schemathesis")
    monkeypatch.setattr("exchange.client.calls.service.REGISTRATION_S", 0)
    (tmp_path / "schemathesis.toml").write_text(SCHEMATHESIS)
    async with web_venue(tmp_path, "algos", "identity", secure=True) as rig:
        alice = await rig.http("alice", operator="ops", scopes=("trade", "operate"))
        await alice.order("BUY", 10, 100)
        await rig.client("bob").submit_order("ABC", "sell", 4, "100")
        options = f"--phases=examples,fuzzing -n{often(4, thorough=8)} --generation-deterministic"

        await run(
            schemathesis,
            "run",
            f"{rig.url}/openapi.json",
            "-H",
            f"Authorization: Bearer {alice.token}",
            *options.split(),
            cwd=tmp_path,
        )
