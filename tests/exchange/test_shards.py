"""A venue of several shards, as clients see it."""

from __future__ import annotations

import asyncio

import pytest

from exchange.client import Client, RefusedError, cancel_order, mass_cancel, new_order
from exchange.model.shards import shard_number
from tests.shard_rig import sharded

pytestmark = pytest.mark.slow


async def test_a_client_of_any_shard_reaches_every_symbol_and_order(tmp_path):
    async with sharded(tmp_path) as rig:
        placed = {row.name: list(row.symbols) for row in await rig.shards["s2"].operator().shards()}
        assert placed == {"s1": ["ABC", "BTC-USD"], "s2": ["XYZ"]}
        alice, other = rig.shards["s2"].client("alice"), rig.client("alice")
        async with alice.executions() as reports:
            abc = await alice.submit_order("ABC", "buy", 10, "99", cl_ord_id="a")
            xyz = await alice.submit_order("XYZ", "buy", 10, "24", cl_ord_id="x")
            assert {(await anext(reports)).cl_ord_id for _ in "ax"} == {"a", "x"}
        assert [shard_number(one.order_id) for one in (abc, xyz)] == [0, 1]
        assert [row.symbol for row in await other.list_orders()] == ["ABC", "XYZ"]
        assert (await other.get_order(order_id=xyz.order_id)).cl_ord_id == "x"
        assert not (await other.replace_order("x", qty=20, cl_ord_id="y")).is_rejected
        await rig.client("bob").submit_order("XYZ", "sell", 5, "24")
        assert [row.symbol for row in await other.positions()] == ["XYZ"]
        assert (await other.mass_cancel()).report.canceled_count == 2
        assert (await other.cancel_order("never")).is_rejected

        async with alice.executions(1) as everything:
            assert (
                len(
                    {
                        (row.symbol, row.exec_id)
                        for row in [await anext(everything) for _ in range(6)]
                    }
                )
                == 6
            )


async def test_a_wrong_shard_names_the_right_one(tmp_path):
    async with sharded(tmp_path) as rig:
        alice, s2 = rig.client("alice", routed=False), rig.shards["s2"]
        for call in (alice.submit_order("XYZ", "buy", 1, 10**9), alice.order_book("XYZ")):
            with pytest.raises(RefusedError) as refused:
                await call
            assert refused.value.reason == "WRONG_SHARD"
            assert refused.value.fault.metadata == {
                "shard": "s2",
                "endpoints": s2.endpoint,
                "symbol": "XYZ",
            }
        async with alice.order_session() as session:
            there, here = await session.send([new_order(x, "buy", 1, "25") for x in ("XYZ", "ABC")])
        assert there.fault.reason == "WRONG_SHARD"
        assert s2.endpoint in there.fault.message
        assert here.reports[0].order_id
        with pytest.raises(RefusedError, match=f"home shard s1 at {rig.endpoint}"):
            await s2.admin.create_member("carol")


async def test_a_session_answers_in_the_order_sent(tmp_path):
    async with sharded(tmp_path) as rig:
        symbols = ["ABC", "XYZ", "XYZ", "NOPE", "ABC"]
        orders = [new_order(x, "buy", 1, "25", cl_ord_id=f"o{n}") for n, x in enumerate(symbols)]
        async with rig.client("alice").order_session() as session:
            *entered, canceled, rest = await session.send(
                [*orders, cancel_order("o1"), mass_cancel()]
            )
        assert [one.reports[0].cl_ord_id for one in entered] == [one.cl_ord_id for one in orders]
        assert [bool(one.reports[0].order_id) for one in entered] == [x != "NOPE" for x in symbols]
        assert canceled.reports[0].order_id == entered[1].reports[0].order_id
        assert rest.mass_cancel_report.canceled_count == 3


async def test_the_blocking_client_routes_too(tmp_path):
    def trade(endpoint):
        with Client(endpoint, member="alice", timeout=60) as alice:
            ids = [alice.submit_order(x, "buy", 1, "25").order_id for x in ("XYZ", "ABC", "XYZ")]
            assert not alice.cancel_order(order_id=ids[0]).is_rejected
            return ids, [row.order_id for row in alice.shard("s2").list_orders(live_only=True)]

    async with sharded(tmp_path) as rig:
        ids, live = await asyncio.to_thread(trade, rig.endpoint)
        assert live == [ids[2]]
