"""The mirror, while the home shard changes between two of its reads."""

from __future__ import annotations

from exchange.client import AsyncClient
from exchange.client.messages import AccountLimits, MemberLimits, Restriction, RunawayLimits
from tests.shard_rig import sharded
from tests.waiting import eventually


async def test_limits_of_an_account_that_is_not_copied_yet_follow_it(tmp_path, monkeypatch):
    async with sharded(tmp_path, demo=False) as rig:
        home, other = rig.operator(routed=False), rig.shards["s2"].admin
        await rig.admin.create_member("early")
        read = AsyncClient.risk_settings

        async def read_after_additions(client):
            monkeypatch.setattr(AsyncClient, "risk_settings", read)
            await home.create_member("late")
            await home.create_account("early", "late")
            await home.set_member_limits("late", MemberLimits(order_rate=7))
            await home.add_restriction(Restriction(member="late"), "review")
            for member in ("early", "late"):
                await home.set_account_limits(member, "late", AccountLimits(max_order_qty=5))
            limits = RunawayLimits(member="late", window_ns=10**11, max_rejections=10)
            await home.set_runaway_limits(limits)
            return await read(client)

        monkeypatch.setattr(AsyncClient, "risk_settings", read_after_additions)
        await home.set_member_limits("early", MemberLimits(order_rate=9))

        async def is_copied():
            assert "there is no" not in rig.alarms.get("s2", "")
            return await other.runaway_limits()

        await eventually(is_copied)
        copied = await other.risk_settings()
        assert [row.order_rate for row in copied.member_limits] == [9, 7]
        assert [(row.account, row.max_order_qty) for row in copied.account_limits] == [
            ("early", 0),
            ("late", 5),
            ("late", 5),
        ]
        assert [row.member for row in copied.restrictions] == ["late"]
