"""Level 3, statistics, indices and quality over REST and WebSocket."""

from __future__ import annotations

from tests.web_rig import web_venue


async def test_routes_and_channels(tmp_path):
    async with web_venue(tmp_path) as v:
        alice, bob = await v.http("alice"), await v.http("bob")
        orders, indices, statistics = [await alice.socket() for _ in range(3)]
        assert (await indices.subscribe("indices"))["data"] == []
        await v.admin.define_index("TOP", ["ABC"], base_value="100")
        assert (await indices.next())["data"] == [{"name": "TOP", "value": "100"}]
        for qty in (5, 7):
            await v.client("bob").submit_order("ABC", "sell", qty, "101.5")
        own = await bob.get("/market-data/queue-position/2")
        assert (own["position"], own["quantityAhead"], own["quantity"]) == (2, "5", "7")
        await alice.get("/market-data/queue-position/2", status=404)
        assert (await alice.get("/market-data/book-orders/ABC"))["asks"][1] == own
        assert len((await orders.subscribe("book-orders", symbol="ABC"))["data"]) == 2
        assert (await statistics.subscribe("statistics", symbol="ABC"))["data"]["day"] is None

        await v.client("alice").submit_order("ABC", "buy", 2, "102")

        [change] = (await orders.next())["data"]
        assert (change["action"], change["reference"], change["quantity"]) == ("EXECUTE", "1", "3")
        day = (await statistics.next())["data"]["day"]
        assert (float(day["vwap"]), day["volume"]) == (101.5, "2")
        assert (await alice.get("/market-data/statistics/ABC?window=1h"))["day"] == day
        assert (await alice.get("/market-data/indices"))["indices"][0]["value"] == "101.5"
        await alice.get("/market-data/quality?window=never", status=400)
