"""What staff set on the account c1 also holds for its sub-accounts, from rules 10 onwards."""

from __future__ import annotations

import pytest

from exchange.api.v1.admin_service_pb2 import KillTarget
from exchange.api.v1.customer_service_pb2 import (
    LimitAccountRequest,
    ListOwnAccountsRequest,
    OpenAccountRequest,
)
from exchange.api.v1.policy_service_pb2 import SetAccountPolicyRequest
from exchange.api.v1.risk_service_pb2 import (
    ACCOUNT_TYPE_CASH,
    ACCOUNT_TYPE_MARGIN,
    GetRiskSettingsRequest,
)
from exchange.client.messages import AccountLimits, Restriction, RunawayLimits
from exchange.model.reject import RejectReason
from exchange.model.versions.rules_version import RULES_10
from exchange.node.market.active_rules import ActiveRules
from exchange.rpc.access.accounts.kyc_status import find_account
from tests.customer_rig import enrolled
from tests.service_rig import refusal, venue


@pytest.fixture
async def v(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)
    async with venue(tmp_path, "identity", config={"identity": {"sub_accounts_max": 3}}) as v:
        await v.admin.call(SetAccountPolicyRequest(cash_only=True))
        await v.admin.create_account("alice", "c1", independent=True)
        await v.admin.create_user("c1", "investor", member="alice", account="c1")
        v.own = v.client(token=(await enrolled(v, "c1")).token)
        for name in ("early", "named"):
            await v.own.call(OpenAccountRequest(name=name))
        yield v


async def test_restrictions(v):
    def row(account, symbol="ABC"):
        return Restriction(member="alice", account=account, symbol=symbol)

    async def is_refused(account, symbol="ABC"):
        result = await v.client("alice").submit_order(symbol, "buy", 1, "100", account=account)
        return result.reject_reason == RejectReason.RESTRICTED

    await v.admin.add_restriction(row("c1"), "insider", request_id="first")
    await v.own.call(OpenAccountRequest(name="late"))
    for name in ("c1.early", "c1.late"):
        assert await is_refused(name)
        assert not await is_refused(name, "XYZ")
    await v.admin.add_restriction(row("c1.named"), "another case")
    assert await refusal(v.admin.add_restriction(row("c1", "NONE"), "typo")) == "UNKNOWN_TARGET"

    await v.admin.add_restriction(row("c1", ""), "review")
    number = find_account(v.node.core.directory, "alice", "c1").account_id
    paged = await v.admin.whole(GetRiskSettingsRequest(restricted_account_id=number, page_size=1))
    assert list(paged.restrictions) == [row("c1", ""), row("c1")]
    for symbol in ("", "ABC"):
        await v.admin.remove_restriction(row("c1", symbol), "cleared")
    await v.admin.add_restriction(row("c1"), "insider", request_id="first")
    assert list((await v.admin.risk_settings()).restrictions) == [row("c1.named")]


async def test_limits(v):
    async def limit(account, most, kind=ACCOUNT_TYPE_CASH):
        limits = AccountLimits(account_type=kind, max_order_notional=most)
        await v.admin.set_account_limits("alice", account, limits)

    async def of_subs():
        rows = [x for x in (await v.admin.risk_settings()).account_limits if "." in x.account]
        assert {x.account_type for x in rows} == {ACCOUNT_TYPE_CASH}
        return [x.max_order_notional for x in rows]

    await limit("c1.named", "50")
    for most in ("100", "200", "0"):
        await limit("c1", most, ACCOUNT_TYPE_MARGIN)
        assert await of_subs() == [most, "50"]
    broker = v.client(token=await v.user_token("desk", "broker", member="alice"))
    await broker.call(LimitAccountRequest(account="c1.early", max_order_notional="10"))
    await limit("c1", "20")
    assert await of_subs() == ["10", "20"]
    await broker.call(LimitAccountRequest(account="c1.early"))
    assert await of_subs() == ["20", "20"]


async def test_runaway_limits(v):
    async def limit(account, most):
        terms = {"window_ns": 10**9, "max_executions": most} if most else {}
        await v.admin.set_runaway_limits(RunawayLimits(member="alice", account=account, **terms))

    async def present():
        return {x.limits.account: x.limits.max_executions for x in await v.admin.runaway_limits()}

    await limit("c1", 5)
    await limit("c1.named", 2)
    await v.own.call(OpenAccountRequest(name="late"))
    assert await present() == {"c1": 5, "c1.early": 5, "c1.named": 2, "c1.late": 5}
    await limit("c1", 7)
    assert await present() == {"c1": 7, "c1.early": 7, "c1.named": 2, "c1.late": 7}
    await limit("c1", 0)
    assert await present() == {"c1.named": 2}


def buy(v, account, qty=1):
    return v.client("alice").submit_order("ABC", "buy", qty, "100", account=account)


async def test_an_upgrade_replaces_the_copies_with_the_engines_rule(v):
    admin, main = v.admin, {"member": "alice", "account": "c1"}
    target, row = KillTarget(scope="KILL_SCOPE_ACCOUNT", **main), Restriction(symbol="ABC", **main)
    for name in ("c1", "c1.early"):
        await admin.adjust_cash("alice", name, "USD", "10000", reason="wire")
    await admin.set_account_limits("alice", "c1", AccountLimits(max_position=5))
    await admin.set_runaway_limits(RunawayLimits(window_ns=10**9, max_executions=9, **main))
    await admin.add_restriction(row, "insider")
    await admin.engage_kill_switch(target, "review")
    for name in ("c1.named", "c1"):
        await admin.update_account("alice", name, "disabled")
    assert len(await admin.list_kill_switches()) == 3
    assert await refusal(admin.set_reduce_only("alice", "c1")) == "RULES_VERSION_TOO_OLD"

    await admin.upgrade_rules()
    assert [x.main_account for x in await admin.list_accounts("alice")] == ["", "", "c1", "c1"]
    assert [x.limits.account for x in await admin.runaway_limits()] == ["c1"]
    for reason, lift in (
        ("ACCOUNT_DISABLED", lambda: admin.update_account("alice", "c1", "active")),
        ("KILL_SWITCH_ENGAGED", lambda: admin.release_kill_switch(target, "cleared")),
        ("RESTRICTED", lambda: admin.remove_restriction(row, "cleared")),
    ):
        assert (await buy(v, "c1.early")).reject_reason == RejectReason[reason]
        await lift()
    assert (await buy(v, "c1.named")).reject_reason == RejectReason.ACCOUNT_DISABLED
    await admin.set_account_limits("alice", "c1", AccountLimits(max_position=8))
    assert not (await buy(v, "c1.early", 7)).reject_reason
    assert "may hold 8 ABC, positions and orders come to 9" in str(await buy(v, "c1", 2))


async def test_a_new_sub_account_shares_credit_and_reduce_only(v):
    await v.admin.upgrade_rules()
    broker = v.client(token=await v.user_token("desk", "broker", member="alice"))
    await v.admin.set_account_limits("alice", "c1", AccountLimits(credit_limit="500"))
    await v.own.call(OpenAccountRequest(name="late"))
    looser = LimitAccountRequest(account="c1.late", credit_limit="501")
    assert await refusal(broker.call(looser)) == "INVALID_FIELD"
    for credit in ("100", ""):
        await broker.call(LimitAccountRequest(account="c1.late", credit_limit=credit))
    await v.admin.set_account_limits("alice", "c1", AccountLimits(credit_limit="700"))
    await v.admin.adjust_cash("alice", "c1.late", "USD", "10000", reason="wire")
    assert not (await buy(v, "c1.late", 6)).reject_reason
    assert "sub-accounts with this order needs 800.00 USD, 700.00" in str(await buy(v, "c1", 2))

    assert (await v.admin.set_reduce_only("alice", "c1")).account.reduce_only
    assert await refusal(v.admin.set_reduce_only("alice", "c1")) == "NO_CHANGE"
    shown = await v.own.rows(ListOwnAccountsRequest())
    assert [(x.credit_limit, x.reduce_only) for x in shown] == [("700", True)] * 4
    assert "reduce-only and can buy 0 more ABC" in str(await buy(v, "c1.late"))
    await v.admin.set_reduce_only("alice", "c1", False)
    assert not (await buy(v, "c1", 7)).reject_reason  # the first order was canceled
