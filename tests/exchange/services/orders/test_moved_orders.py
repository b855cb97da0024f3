"""The order store on two shards: ABC starts on s1 and XYZ on s2."""

from __future__ import annotations

import pytest

from exchange.api.v1 import common_pb2 as api
from tests.exchange.services.test_sharded import both, take_down, trader
from tests.exchange.services.web.binance.test_binance import padded, signed
from tests.service_rig import refusal
from tests.web_rig import _http, pick

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


async def test_a_moved_order_is_one_order_in_every_interface(tmp_path):
    config = {"web": {"listen": "127.0.0.1:0", "read_rate": 10_000}}
    async with both(tmp_path, "web", "fix", "orders", config=config, secure=True) as v:
        v.url, alice, bob = v.endpoints["http"], v.client("alice"), v.client("bob")
        web = await _http(v, "alice")
        first = (await web.order("BUY", 10, 25, symbol="XYZ", clientOrderId="a"))["orderId"]
        other = (await web.order("BUY", 1, 24, symbol="XYZ", clientOrderId="other"))["orderId"]
        await alice.replace_order("a", qty=9, cl_ord_id="b")
        await bob.submit_order("XYZ", "sell", 2, "25")
        diffs = await web.socket("/ws/xyz@depth")
        await diffs.raw.send_json({"method": "LIST_SUBSCRIPTIONS", "id": 1})
        await diffs.next()
        before = (await signed(web, "GET", "depth", "symbol=XYZ"))["lastUpdateId"]
        await v.admin.move_symbol("XYZ", "s1")
        await bob.submit_order("XYZ", "sell", 3, "25")
        assert pick(await web.get(f"/orders/{first}"), "status filledQuantity firstOrderId") == [
            *("PARTIALLY_FILLED", "5", first)
        ]
        diff = await diffs.next(lambda event: padded(25, 4) in event["b"])
        assert (
            before < diff["u"] <= (await signed(web, "GET", "depth", "symbol=XYZ"))["lastUpdateId"]
        )
        assert (await web.delete(f"/orders/{other}"))["cancelReason"] == "REQUESTED"
        await v.admin.move_symbol("XYZ", "s2")
        await bob.submit_order("XYZ", "sell", 4, "25")

        record = await alice.order_record("a")
        assert (record.order.ord_status, record.order.cum_qty) == (api.ORD_STATUS_FILLED, 9)
        assert (len(record.order_ids), record.cl_ord_ids) == (3, ["a", "b"])
        assert record.first_order_id == int(first)
        for order_id in record.order_ids:
            assert await alice.order_record(order_id=order_id) == record
            assert [x.report.last_qty for x in await alice.fills(order_id=order_id)] == [4, 3, 2]
            assert (await web.delete(f"/orders/{order_id}", status=409))["code"] == "TOO_LATE"
            found = await signed(web, "GET", "order", f"symbol=XYZ&orderId={order_id}")
            assert pick(found, "status executedQty") == ["FILLED", *padded(9)]
        listed = await alice.order_history(symbol="XYZ")
        assert [x.first_cl_ord_id for x in listed] == ["other", "a"]
        for path in ("myTrades", "historicalTrades"):  # the ids fall at the first move
            sizes, from_id = [], 0
            while rows := await signed(web, "GET", path, f"symbol=XYZ&limit=1&fromId={from_id}"):
                sizes, from_id = [*sizes, rows[0]["qty"]], rows[0]["id"] + 1
            assert sizes == padded(2, 3, 4)

        fix = await trader(v)
        await fix.ask(f"35=H|37={first}|11=NONE|55=XYZ|54=1", "150=I|39=2|14=9")
        await fix.ask("35=AD|568=t|569=1|55=XYZ", "35=AQ|750=0")
        assert [(await fix.expect("35=AE"))[32] for _ in range(3)] == ["2", "3", "4"]
        await fix.expect("35=AQ|748=3")

        folder = v.context("orders").data_dir
        await v.stop("orders")
        for path in folder.glob("store.sqlite*"):
            path.unlink()
        await v.restart("orders")
        assert await alice.order_history(symbol="XYZ") == listed

        await take_down(v, "s2", "orders")
        assert await alice.fills(symbol="ABC") == []
        for call in (alice.fills(), alice.order_history(symbol="XYZ"), alice.order_record("a")):
            assert await refusal(call) == "ORDERS_INCOMPLETE"
        assert (await web.get("/trades"))["unavailableShards"] == ["s2"]
