"""`submit_order_list`: retries, and the gates that single orders pass."""

from __future__ import annotations

import asyncio
import sys
import time
from contextlib import AsyncExitStack

import pytest

from cli.local.cluster_files import lay_out
from cli.local.demo.starter_market import set_up
from exchange.api.v1.latency_service_pb2 import SetFairnessRequest
from exchange.client import AsyncClient, ClientError, Terms
from exchange.model.reject import RejectReason
from exchange.node.market.active_rules import ActiveRules
from tests import service_rig
from tests.shard_rig import sharded


async def bracket(client, name, stop="97"):
    terms = Terms(stop=stop, parent=name)
    return [
        await client.prepare_order("ABC", "buy", 10, "100", cl_ord_id=name),
        await client.prepare_order("ABC", "sell", 10, ord_type="stop", terms=terms),
    ]


async def test_a_retry_after_a_restart_gets_the_first_outcome(venue, alice, bob):
    await bob.submit_order("ABC", "sell", 30, "100")
    good, bad = await bracket(alice, "good"), await bracket(alice, "bad", "97.001")
    for is_retry in (False, True):
        if is_retry:
            await venue.stop()
            await venue.start()
        placed, refused = [await alice.submit_order_list(one) for one in (good, bad)]
        assert (placed.cum_qty, placed.poss_dup, refused.poss_dup) == (10, is_retry, is_retry)
        assert refused.cl_ord_id == bad[1].cl_ord_id
        assert refused.reject_reason == RejectReason.INVALID_STOP_PRICE
    other = await alice.submit_order_list(await bracket(alice, "good"))
    assert other.reject_reason == RejectReason.DUPLICATE_CL_ORD_ID
    assert [row.leaves_qty for row in await bob.list_orders()] == [20]


async def test_bad_input_account_scope_and_the_speed_bump(tmp_path):
    async with service_rig.venue(tmp_path, secure=True) as v:
        await v.admin.create_account("alice", "ivy", independent=True)
        ivy = v.client(token=await v.user_token("ivy", "investor", member="alice", account="ivy"))
        for field, value, text in (
            ("account", "alice", "limited to account"),
            ("source", "fix:A", "member's sessions"),
            ("symbol", "XYZ", "one symbol"),
            ("price", -1, r"orders\[1\].*price"),
        ):
            orders = await bracket(ivy, "a")
            setattr(orders[1], field, value)
            with pytest.raises(ClientError, match=text):
                await ivy.submit_order_list(orders)
        with pytest.raises(ClientError, match="2 or 3 orders, not 0"):
            await ivy.submit_order_list([])
        await v.admin.call(SetFairnessRequest(settings={"speed_bump_us": 100_000}))
        orders, start = await bracket(ivy, "a"), time.monotonic()
        assert {row.account for row in (await ivy.submit_order_list(orders)).reports} == {"ivy"}
        assert time.monotonic() - start >= 0.1


async def test_older_rules_refuse_lists_and_conversions(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 10)
    async with service_rig.venue(tmp_path) as v:
        alice = v.client("alice")
        with pytest.raises(ClientError, match="cluster upgrade"):
            await alice.submit_order_list(await bracket(alice, "a"))
        with pytest.raises(ClientError, match="cluster upgrade"):
            await alice.replace_order("a", tif="gtc")


@pytest.mark.slow
async def test_a_list_and_its_retry_follow_their_symbol(tmp_path):
    async with sharded(tmp_path) as v:
        alice = v.client("alice")
        orders = await bracket(alice, "a")
        await alice.submit_order_list(orders)
        await v.admin.move_symbol("ABC", "s2")
        assert (await alice.submit_order_list(orders)).poss_dup
        assert len(await alice.list_orders(live_only=True)) == 2


@pytest.mark.slow
@pytest.mark.timeout(300)
async def test_lists_in_flight_during_a_failover_are_placed_whole_and_once(tmp_path):
    kinds = [("n1", "data"), ("n2", "data"), ("arbiter", "arbiter")]
    nodes, processes = lay_out(tmp_path / "cluster", 0, kinds=kinds), {}
    endpoints = ",".join(node.api for node in nodes[:2])
    async with AsyncExitStack() as cleanup:
        for node in nodes:
            command = [sys.executable, "-m", "cli.exchange", "serve", "--config", node.config]
            processes[node.name] = await asyncio.create_subprocess_exec(*command)
            cleanup.push_async_callback(end, processes[node.name])
        admin, alice = [
            await cleanup.enter_async_context(AsyncClient(endpoints, timeout=60, **who))
            for who in ({"operator": "root"}, {"member": "alice"})
        ]
        await set_up(admin)
        lists = [await bracket(alice, f"n{number}") for number in range(40)]
        first = await alice.submit_order_list(lists[0])
        sending = [asyncio.create_task(alice.submit_order_list(one)) for one in lists[1:]]
        await sending[0]
        await end(processes[first.header.node])
        outcomes = [first, *await asyncio.gather(*sending)]
        again = [await alice.submit_order_list(one) for one in lists]
        assert [(x.order_id, x.poss_dup) for x in again] == [(x.order_id, True) for x in outcomes]
        assert len(await alice.list_orders(live_only=True)) == 80


async def end(process):
    if process.returncode is None:
        process.kill()
    await process.wait()
