"""The market quality page in Chromium."""

from __future__ import annotations

import pytest
from playwright.async_api import expect

from tests.conformance.browser import check_accessible, console
from tests.web_rig import web_venue

pytestmark = pytest.mark.conformance


async def test_the_page_shows_measures_breaches_and_indices(tmp_path):
    config = {"marketdata": {"quality": {"thresholds": {"ABC": {"max_spread_bp": 150}}}}}
    async with web_venue(tmp_path, config=config) as v:
        alice, bob = await v.http("alice"), v.client("bob")
        await bob.submit_order("ABC", "buy", 300, "99")
        await bob.submit_order("ABC", "sell", 100, "101")
        await v.admin.define_index("TOP", ["ABC", "XYZ"])
        async with console(v.url, alice.token, "quality") as page:
            row = page.get_by_role("row", name="ABC")
            for text in ("200.0", "29,700.00", "max_spread_bp"):
                await expect(row).to_contain_text(text)
            await expect(page.get_by_role("row", name="TOP")).to_contain_text("1,000.00")
            await check_accessible(page)
            await bob.submit_order("ABC", "buy", 10, "100")
            await expect(row).not_to_contain_text("max_spread_bp")
            await page.get_by_role("link", name="XYZ").click()
            await expect(page.get_by_role("heading", name="XYZ depth")).to_be_visible()
