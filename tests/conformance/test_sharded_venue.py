"""`exchange up --shards 2` with its services, as real processes, and the console in a browser."""

from __future__ import annotations

import asyncio
import json
import os
import re
import signal

import pytest
from playwright.async_api import expect

from cli.local.local_exchange import running
from exchange.client import AsyncClient
from tests.cli.conftest import Exctl, Up, exchange
from tests.conformance.browser import console, rows
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.test_sharded import ABC, XYZ
from tests.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def venue(tmp_path_factory):
    data = tmp_path_factory.mktemp("venue")
    (data / "services.toml").write_text('web.listen = "127.0.0.1:0"\nfix.listen = "127.0.0.1:0"')
    options = "--detach", "--shards", "2", "--single", "--port", "0"
    try:
        done = exchange("up", *options, "--data", str(data), timeout=400)
        assert done.returncode == 0, done.stderr
        yield Up(data)
    finally:
        exchange("down", "--data", str(data), timeout=200)


async def endpoint(data, protocol, other_than=""):
    def published():
        path = data / "services.json"
        found = json.loads(path.read_text()).get(protocol) if path.exists() else None
        return found != other_than and found

    return await eventually(published, seconds=120)


async def test_an_order_in_doubt_is_entered_once_after_the_gateway_is_killed(venue):
    address = await endpoint(venue.data, "fix")
    async with AsyncClient(venue.endpoint, operator="root", timeout=60) as admin:
        key = await admin.create_api_key(member="alice")
        fix = await Trader(address, (key.key, key.secret)).logon()
        await fix.ask(XYZ + "first", "150=0")
        gateway = next(row.pid for row in await admin.services() if row.name == "fix")
        frozen = running(venue.data / "shards/s2").pid
        os.kill(frozen, signal.SIGSTOP)
        try:
            fix.send(XYZ + "doubt")
            await fix.ask(ABC + "beside", "150=0")
            os.kill(gateway, signal.SIGKILL)
            await fix.ended()
            fix.address = await endpoint(venue.data, "fix", other_than=address)
            await fix.logon()
            await fix.ask(ABC + "after", "150=0")
        finally:
            os.kill(frozen, signal.SIGCONT)
        await fix.expect("150=0|11=doubt")
        await fix.expect_nothing_more()
        orders = await admin.list_orders(member="alice")
        assert [row.cl_ord_id for row in orders] == ["beside", "after", "first", "doubt"]


async def test_each_shard_has_its_own_history_audit_and_market_data(venue):
    await endpoint(venue.data / "shards/s2", "history-grpc")
    exctl = Exctl(venue.endpoint)
    async with AsyncClient(venue.endpoint, member="bob", timeout=60) as bob:
        await bob.submit_order("XYZ", "sell", 1, "30")

        async def is_quoted():
            return (await bob.quotes("XYZ"))[0].ask_qty == 1

        await eventually(is_quoted)
    assert " 30 " in exctl("book", "XYZ", "--at", "now").stdout
    assert "--shard" in exctl("history", "query", "FROM orders", code=1).stderr
    assert "XYZ" in exctl("history", "query", "FROM orders", "--symbol", "XYZ").stdout
    pinned = await asyncio.to_thread(exctl, "--shard", "s2", "history", "query", "FROM orders")
    assert "XYZ" in pinned.stdout


async def test_the_console_shows_and_halts_both_shards(venue):
    url = await endpoint(venue.data, "http")
    token = (venue.data / "services/web/console-token").read_text()
    async with console(url, token, "operations") as page:
        for shard in ("s1", "s2"):
            await expect(page.get_by_role("heading", name=f"Shard {shard}")).to_be_visible()
        await expect(rows(page, "Service health").filter(has_text="s2 audit")).to_have_count(1)
        await page.get_by_role("button", name="Halt market").click()
        await page.get_by_label("Reason (recorded in the log)").fill("drill")
        await page.get_by_role("button", name="Review").click()
        await page.get_by_role("button", name="Confirm").click()
        halted = rows(page, "Trading states").filter(has_text=re.compile("halted", re.IGNORECASE))
        await expect(halted).to_have_count(3)
        async with AsyncClient(venue.endpoint, operator="root", timeout=60) as admin:
            await admin.resume("done", direct=True)
        await page.locator("nav a[href='#/audit']").click()
        await page.get_by_label("Shard").select_option("s2")
        await expect(rows(page, "Records").filter(has_text="XYZ").first).to_be_visible()
        await page.locator("nav a[href='#/reports']").click()
        await page.get_by_role("button", name="Create").click()
        await expect(page.get_by_role("button", name="Download")).to_be_visible()
