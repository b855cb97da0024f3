"""The market of `exchange up --demo`."""

from __future__ import annotations

import asyncio

import pytest

from cli.local.demo import derivatives, past_days, simulation, traders
from cli.local.demo.listings_and_funds import furnish
from cli.local.up.sequence import give_demo
from exchange.model.enums import OrderFlag
from exchange.model.units import DAY_NS
from exchange.rpc.catalogue import request_for
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually


async def test_everything_trades_the_pairs_agree_and_funds_arrive_once(tmp_path, monkeypatch):
    monkeypatch.setattr(traders, "STEP_S", 0.05)
    async with venue(tmp_path) as rig:
        await rig.client("bob").submit_order("BTC-USD", "sell", "0.5", "60000")
        await rig.client("mm1").submit_order("BTC-USD", "buy", "0.25", "60000")
        await furnish(rig.admin)
        market = asyncio.create_task(traders.run_market(rig.endpoint, 1, print))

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


async def test_the_past_is_traded_and_time_then_returns_to_the_present(tmp_path, monkeypatch):
    monkeypatch.setattr(past_days, "AGES_MIN", (3 * 1440, 1440, 1))
    monkeypatch.setattr(past_days, "TAKE_DOLLARS", 100)  # sizes grow with the gaps
    past_days.backdate()
    try:
        async with sharded(tmp_path, demo=False) as rig:
            await give_demo(rig.endpoint, bare=False, full=True, timeout_s=60)
            for symbol in ("ABC", "XYZ"):
                await rig.client("alice").submit_order(symbol, "buy", 1, "101")
                now, *past = (
                    x.transact_time.ToNanoseconds() for x in await rig.admin.list_trades(symbol)
                )
                assert [round((now - at) / DAY_NS) for at in past] == [0] * 4 + [1] * 4 + [3] * 4
                assert now - past[0] > 30e9
    finally:
        past_days.end_backdating()


@pytest.mark.slow
@pytest.mark.timeout(300)
async def test_every_scene_is_staged_and_the_traders_stop_at_the_disk_budget(tmp_path, monkeypatch):
    monkeypatch.setattr(simulation, "CHECK_S", 0.2)
    monkeypatch.setattr(derivatives, "QUOTE_S", 1)
    services, said = ("algos", "clearing", "funding", "identity", "marketdata", "surveillance"), []
    async with venue(tmp_path, *services, config={"funding": {"sandbox": True}}) as rig:
        running = asyncio.create_task(simulation.simulate(rig.endpoint, tmp_path, 1, said.append))
        rig.cleanup.callback(running.cancel)

        def ask(rpc, **fields):
            return rig.admin.call(request_for(rpc, **fields))

        async def has_case():
            return any(alert.assignee for alert in (await ask("ListAlerts")).alerts)

        async def is_quiet():
            return not await rig.admin.list_orders(member="mm2", live_only=True)

        await eventually(has_case)
        for symbol in ("DEF-FUT", "DEF-P190", "DEF-BOND", "BTC-PERP"):
            await eventually(lambda symbol=symbol: rig.admin.list_trades(symbol))
        (perpetual,) = await rig.admin.perpetuals()
        spot = await rig.admin.get_instrument("BTC-USD")
        assert float(perpetual.mark_price) == pytest.approx(spot.reference_price / 1e9, rel=0.05)
        assert len((await ask("ListParents", member="alice")).parents) == 2
        assert (await ask("ListReviews", status="pending")).reviews
        assert (await ask("ListCorporateActions")).actions
        assert (await ask("ListWithdrawals", states=["review"])).payments
        assert not running.done()
        monkeypatch.setattr(simulation, "BUDGET_MB", 1)
        await running
        assert "has reached 1 MB" in said[-1]
        await eventually(is_quiet)
