"""A key over its limits is refused at once, and keeps neither its cancels nor others waiting."""

from __future__ import annotations

import asyncio

from exchange.api.v1.risk_service_pb2 import MemberLimits
from exchange.client import kill_target
from exchange.config.node_config import LimitsConfig
from exchange.node.market import member_rates
from exchange.node_api.session.session_lane import SessionLane
from exchange.services.web.market import order_entry
from tests.waiting import eventually
from tests.web_rig import web_venue


async def flood(http, count):
    """Status and error code of orders that are sent at once."""

    async def one():
        body = {"symbol": "ABC", "side": "BUY", "quantity": 1, "price": 95}
        async with http.session.post("/api/v1/orders", json=body) as response:
            return response.status, (await response.json()).get("code")

    return await asyncio.gather(*(one() for _ in range(count)))


async def test_a_member_over_its_rate_can_cancel_and_be_stopped(tmp_path, monkeypatch):
    monkeypatch.setattr(member_rates, "BURST_S", 1000.0)
    async with web_venue(tmp_path, node={"limits": LimitsConfig(member_rate=1)}) as rig:
        alice, bob = await rig.http("alice"), await rig.http("bob")
        first, second = [(await alice.order("BUY", 1, 95))["orderId"] for _ in range(2)]
        rates = rig.node.core._rates  # noqa: SLF001 - as if it had sent 1,500 orders
        member = rig.node.core.directory.member_by_name("alice").member_id
        rates.take(member, 1500, asyncio.get_running_loop().time(), bool)

        refused, canceled, _ = await asyncio.gather(
            flood(alice, 50), alice.delete(f"/orders/{first}"), bob.order("BUY", 1, 95)
        )
        await rig.admin.engage_kill_switch(kill_target("member", member="alice"), "flood")

        assert set(refused) == {(429, "RATE_EXCEEDED")}
        assert canceled["status"] == (await alice.get(f"/orders/{second}"))["status"] == "CANCELED"


async def test_what_waits_for_a_slow_node_is_bounded_and_leaves_room_for_cancels(
    rig, alice, bob, monkeypatch
):
    resting = (await alice.order("BUY", 1, 95))["orderId"]
    await bob.order("BUY", 1, 95)
    monkeypatch.setattr(order_entry, "WAITING_MAX", 5)
    monkeypatch.setattr(SessionLane, "rights", lambda _: None)  # so that Python reads all orders
    await rig.admin.create_api_key(member="bob")  # a new record ends the present permits
    resume = asyncio.Event()
    monkeypatch.setattr(rig.node.core, "until_leased", resume.wait)  # the node stops reading
    sent = [asyncio.create_task(flood(alice, 1)) for _ in range(20)]
    await eventually(lambda: sum(task.done() for task in sent) == 15)
    others = asyncio.gather(alice.delete(f"/orders/{resting}"), bob.order("BUY", 1, 95))
    gateway_calls = []
    send = order_entry.KeySession.send
    monkeypatch.setattr(
        order_entry.KeySession, "send", lambda *args: gateway_calls.append(1) or send(*args)
    )
    await eventually(lambda: len(gateway_calls) == 2)
    resume.set()

    answers = sorted(answer for (answer,) in await asyncio.gather(*sent))
    assert answers == [(201, None)] * 5 + [(429, "QUEUE_FULL")] * 15
    assert (await others)[0]["status"] == "CANCELED"


async def test_each_key_has_the_session_rate_of_its_member(rig, alice):
    await rig.admin.set_member_limits("alice", MemberLimits(session_rate=1, session_burst=2))
    assert (429, "ORDER_RATE_EXCEEDED") in await flood(alice, 60)
    await (await rig.http("alice")).order("BUY", 1, 95)
