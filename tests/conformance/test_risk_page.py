"""The risk page in Chromium."""

from __future__ import annotations

import pytest
from playwright.async_api import expect

from tests.conformance.browser import check_accessible, console
from tests.exchange.node_api.servicers.money.test_risk_report import leveraged
from tests.web_rig import web_venue

pytestmark = pytest.mark.conformance


async def test_the_page_shows_distances_and_the_loss_at_a_move(tmp_path):
    async with web_venue(tmp_path, demo=False) as v:
        await leveraged(v)
        root = await v.http(operator="root")
        async with console(v.url, root.token, "risk") as page:
            await expect(page.get_by_role("row", name="alice/alice")).to_contain_text("19.50")
            await page.get_by_label("Move, %").fill("-30")
            await page.get_by_role("button", name="Calculate").click()
            await expect(page.get_by_role("row", name="400.00 400.00 105.00")).to_be_visible()
            await check_accessible(page)
            await page.screenshot(path=tmp_path / "risk.png")
            await page.get_by_role("textbox", name="Symbols").fill("NOPE")
            await page.get_by_role("button", name="Calculate").click()
            await expect(page.get_by_role("status").filter(has_text="NOPE")).to_be_visible()
