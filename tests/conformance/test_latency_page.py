"""The latency page in Chromium."""

from __future__ import annotations

import pytest
from playwright.async_api import expect

from exchange.api.v1.latency_service_pb2 import SetFairnessRequest
from exchange.api.v1.latency_service_pb2_grpc import LatencyServiceStub
from tests.conformance.browser import check_accessible, console
from tests.web_rig import web_venue

pytestmark = pytest.mark.conformance


async def test_the_page_shows_stages_buckets_and_members(tmp_path):
    async with web_venue(tmp_path) as v:
        root, bob = await v.http(operator="root"), v.client("bob")
        request = SetFairnessRequest(settings={"speed_bump_us": 350})
        await v.admin.api(LatencyServiceStub).SetFairness(request)
        for _ in range(23):
            await bob.submit_order("ABC", "buy", 1, "99")
        async with console(v.url, root.token, "latency") as page:
            for name in ("match 23", "bob 23"):
                await expect(page.get_by_role("row", name=name)).to_be_visible()
            await expect(page.get_by_role("heading", name="speed bump 350")).to_be_visible()
            await expect(page.get_by_role("meter").first).to_be_visible()
            await check_accessible(page)
            await page.screenshot(path=tmp_path / "latency.png")
