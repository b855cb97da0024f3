"""The second approver."""

from __future__ import annotations

import pytest

from tests.service_rig import refusal, venue


@pytest.fixture
async def v(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        for name, role in (("one", "admin"), ("two", "admin"), ("desk", "market-operator")):
            setattr(v, name, v.client(token=await v.user_token(name, role)))
        await v.admin.require_approval(["busts", "cash", "roles"])
        yield v


async def held(v, call):
    assert await refusal(call) == "APPROVAL_REQUIRED"
    (approval,) = (await v.admin.list_approvals()).approvals
    return approval.id


async def francs(v):
    (portfolio,) = await v.client("alice").portfolios()
    return [row.cash for row in portfolio.balances if row.currency == "CHF"]


async def test_a_deposit_is_booked_once_after_another_person_approves(v):
    def deposit():
        return v.one.adjust_cash("alice", "alice", "CHF", "5", reason="wire", request_id="w1")

    key = await held(v, deposit())
    assert await held(v, deposit()) == key
    await v.restart_node()
    for unfit in (v.one, v.desk):
        assert await refusal(unfit.decide_approval(key, approve=True)) == "PERMISSION_DENIED"
    assert await francs(v) == []
    for _ in range(2):
        assert (await v.two.decide_approval(key, approve=True)).state == "done"
    assert await refusal(deposit()) == "CONFLICT"
    assert await francs(v) == ["5"]


async def test_a_bust_waits_but_a_halt_does_not(v):
    await v.client("alice").submit_order("ABC", "buy", 1, "100")
    await v.client("bob").submit_order("ABC", "sell", 1, "100")
    key = await held(v, v.desk.bust_trade(1, "error"))
    await v.two.decide_approval(key, approve=False)
    assert await refusal(v.one.decide_approval(key, approve=True)) == "CONFLICT"
    await v.two.decide_approval(await held(v, v.desk.bust_trade(1, "error")), approve=True)
    assert await v.client("bob").positions() == []
    await v.desk.halt("news", symbol="ABC")


async def test_one_admin_cannot_work_around_the_second(v):
    for call in (
        v.one.require_approval([]),
        v.one.create_user("puppet", "admin"),
        v.one.update_user("desk", role="admin"),
        v.one.create_api_key(user="two"),
        v.one.create_api_key(operator="puppet"),
        v.one.invite_user("two"),
    ):
        await v.two.decide_approval(await held(v, call), approve=False)
    assert await refusal(v.one.put_record("auth.policy", "approvals", b"[]")) == "PERMISSION_DENIED"


async def test_an_approved_credential_goes_to_the_requester_once(v):
    await v.two.decide_approval(await held(v, v.one.create_api_key(user="desk")), approve=True)
    assert (await v.one.create_api_key(user="desk")).secret
    await held(v, v.one.create_api_key(user="desk"))


async def test_the_request_of_a_disabled_user_fails(v):
    key = await held(v, v.one.adjust_cash("alice", "alice", "CHF", "5", reason="wire"))
    await v.two.update_user("one", disabled=True)
    assert await refusal(v.two.decide_approval(key, approve=True)) == "CONFLICT"
    assert await francs(v) == []
