"""The market of `exchange up --demo`."""

from __future__ import annotations

import asyncio

import pytest

from cli.local import demo_market
from cli.local.demo_venue import furnish
from exchange.model.enums import OrderFlag
from tests.service_rig import eventually, venue


async def test_everything_trades_the_pairs_agree_and_funds_arrive_once(tmp_path, monkeypatch):
    monkeypatch.setattr(demo_market, "STEP_S", 0.05)
    async with venue(tmp_path) as rig:
        await rig.client("bob").submit_order("BTC-USD", "sell", "0.5", "60000")
        await rig.client("mm1").submit_order("BTC-USD", "buy", "0.25", "60000")
        await furnish(rig.admin)
        market = asyncio.create_task(demo_market.run_market(rig.endpoint, 1, print))

        async def all_traded():
            prices = {row.symbol: row.last_px / 1e9 for row in await rig.admin.list_instruments()}
            return all(prices.values()) and prices

        last = await eventually(all_traded)
        quotes = await eventually(lambda: rig.admin.list_orders(member="mm1", live_only=True))
        assert all(order.flags & OrderFlag.QUOTE for order in quotes)
        market.cancel()
        await asyncio.wait([market])

        assert len(last) == 8
        assert last["ETH-USD"] / last["BTC-USD"] == pytest.approx(last["ETH-BTC"], rel=0.02)
        (alice,) = await rig.admin.portfolios("alice")
        assert {row.currency: row.cash for row in alice.balances} == {
            "USD": "1000000",
            "BTC": "10",
            "ETH": "100",
        }
