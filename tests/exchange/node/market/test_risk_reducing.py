"""Below the disk reserve, rights can be taken away but not given."""

from __future__ import annotations

from contextlib import closing

import pytest

from exchange.api.v1.customer_service_pb2 import OpenAccountRequest
from exchange.api.v1.identity_service_pb2 import SignInRequest
from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.api.v1.risk_service_pb2 import Restriction
from exchange.client import kill_target
from exchange.config.node_config import OuchConfig
from exchange.model.enums import KillScope, Phase, Standing
from exchange.model.store.namespaces import KEYS
from exchange.model.versions.rules_version import RULES_10
from exchange.node.market import host
from exchange.node.market.active_rules import ActiveRules
from exchange.rpc.access.accounts.kyc_status import find_account
from exchange.rpc.access.identities import Credential
from storage.data_directory import DataDirectory
from tests.binance_rig import ETH, futures_venue
from tests.customer_rig import PASSWORD, enrolled
from tests.exchange.services.algos.rig import Algos
from tests.exchange.services.funding.rig import call, funded
from tests.ouch_rig import OuchClient, ouch_endpoint
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually

FULL = "DISK_NEARLY_FULL"


@pytest.fixture
def fill(monkeypatch):
    """Sets the free space that one node sees."""
    free = {}
    monkeypatch.setattr(host, "DISK_CHECK_PERIOD_S", 0.01)
    monkeypatch.setattr(DataDirectory, "free_bytes", lambda x: free.get(str(x.path), 1 << 40))

    async def set_free(v, left=0):
        free[v.node.config.data_dir] = left
        await eventually(lambda: bool(v.node.core.alarms.text_of("disk")) != bool(left))

    return set_free


def kyc(v, status, account="alice"):
    return v.admin.call(SetKycStatusRequest(member="alice", account=account, status=status))


def is_disabled(v, account="alice"):
    return find_account(v.node.core.directory, "alice", account).standing == Standing.DISABLED


def is_killed(v, account="alice"):
    directory = v.node.core.directory
    return directory.is_killed(
        KillScope.ACCOUNT, find_account(directory, "alice", account).account_id
    )


async def test_only_what_reduces_risk_passes(tmp_path, fill):
    async with venue(tmp_path, secure=True) as v:
        admin, (key, secret) = v.admin, await v.api_key("alice")
        await admin.create_user("rita", "risk")
        await fill(v)

        await admin.revoke_api_key(key)
        assert await refusal(v.client(token=f"{key}:{secret}").whoami()) == "INVALID_TOKEN"
        await admin.update_user("rita", disabled=True)
        await admin.update_member("bob", "disabled")
        await admin.update_account("alice", "alice", "disabled")
        await admin.add_restriction(Restriction(symbol="ABC"), "no disk")
        await admin.put_record("runtime.consumer", "history", b"5")

        for attempt in (
            v.api_key("alice"),
            admin.update_user("rita", disabled=False),
            admin.update_member("bob", "active"),
            admin.put_record("venue.note", "a", b"1"),
        ):
            assert await refusal(attempt) == FULL
        await admin.delete_user("rita")


async def test_reduce_only_can_be_set_but_not_lifted(tmp_path, fill):
    async with venue(tmp_path) as v:
        await fill(v)
        assert (await v.admin.set_reduce_only("alice", "alice")).account.reduce_only
        assert await refusal(v.admin.set_reduce_only("alice", "alice", False)) == FULL


async def test_stops_and_a_kyc_suspension_reach_sub_accounts(tmp_path, fill, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)  # they need copies
    async with venue(tmp_path, "identity", config={"identity": {"sub_accounts_max": 1}}) as v:
        await v.admin.require_cash_accounts()
        await v.admin.create_account("alice", "c1", independent=True)
        await v.admin.create_user("c1", "investor", member="alice", account="c1")
        await v.client(token=(await enrolled(v, "c1")).token).call(OpenAccountRequest(name="bot"))
        await fill(v)
        await v.admin.engage_kill_switch(kill_target("account", member="alice", account="c1"), "x")
        assert is_killed(v, "c1.bot")
        await v.admin.add_restriction(Restriction(member="alice", account="c1", symbol="ABC"), "x")
        assert {x.account for x in (await v.admin.risk_settings()).restrictions} == {"c1", "c1.bot"}
        await kyc(v, "suspended", "c1")
        assert is_disabled(v, "c1.bot")
        await v.admin.update_account("alice", "c1", "disabled")
        assert await refusal(kyc(v, "approved", "c1")) == FULL


@pytest.mark.slow
async def test_staff_can_start_a_session_to_halt(tmp_path, fill):
    async with venue(tmp_path, "identity", secure=True) as v:
        await v.admin.create_user("rita", "admin")
        await v.admin.create_user("tom", "trader", member="alice")
        rita, tom = await enrolled(v, "rita"), await enrolled(v, "tom")
        await fill(v)

        async def sign_in(who):
            request = SignInRequest(user=who.name, password=PASSWORD, code=await who.code())
            return (await v.client().call(request)).session.access_token

        await v.client(token=await sign_in(rita)).halt("no disk")
        assert await refusal(sign_in(tom)) == FULL


@pytest.mark.slow
@pytest.mark.parametrize("full", ["s1", "s2"])
async def test_the_mirror_passes_what_a_full_disk_refuses(tmp_path, fill, full):
    async with sharded(tmp_path) as v:
        home, other = v.operator(routed=False), v.shards["s2"]
        keys = [(await v.api_key("alice"))[0] for _ in range(2)]
        await v.admin.engage_kill_switch(kill_target("member", member="bob"), "x")
        await v.stop_mirror()
        await home.release_kill_switch(kill_target("member", member="bob"), "x")
        await home.create_user("rita", "risk")
        await home.create_member("new")
        await home.add_restriction(Restriction(member="new"), "x")
        late = (await home.create_api_key(member="bob")).key
        await fill(v.shards[full])
        for key in keys:
            await home.revoke_api_key(key)
        await home.call(SetKycStatusRequest(member="alice", account="alice", status="suspended"))
        await home.add_restriction(Restriction(member="mm1"), "x")
        await home.engage_kill_switch(kill_target("account", member="alice", account="alice"), "x")
        await home.halt("no disk")
        v.start_mirror()
        records = other.node.core.directory.records

        async def is_restricted():
            return "mm1" in {x.member for x in (await other.admin.risk_settings()).restrictions}

        await eventually(is_restricted)
        assert all(records.decoded(KEYS, key, Credential).revoked for key in keys)
        assert is_disabled(other)
        await eventually(lambda: records.version("shard.control", "halt/0"))
        assert is_killed(other)
        assert bool(records.version(KEYS, late)) == (full == "s1")
        await fill(v.shards[full], 1 << 40)
        await eventually(lambda: records.version(KEYS, late) and not any(v.alarms.values()))


@pytest.mark.slow
async def test_a_resume_that_waited_for_space_does_not_end_a_later_halt(tmp_path, fill):
    async with sharded(tmp_path) as v:
        home, other = v.operator(routed=False), v.shards["s2"]
        await v.admin.halt("first", asset_class="equity")
        await fill(other)
        await home.resume("over", asset_class="equity", direct=True)
        await eventually(lambda: v.alarms.get("controls s2"))
        await v.admin.halt("second")
        await fill(other, 1 << 40)
        await eventually(lambda: not v.alarms["controls s2"])
        assert (await other.admin.get_instrument("XYZ")).phase == Phase.HALTED


@pytest.mark.slow
async def test_a_market_resume_that_waited_is_replayed_despite_a_narrower_halt(tmp_path, fill):
    async with sharded(tmp_path) as v:
        home, other = v.operator(routed=False), v.shards["s2"]
        await v.admin.halt("first")
        await fill(other)
        await home.resume("over", direct=True)
        await eventually(lambda: v.alarms.get("controls s2"))
        await v.admin.halt("second", asset_class="crypto")
        await fill(other, 1 << 40)
        await eventually(lambda: not v.alarms["controls s2"])
        assert (await other.admin.get_instrument("XYZ")).phase == Phase.CONTINUOUS


async def test_withdrawals_can_be_paused_and_rejected(tmp_path, fill):
    async with funded(tmp_path) as desk:
        await desk.wire("100")
        first, second = [await desk.withdraw(amount, asset="USD") for amount in ("10", "20")]
        await fill(desk.v)
        assert await refusal(desk.terms(withdrawals_paused=True, auto_limit="9")) == FULL
        await desk.terms(withdrawals_paused=True)
        assert await refusal(desk.terms(deposits_paused=True)) == FULL
        await desk.terms(withdrawals_paused=True, deposits_paused=True)
        await desk.admin.put_record("funding.mark", "forks/ETH", b"")  # a deferred pause
        assert await refusal(desk.admin.put_record("funding.mark", "handover", b"")) == FULL
        assert (await desk.review(first, "reject", note="fraud")).payment.state == "rejected"
        await call(desk.ann, "CancelWithdrawal", id=second)
        assert await desk.cash("USD") == "70"
        await fill(desk.v, 1 << 40)
        assert await desk.booked("USD") == "100"


@pytest.mark.slow
async def test_a_withdrawal_that_will_be_booked_later_is_not_reported_as_refused(tmp_path, fill):
    async with funded(tmp_path) as desk:
        await desk.wire("100")
        await fill(desk.v)
        assert await desk.withdraw("10", asset="USD")
        assert await desk.cash("USD") == "100"
        await fill(desk.v, 1 << 40)
        assert await desk.booked("USD") == "90"


@pytest.mark.slow
async def test_a_countdown_still_cancels(tmp_path, fill):
    async with futures_venue(tmp_path) as v:
        await v.dealer.limit("SELL", 2, 3000)
        assert await v.dealer.get("openOrders")
        await fill(v)
        await v.dealer.post("countdownCancelAll", symbol=ETH, countdownTime=1)

        async def is_empty():
            return await v.dealer.get("openOrders") == []

        await eventually(is_empty)
        assert "disk space" in (await v.dealer.limit("SELL", 2, 3000))["msg"]


@pytest.mark.slow
async def test_parent_orders_can_be_paused_and_canceled(tmp_path, fill):
    async with venue(tmp_path, "algos") as v:
        alice = Algos(v.client("alice"))
        key = await alice.submit("iceberg", 100, limit="99", display_qty="10")
        await eventually(lambda: alice.client.list_orders(live_only=True))
        await fill(v)
        await alice.call("PauseParent", parent_id=key)
        await alice.until(key, state="paused", working_qty="0")
        await alice.call("ResumeParent", parent_id=key)
        await alice.until(key, state="paused", note=f"a child was rejected: {FULL}")
        await alice.call("CancelParent", parent_id=key)
        await alice.until(key, state="canceled")
        assert not await alice.client.list_orders(live_only=True)


async def test_a_first_ouch_login_is_accepted(tmp_path, fill):
    async with venue(tmp_path, node={"ouch": OuchConfig("127.0.0.1:0")}) as v:
        await fill(v)
        with closing(await OuchClient.connect(await ouch_endpoint(v.admin), "bob")) as bob:
            assert not bob.rejected
