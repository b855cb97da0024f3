"""Payments while the primary and the funding service are killed."""

from __future__ import annotations

import asyncio
import os
import signal
from functools import partial

import pytest

from cli.local.cluster_files import read_nodes
from cli.local.local_exchange import is_alive, running
from exchange.client import AsyncClient, OutcomeUnknownError, UnavailableError
from tests.cli.conftest import Up, exchange
from tests.exchange.services.funding.rig import Desk, incoming, wallet_server
from tests.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]
ROUNDS, PER_ROUND = ("service", "primary", "service", "service", "primary", "service"), 12


async def insist(request):
    async def attempt():
        try:
            return await request()
        except UnavailableError, OutcomeUnknownError:
            return None

    return await eventually(attempt)


async def victims(admin, data):
    nodes = (await admin.status()).nodes
    primary = [one.name for one in nodes if one.role == "primary"]
    pids = [x.pid for x in await admin.services() if x.name == "funding" and is_alive(x.pid)]
    if not (primary and pids and any(x.role == "standby" and x.in_sync for x in nodes)):
        return None
    (node,) = (running(one.data) for one in read_nodes(data) if one.name in primary)
    return {"primary": node.pid, "service": pids[0]}


async def pay_through_kills(d, data):
    async def pay(n):
        await insist(lambda: d.report(incoming(f"tx{n}", "2")))
        address, end = ("home", "completed") if n % 3 else ("bad", "failed")
        key = await insist(lambda: d.withdraw("1", request_id=f"r{n}", address=address))
        await insist(lambda: d.reaches(key, end))

    for number, victim in enumerate(ROUNDS):
        pid = (await insist(partial(victims, d.admin, data)))[victim]
        payments = asyncio.gather(*(pay(number * PER_ROUND + n) for n in range(PER_ROUND)))
        if number % 2:
            await asyncio.sleep(number * 0.2)
        else:
            await eventually(lambda before=d.wallet.sends: d.wallet.sends > before)
        os.kill(pid, signal.SIGKILL)
        await payments

    async def is_quiet():
        return not (await d.staff("ListWithdrawals", states=["open"])).payments

    await insist(is_quiet)
    assert (await d.cash(), d.wallet.paid()) == ("96", ["0.9"] * 48)


@pytest.mark.promise("back-office/funding.md", "A crash or failover repeats no payment")
async def test_each_payment_happens_once(tmp_path):
    async with wallet_server(tmp_path) as wallet:
        (data := tmp_path / "data").mkdir()
        (data / "services.toml").write_text(
            '[web]\nlisten = "127.0.0.1:0"\n[funding]\npoll_s = 0.2\nhold_hours = 0\n'
            '[[funding.networks]]\ncode = "BTC"\nform = "text"\nmemo = "text"\n'
            "[[funding.custodians]]\n"
            f'name = "vault"\nurl = "{wallet.settings["url"]}"\nsecret_file = "../vault.secret"\n'
        )
        exchange("up", "--detach", "--port", "0", "--data", str(data), timeout=200)
        try:
            async with AsyncClient(Up(data).endpoint, timeout=20) as admin:
                d = Desk(admin, wallet)
                token = await d.furnish()
                await d.terms(auto_limit="1000")
                async with AsyncClient(Up(data).endpoint, token=token, timeout=20) as d.ann:
                    await pay_through_kills(d, data)
        finally:
            exchange("down", "--data", str(data))
