"""Limits and account controls on two shards: ABC trades on s1, XYZ on s2."""

from __future__ import annotations

import asyncio

import pytest

from exchange.api.v1.admin_service_pb2 import KillTarget
from exchange.api.v1.margin_service_pb2 import Mark
from exchange.client import RefusedError
from exchange.client.calls import symbol_move
from exchange.client.messages import AccountLimits, RunawayLimits
from exchange.model.reject import RejectReason as R
from exchange.model.units import PRICE_SCALE
from exchange.model.versions.rules_version import RULES_10
from exchange.node.market import copy_gate
from exchange.node.market.active_rules import ActiveRules
from tests.exchange.services.audit.rig import exctl
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually


async def test_each_shard_allows_its_share_of_the_credit(tmp_path):
    async with sharded(tmp_path, edition="0.3") as v:
        alice = v.client("alice")
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="1000"))
        assert not (await alice.submit_order("XYZ", "buy", 40, "25", tif="ioc")).reject_reason
        await v.admin.set_edition("0.4")
        for symbol, qty, price in (("ABC", 5, "100"), ("XYZ", 20, "25")):
            assert not (await alice.submit_order(symbol, "buy", qty, price)).reject_reason
            text = str(await alice.submit_order(symbol, "buy", qty, price))
            assert "(1/2 of the limit) with this order needs 1000.00 USD, 500.00 available" in text
        (shown,) = await alice.portfolios()
        assert (shown.limits.credit_limit, shown.credit_share) == ("1000", "500")


async def test_a_new_shard_cannot_leave_an_account_above_its_share(tmp_path):
    async with sharded(tmp_path) as v:
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="1000"))
        assert not (await v.client("alice").submit_order("XYZ", "buy", 20, "25")).reject_reason
        add = "shard", "add", "s3", (await v.start_cluster("s3")).endpoint
        assert "raise its limit to 1500" in await exctl(v, *add, code=2)
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="1500"))
        await exctl(v, *add)


async def test_a_move_cannot_take_an_account_above_its_share(tmp_path):
    async with sharded(tmp_path) as v:
        alice = v.client("alice")
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="10000"))
        await v.client("bob").submit_order("ABC", "sell", 20, "100")
        for symbol, qty, price in (("ABC", 45, "100"), ("XYZ", 180, "25")):
            assert not (await alice.submit_order(symbol, "buy", qty, price)).reject_reason
        figures = "alice/alice would use 9000 USD of credit on s2, 4500 of it .* 10000 is 5000"
        with pytest.raises(RefusedError, match=figures):
            await v.admin.move_symbol("ABC", "s2")
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="18000"))
        assert (await v.admin.move_symbol("ABC", "s2")).state == "done"


async def test_an_order_during_a_moves_pause_sends_the_symbol_back(tmp_path, monkeypatch):
    async with sharded(tmp_path) as v:
        alice, copy = v.client("alice"), symbol_move.update_parcel
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="10000"))
        await alice.submit_order("ABC", "buy", 45, "100", cl_ord_id="a")

        async def order_first(*parcel):
            await alice.submit_order("XYZ", "buy", 180, "25", cl_ord_id="once")
            await copy(*parcel)

        monkeypatch.setattr(symbol_move, "update_parcel", order_first)
        with pytest.raises(RefusedError, match=r"alice/alice would use 9000\.00 .* is 5000\.00"):
            await v.admin.move_symbol("ABC", "s2")
        assert (await alice.pinned("s1").get_order("a")).leaves_qty == 45


async def return_without_the_mirror(v):
    """Lower Alice's limit while s2 is down. Returns her client of s2."""
    await v.client("alice").submit_order("XYZ", "buy", 1, "25", cl_ord_id="rests")
    await v.stop_mirror()
    await v.stop_shard("s2")
    home = v.operator(routed=False)
    await home.set_account_limits("alice", "alice", AccountLimits(credit_limit="10"))
    await v.start_shard("s2")
    return v.shards["s2"].client("alice", routed=False)


async def test_a_returning_shard_waits_for_what_it_missed(tmp_path, monkeypatch):
    monkeypatch.setattr(copy_gate, "OUTAGE_NS", 0)
    monkeypatch.setattr(copy_gate, "WAIT_S", 600)
    async with sharded(tmp_path) as v:
        alice = await return_without_the_mirror(v)
        order = asyncio.create_task(alice.submit_order("XYZ", "buy", 1, "25"))
        assert not (await asyncio.wait([order], timeout=0.1))[0]
        v.start_mirror()
        assert (await order).is_rejected


async def test_only_an_operator_lets_a_returning_shard_trade_without_the_mirror(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(copy_gate, "OUTAGE_NS", 0)
    monkeypatch.setattr(copy_gate, "WAIT_S", 0)
    async with sharded(tmp_path) as v:
        alice, s2 = await return_without_the_mirror(v), v.shards["s2"]
        monkeypatch.setattr(copy_gate, "OUTAGE_NS", 10**18)
        await v.stop_shard("s2")  # a restart without a silence does not end the wait
        await v.start_shard("s2")
        assert "shard s2: members can only cancel" in await exctl(v, "shard", "list", code=5)
        await v.stop_shard("s1")
        assert await refusal(alice.submit_order("XYZ", "buy", 1, "25")) == "AWAITS_MIRROR"
        assert not (await alice.cancel_order("rests")).is_rejected
        command = s2.node.core.mirror_alarm().split("`")[1].split()[1:]
        await exctl(s2, *command, "--yes")
        assert not (await alice.submit_order("XYZ", "buy", 1, "25")).is_rejected


async def test_no_price_changes_between_an_export_and_its_import(tmp_path, monkeypatch):
    async with sharded(tmp_path) as v:
        alice, bob, copy = v.client("alice"), v.client("bob"), symbol_move.update_parcel
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="9000"))
        await bob.submit_order("ABC", "sell", 45, "100")
        await alice.submit_order("ABC", "buy", 45, "100")
        mark, refusals = Mark(symbol="ABC", mark_price="101"), []

        async def reprice_first(*parcel):
            for shard in [] if refusals else v.shards.values():
                call = shard.operator(routed=False).set_marks([mark], 10**11)
                refusals.append(await refusal(call))
            await copy(*parcel)

        monkeypatch.setattr(symbol_move, "update_parcel", reprice_first)
        await v.admin.move_symbol("ABC", "s2")  # 4,500 is exactly the share
        (held,) = await alice.pinned("s2").portfolios()
        assert (len(refusals), held.holdings[0].mark_px) == (2, 100 * PRICE_SCALE)


async def test_an_account_that_a_return_leaves_above_its_share_can_only_reduce(
    tmp_path, monkeypatch
):
    async with sharded(tmp_path) as v:
        alice, copy = v.client("alice"), symbol_move.update_parcel
        await exctl(v, "instrument", "add", "DEF", "--tick", "0.01", "--shard", "s1")
        await exctl(v, "session", "open", "DEF")
        await v.admin.set_account_limits("alice", "alice", AccountLimits(credit_limit="10000"))
        await alice.submit_order("ABC", "buy", 45, "100", cl_ord_id="returns")

        async def use_both_shares(*parcel):
            for symbol in ("DEF", "XYZ"):
                outcome = await alice.submit_order(symbol, "buy", 180, "25", cl_ord_id=symbol)
                assert not outcome.is_rejected
            await copy(*parcel)

        monkeypatch.setattr(symbol_move, "update_parcel", use_both_shares)
        with pytest.raises(RefusedError, match="would use 9000"):
            await v.admin.move_symbol("ABC", "s2")
        for symbol, price in (("ABC", "100"), ("DEF", "25")):
            assert "1/2 of the limit" in str(await alice.submit_order(symbol, "buy", 1, price))
        assert not (await alice.cancel_order("returns")).is_rejected
        assert not (await alice.submit_order("ABC", "buy", 5, "100")).is_rejected


async def test_a_trip_at_one_shards_share_stops_all_until_it_is_released(tmp_path):
    async with sharded(tmp_path) as v:
        alice, home = v.client("alice"), v.admin.pinned("s1")
        limits = RunawayLimits(member="alice", window_ns=10**12, max_rejections=4)
        await v.admin.set_runaway_limits(limits)
        assert [x.share.max_rejections for x in await v.admin.runaway_limits()] == [2, 2]
        for _ in range(2):
            assert not (await alice.submit_order("ABC", "buy", 1, "100")).reject_reason
            for _ in range(2):
                assert (await alice.submit_order("XYZ", "buy", 1, "25.0001")).reject_reason
            (switch,) = await eventually(home.list_kill_switches)
            assert switch.reason == "the limit on rejections was reached on shard s2"
            target = KillTarget(scope="KILL_SCOPE_MEMBER", member="alice")
            await v.admin.release_kill_switch(target, "fixed")
            assert not await v.admin.list_kill_switches()


@pytest.mark.slow
async def test_reduce_only_reaches_a_shard_once_it_has_the_rules(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)
    async with sharded(tmp_path) as v:
        home, second = v.operator(routed=False), v.shards["s2"]
        await home.upgrade_rules()
        await home.set_reduce_only("alice", "alice")
        await eventually(lambda: "`exctl cluster upgrade --shard s2`" in v.alarms.get("s2", ""))
        await second.operator(routed=False).upgrade_rules()
        await eventually(lambda: not v.alarms["s2"])
        result = await v.client("alice").submit_order("XYZ", "buy", 1, "25")
        assert result.reject_reason == R.ACCOUNT_REDUCE_ONLY
