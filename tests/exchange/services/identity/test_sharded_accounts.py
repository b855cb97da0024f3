"""A sub-account on two shards: XYZ trades on the second."""

from __future__ import annotations

import pytest

from exchange.api.v1.admin_service_pb2 import KillTarget
from exchange.api.v1.customer_service_pb2 import (
    LimitAccountRequest,
    ListOwnAccountsRequest,
    MoveCashRequest,
    OpenAccountRequest,
    SwitchAccountRequest,
)
from exchange.api.v1.policy_service_pb2 import SetAccountPolicyRequest, SetKycStatusRequest
from exchange.client.messages import Restriction
from exchange.rpc.access.accounts.kyc_status import find_account
from tests.customer_rig import enrolled
from tests.shard_rig import sharded
from tests.waiting import eventually


@pytest.mark.slow
@pytest.mark.timeout(400)
async def test_every_shard_knows_a_sub_account_with_its_limits_and_review(tmp_path):
    async with sharded(tmp_path, "identity", config={"identity": {"sub_accounts_max": 1}}) as v:
        await v.admin.call(SetAccountPolicyRequest(cash_only=True))
        broker = v.client(token=await v.user_token("desk", "broker", member="alice"))
        await broker.call(OpenAccountRequest(name="c1"))
        await v.admin.create_user("c1", "investor", member="alice", account="c1")
        await v.admin.adjust_cash("alice", "c1", "USD", "100", reason="wire")
        own = v.client(token=(await enrolled(v, "c1")).token)
        rows = [Restriction(member="alice", account="c1", symbol=x) for x in ("", "XYZ")]
        for row in rows:
            await v.admin.add_restriction(row, "insider")
        await own.call(OpenAccountRequest(name="bot"))
        for change, count in ((v.admin.remove_restriction, 2), (v.admin.add_restriction, 0)) * 2:
            assert len((await v.admin.pinned("s2").risk_settings()).restrictions) == count
            for row in rows:
                await change(row, "review")
        await own.call(MoveCashRequest(source="c1", target="c1.bot", asset="USD", amount="40"))
        assert [one.cash["USD"] for one in await own.rows(ListOwnAccountsRequest())] == ["60", "40"]
        session = (await own.call(SwitchAccountRequest(account="c1.bot"))).session
        await broker.call(LimitAccountRequest(account="c1", max_order_notional="30"))
        await v.admin.call(SetKycStatusRequest(member="alice", account="c1", status="suspended"))
        second = v.shards["s2"]
        records = second.node.core.directory.records
        await eventually(lambda: records.get("auth.session", session.access_token.split(":")[0]))
        bot = v.client(token=session.access_token)
        assert "KYC" in str(await bot.submit_order("XYZ", "buy", 1, "25"))
        (there,) = await bot.pinned("s2").portfolios()
        assert (there.account, there.limits.max_order_notional) == ("c1.bot", "30")
        directory = second.node.core.directory
        sub = find_account(directory, "alice", "c1.bot").account_id
        main = KillTarget(scope="KILL_SCOPE_ACCOUNT", member="alice", account="c1")
        await v.admin.engage_kill_switch(main, "review")
        await eventually(lambda: directory.is_killed(main.scope, sub))
        await v.admin.release_kill_switch(main, "cleared")
        await eventually(lambda: not directory.is_killed(main.scope, sub))
