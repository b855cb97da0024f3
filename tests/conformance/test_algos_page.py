"""The Algos page in a real browser."""

from __future__ import annotations

import pytest
from playwright.async_api import expect

from tests.conformance.browser import check_accessible, console
from tests.web_rig import web_venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]


async def test_submit_pause_amend_and_cancel(tmp_path):
    async with web_venue(tmp_path, "algos", secure=True) as v:
        for price in ("100", "100.1", "100.2"):
            await v.client("bob").submit_order("ABC", "sell", 10, price)
        async with console(v.url, (await v.http("alice")).token, "algos") as page:

            async def press(name):
                await page.get_by_role("button", name=name, exact=True).click()

            table = page.get_by_role("table", name="Parent orders table")
            await press("New parent")
            await page.get_by_label("Strategy").select_option("iceberg")
            for label, text in {
                "Symbol": "ABC",
                "Quantity": "100",
                "Limit": "101",
                "Mean tranche": "5",
            }.items():
                await page.get_by_label(label, exact=True).fill(text)
            await press("Start")
            await expect(page.get_by_text("rests: no venue quotes")).to_be_visible()
            await press("Pause")
            await expect(table).to_contain_text("paused")
            await press("Amend")
            await page.get_by_label("Quantity", exact=True).fill("50")
            await press("Apply")
            await expect(table).to_contain_text("buy 50 ABC")
            await expect(page.get_by_role("img", name="Filled, %")).to_be_visible()
            await check_accessible(page)
            await page.screenshot(path=tmp_path / "algos.png")
            await press("Cancel")
            await expect(table).to_contain_text("20 unfilled")
