"""The second approver."""

from __future__ import annotations

import pytest

from cli.commands.access.approval import KINDS
from cli.local.demo.derivatives import mid_month
from exchange.feeds.refdata.directory import Directory
from exchange.node_api.policies.approval_sentences import sentence
from exchange.rpc.catalogue import all_rpcs, request_for
from exchange.services.clearing.assets import ex_date_holds
from tests.exchange.services.audit.rig import exctl
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually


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


@pytest.mark.promise("venue/security.md", "One admin cannot appoint an approver")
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


@pytest.mark.promise(
    "venue/security.md", "An admin appoints no approver alone, even without a policy"
)
async def test_an_admin_appoints_no_approver_alone_under_any_policy(v):
    await v.two.decide_approval(await held(v, v.one.require_approval([])), approve=True)
    await v.one.create_user("reader", "auditor")
    await v.one.create_api_key(user="one")
    for call in (
        v.one.create_user("puppet", "risk"),
        v.one.update_user("reader", role="admin"),
        v.one.create_user("shouter", " ADMIN"),
        v.one.update_user("reader", role="market_operator"),
        v.one.create_api_key(user="two"),
        v.one.create_api_key(operator="puppet"),
        v.one.invite_user("two"),
        v.one.set_edition("0.4"),
    ):
        await v.two.decide_approval(await held(v, call), approve=False)
    await v.admin.set_edition("0.4")
    await v.one.create_user("third", "admin")


async def test_an_approved_credential_goes_to_the_requester_once(v):
    await v.two.decide_approval(await held(v, v.one.create_api_key(user="desk")), approve=True)
    assert (await v.one.create_api_key(user="desk")).secret
    await held(v, v.one.create_api_key(user="desk"))


async def test_the_request_of_a_disabled_user_fails(v):
    key = await held(v, v.one.adjust_cash("alice", "alice", "CHF", "5", reason="wire"))
    await v.two.update_user("one", disabled=True)
    assert await refusal(v.two.decide_approval(key, approve=True)) == "CONFLICT"
    assert await francs(v) == []


async def test_the_approver_reads_sentences_in_displayed_units(v):
    await v.client("alice").submit_order("BTC-USD", "buy", "0.5", "60000")
    await v.client("bob").submit_order("BTC-USD", "sell", "0.5", "60000")
    await v.admin.require_approval(KINDS)
    trade = "in which alice/alice bought 0.5 BTC-USD from bob/bob at 60000 USD."
    bob, coins = {"member": "bob", "account": "bob"}, {"symbol": "BTC-USD", "qty": 200_000_000}
    legs = [{"member": "bob", "asset": "USD", "amount": "-5"}, {"asset": "USD", "amount": "5"}]
    cases = {
        "Credit 2 BTC-USD to bob/bob (price 101.5 USD). Reason: x": request_for(
            "AdjustPosition", **bob, **coins, price=101_500_000_000, reason="x"
        ),
        "Debit 7 CHF from bob/bob.": request_for("AdjustCash", **bob, currency="CHF", amount="-7"),
        "Transfer 5 USD from bob; 5 USD to outside the venue (allow overdraft yes).": request_for(
            "Transfer", legs=legs, allow_overdraft=True
        ),
        f"Bust trade 1, {trade}": request_for("BustTrade", trade_id=1),
        "Bust trade 99.": request_for("BustTrade", trade_id=99),
        f"Correct trade 1 (new quantity 0.25), {trade}": request_for(
            "CorrectTrade", trade_id=1, qty=25_000_000
        ),
        "Set the trading fees to: maker -0.02%, taker 0.1%.": request_for(
            "SetFeeSchedule", schedule={"maker_ppm": -200, "taker_ppm": 1000}
        ),
        "Replace the limits of bob/bob with: none.": request_for(
            "SetAccountLimits", **bob, limits={}
        ),
        "Add user x as admin.": request_for("CreateUser", user={"name": "x", "role": "admin"}),
        "Switch off all second approvals.": request_for("SetApprovalPolicy"),
    }
    for request in cases.values():
        assert await refusal(v.one.call(request)) == "APPROVAL_REQUIRED"
    assert {row.summary for row in (await v.admin.list_approvals()).approvals} == cases.keys()
    assert trade in await exctl(v, "approval", "list")


def test_every_rpc_that_moves_money_can_wait():
    moving = [x for x in all_rpcs() if x.rules.permission in {"funds", "clearing", "trade_adjust"}]
    assert {x.name for x in moving if not (x.rules.read or x.rules.approval)} == {
        "PublishLiabilities",
        "ReconcileCustody",  # a statement leaves its stop to ReleasePayouts, which can wait
        "ReviewPayment",  # is the second person's step
        "SendFunds",  # the owner stays the same
    }
    assert {rpc.rules.approval for rpc in all_rpcs()} == {"", *KINDS}
    for rpc in all_rpcs():
        if rpc.rules.approval:
            assert sentence(rpc.request_class(), Directory()).endswith(".")


@pytest.mark.slow
async def test_a_dividend_waits_and_outlasts_a_restart_of_clearing(v):
    v.host = await v.start_services("clearing", config={"data_dir": "more"})

    def announce(symbol):
        action = {"symbol": symbol, "kind": "cash_dividend", "amount": "2", "ex_date": str(day)}
        return v.one.call(request_for("AnnounceCorporateAction", action=action))

    async def actions():
        return await v.admin.rows(request_for("ListCorporateActions"))

    day = mid_month(1).date()
    assert await refusal(announce("NOPE")) != "APPROVAL_REQUIRED"
    key = await held(v, announce("ABC"))
    await v.restart("clearing")
    assert not await actions()
    summary = (await v.two.decide_approval(key, approve=True)).summary
    assert summary == f"Announce a cash dividend on ABC (cash per share 2, ex date {day})."
    (action,) = await eventually(actions)
    cancel = request_for("CancelCorporateAction", action_id=action.id)
    assert await refusal(v.one.call(cancel)) == "APPROVAL_REQUIRED"
    assert "the cash dividend on ABC (2)" in await exctl(v, "approval", "list")


@pytest.mark.slow
async def test_the_warning_of_an_approved_request_is_its_result(v, monkeypatch):
    monkeypatch.setattr(ex_date_holds, "is_unconfirmed", lambda *_, **__: True)
    await v.start_services("clearing", config={"data_dir": "more"})
    action = {"symbol": "ABC", "kind": "split", "ratio": "2:1", "ex_date": str(mid_month(1).date())}
    key = await held(v, v.one.call(request_for("AnnounceCorporateAction", action=action)))
    await v.two.decide_approval(key, approve=True)

    async def is_shown():
        return "halt ABC yourself" in await exctl(v, "approval", "list", "--all")

    await eventually(is_shown)


@pytest.mark.slow
async def test_the_warning_about_an_approved_funding_asset_is_its_result(v):
    await v.start_services("funding", config={"data_dir": "more"})
    terms = {"asset": "USDD", "network": "ETH", "deposits_paused": True}
    request = request_for("SetFundingAsset", terms=terms)
    key = await held(v, v.one.call(request))
    await v.two.decide_approval(key, approve=True)

    async def is_shown():
        return "warning: no instrument trades USDD" in await exctl(v, "approval", "list", "--all")

    await eventually(is_shown)


async def test_the_mirrors_copy_of_an_approved_change_does_not_wait(tmp_path):
    async with sharded(tmp_path, secure=True) as v:
        two = v.client(token=await v.user_token("two", "admin"))
        await v.admin.require_approval(KINDS)
        key = await held(v, v.admin.call(request_for("SetFeeSchedule", schedule={"taker_ppm": 7})))
        await two.decide_approval(key, approve=True)
        assert (await v.shards["s2"].admin.risk_settings()).fee_schedules[0].taker_ppm == 7
        assert not (await v.admin.list_approvals()).approvals
