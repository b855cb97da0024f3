"""The console in a real browser."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys

import pytest
from playwright.async_api import expect

from cli.local.ports import free_port
from exchange.client import AsyncClient
from tests.conformance.browser import check_accessible, console, rows
from tests.conformance.customer_steps import go
from tests.waiting import eventually
from tests.web_rig import web_venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]


@pytest.fixture
def cluster(tmp_path):
    """The endpoints, URL and token of `exchange up`."""
    exchange, data = [sys.executable, "-m", "cli.exchange"], tmp_path / "data"
    try:
        output = subprocess.check_output(
            [*exchange, "up", "--detach", "--port=0", "--data", data], text=True
        )
        endpoints = json.loads((data / "endpoint.json").read_text())["endpoint"]
        yield endpoints, *re.search(r"(http\S+)/#token=(\S+)", output).groups()
    finally:
        subprocess.run([*exchange, "down", "--data", data], check=True)


async def press(page, name):
    await page.get_by_role("button", name=name).first.click()


async def buy(page, quantity, price):
    """Send an order with the keyboard alone."""
    await page.get_by_role("button", name="Buy ABC").wait_for()
    for key in ("Escape", "b", *quantity, "Tab", *price, "Enter"):
        await page.keyboard.press(key)


def ladder(page, side):
    return page.get_by_role("group", name=side).locator("button span:not(.muted)")


async def test_the_page_recovers_from_a_failover_with_the_right_book_and_each_fill_once(cluster):
    endpoints, url, token = cluster
    async with (
        AsyncClient(endpoints, member="bob", operator="local", timeout=60) as bob,
        console(url, token) as page,
    ):
        await expect(page.get_by_text("The book is empty")).to_be_visible()
        assert token not in page.url
        await bob.submit_order("ABC", "sell", 1, "100")
        await buy(page, "20", "100")
        await expect(rows(page, "Open orders")).to_have_count(1)
        await press(page, "Fills")
        fills = rows(page, "Fills").locator("td:nth-child(5)")
        await expect(fills).to_have_text(["1"])

        async def replicated():
            status = await bob.status()
            return len(status.register.in_sync) > 1 and status.nodes[0]

        primary = await eventually(replicated)
        await bob.submit_order("ABC", "sell", 2, "100")
        os.kill(primary.pid, signal.SIGKILL)
        await bob.submit_order("ABC", "sell", 3, "100")
        await bob.submit_order("ABC", "sell", 9, "101.5")
        await buy(page, "4", "102")

        await expect(fills).to_have_text(["4", "3", "2", "1"])
        await expect(rows(page, "Market trades").locator("td:nth-child(2)")).to_have_text(
            ["4", "3", "2", "1"]
        )
        await expect(ladder(page, "Bids")).to_have_text(["100.00", "14"])
        await expect(ladder(page, "Offers")).to_have_text(["101.50", "5"])
        await expect(page.get_by_text("Live", exact=True)).to_be_visible()
        await check_accessible(page)
        await press(page, "Order history")
        statuses = rows(page, "Order history").locator("td:nth-child(9)")
        await expect(statuses).to_have_text(["Filled", "Partially filled"])
        await check_accessible(page)
        await go(page, "Operations")
        leader = (await bob.status()).nodes[0]
        assert leader.epoch > primary.epoch
        await expect(page.locator("[data-role=primary] h3")).to_contain_text(leader.name)
        await check_accessible(page)


@pytest.mark.covers("chromium", "axe-core")
async def test_orders_controls_and_stale_data_at_phone_width(tmp_path):
    async with (
        web_venue(tmp_path, web={"listen": f"127.0.0.1:{free_port()}"}, secure=True) as rig,
        console(rig.url, viewport={"width": 390, "height": 800}) as page,
    ):
        alice = await rig.http("alice", operator="ops", scopes=("trade", "operate"))
        dialog = page.get_by_role("dialog")
        await page.get_by_label("API key").fill(alice.token)
        await check_accessible(page)
        await press(page, "Sign in")
        await expect(page.get_by_text("The book is empty")).to_be_visible()
        await buy(page, "5", "99.001")
        await expect(page.locator("form").get_by_role("alert")).to_contain_text("tick")
        await buy(page, "5", "99")
        await press(page, "Amend")
        await dialog.get_by_label("Limit price").fill("98.5")
        await press(dialog, "Amend order")
        await expect(ladder(page, "Bids")).to_have_text(["98.50", "5"])
        assert await page.evaluate("document.documentElement.scrollWidth") == 390

        await rig.stop("web")
        await expect(page.get_by_text("Stale since")).to_be_visible()
        await rig.client("bob").submit_order("ABC", "sell", 2, "98.5")
        await buy(page, "1", "90")
        await expect(page.get_by_text("Outcome unknown")).to_be_visible()
        await rig.restart("web")
        await expect(page.get_by_role("button", name="Fills (1)")).to_be_visible()
        await expect(page.get_by_text("Stale since")).to_be_hidden()
        await press(rows(page, "Open orders"), "Cancel")
        await expect(page.get_by_text("No open orders")).to_be_visible()

        await alice.order("BUY", 1, 20, symbol="XYZ")
        await go(page, "Operations")
        for table, action, canceled in (
            ("Trading states", "Halt", 0),
            ("Exposure by account", "Kill", 1),
        ):
            await press(rows(page, table), action)
            await dialog.get_by_label("Reason").fill("<b>drill</b>")
            await press(dialog, "Review")
            await expect(dialog).to_contain_text(f"will be canceled: {canceled}")
            assert len((await alice.get("/orders?open=true"))["orders"]) == 1
            await press(dialog, "Confirm")
        await expect(rows(page, "Engaged kill switches")).to_contain_text("<b>drill</b>")
        await go(page, "Trade")
        await expect(page.get_by_text("Trading is halted")).to_be_visible()
        await check_accessible(page)
