"""A replicated record that cannot be read denies, and an operator can repair it."""

from __future__ import annotations

import asyncio
import time

import pytest

from exchange.api.v1 import latency_service_pb2 as latency
from exchange.api.v1 import policy_service_pb2 as policy
from exchange.api.v1 import runtime_service_pb2 as runtime
from exchange.api.v1 import shard_transfer_service_pb2 as transfers
from exchange.api.v1.latency_service_pb2_grpc import LatencyServiceStub
from exchange.api.v1.policy_service_pb2_grpc import AccountGateServiceStub
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.client import ClientError
from exchange.feeds.refdata.records import Record, Records, UnreadableRecord
from exchange.node_api.servicers.runtime.runtime_servicer import consumer_positions
from exchange.services.identity import access_changes
from exchange.services.identity.housekeeping import sweep
from tests.cli.conftest import run
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually

NEWER = b'{"format": 2, "status": "approved", "uid": "", "role": "admin", "shard": "s1"}'
UNREADABLE = "UNREADABLE_RECORD"


def cash(client, amount):
    return client.adjust_cash("alice", "alice", "USD", amount, reason="wire")


def decide(v, status):
    request = policy.SetKycStatusRequest(member="alice", account="alice", status=status)
    return v.admin.api(AccountGateServiceStub).SetKycStatus(request)


async def is_rejected(v, symbol="ABC"):
    return (await v.client("alice").submit_order(symbol, "buy", 1, "25")).is_rejected


def alarms_of(v, service):
    v.host.runners[service].status()
    return v.context(service).alarms


async def swept(v):
    await v.caught_up()
    ctx = v.context("identity")
    await sweep(ctx, *ctx.stores, time.time())
    return alarms_of(v, "identity").get("records", "")


@pytest.mark.parametrize(
    ("value", "problem"),
    [
        (NEWER, "format version 2, but this release knows only version 1; run the release"),
        (b'{"format": "1"}', "format version '1'"),
        (b'{"format": true}', "format version True"),
        (b"", "is damaged"),
        (b'"\xff"', "is damaged"),
        (b"[1]", "is damaged"),
    ],
)
def test_the_error_names_the_record_and_the_problem(value, problem):
    records = Records()
    records.put("desk", "notice", Record(value, 1))

    with pytest.raises(UnreadableRecord, match=f"record desk 'notice' .*{problem}.*exctl record"):
        records.decoded("desk", "notice", dict)


@pytest.mark.parametrize("value", [b'{"a": "format"}', b'{"a": "format", "format": 1}'])
def test_version_1_may_be_stated_or_not(value):
    records = Records()
    records.put("desk", "notice", Record(value, 1))

    assert records.decoded("desk", "notice", dict)["a"] == "format"
    assert records.decoded("desk", "other", dict) is None


async def test_an_unreadable_approval_policy_requires_every_approval(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        one = v.client(token=await v.user_token("one", "admin"))
        await v.admin.put_record("auth.policy", "approvals", NEWER)
        for call in (cash(one, "5"), one.create_user("two", "admin"), one.require_approval([])):
            assert await refusal(call) == "APPROVAL_REQUIRED"
        every = (await one.list_approvals()).kinds.split(",")
        weaker = [kind for kind in every if kind != "terms"]
        assert await refusal(one.require_approval(weaker)) == "APPROVAL_REQUIRED"
        await one.require_approval(every)
        assert (await v.admin.get_record("auth.policy", "approvals")).value[:8] == b'["busts"'

        key = (await v.admin.list_approvals()).approvals[0].id
        await v.admin.put_record("auth.approval", key, NEWER)
        assert await refusal(v.admin.decide_approval(key, approve=True)) == UNREADABLE


async def test_unreadable_kyc_records_block_withdrawals(tmp_path):
    async with venue(tmp_path, "identity") as v:
        await cash(v.admin, "100")
        await v.admin.put_record("auth.policy", "kyc", b"soon")
        for call in (cash(v.admin, "-1"), v.admin.create_member("new")):
            assert await refusal(call) == UNREADABLE
        assert "new" not in {one.name for one in await v.admin.list_members()}
        assert "auth.policy 'kyc'" in await swept(v)
        assert not await is_rejected(v)
        await v.admin.require_kyc()
        await cash(v.admin, "-1")

        for value in (NEWER, b'{"status": "frozen"}'):
            await v.admin.put_record("kyc.status", "1", value)
            assert await refusal(cash(v.admin, "-1")) == UNREADABLE
            await cash(v.admin, "1")
            await swept(v)
            assert "kyc.status '1'" in " ".join(v.context("identity").notices.current())
            assert await is_rejected(v)
            await decide(v, "approved")
            await cash(v.admin, "-1")
            assert not await is_rejected(v)
        assert not await swept(v)

        await v.admin.put_record("kyc.status", "1", NEWER)
        assert await refusal(v.admin.update_account("alice", "alice", "active")) == UNREADABLE
        await v.admin.update_account("alice", "alice", "disabled")
        assert not v.node.core.directory.records.unreadable
        await decide(v, "approved")
        assert await is_rejected(v)
        await v.admin.update_account("alice", "alice", "active")


async def test_unreadable_users_and_keys_prove_nothing_and_are_kept(tmp_path):
    async with venue(tmp_path, "identity", secure=True) as v:
        token = await v.user_token("rita", "risk")
        rita = v.client(token=token)
        for name in (("auth.user", "rita"), ("auth.key", token.partition(":")[0])):
            good = (await v.admin.get_record(*name)).value
            await v.admin.put_record(*name, NEWER)
            for call in (rita.whoami(), v.admin.list_api_keys()):
                assert await refusal(call) == UNREADABLE
            assert await refusal(v.admin.create_user("rita", "admin")) in {
                UNREADABLE,
                "ALREADY_EXISTS",
            }
            assert name[0] in await swept(v)
            await v.admin.put_record(*name, good)
            assert (await rita.whoami()).role == "risk"


@pytest.mark.slow
@pytest.mark.parametrize("namespace", ["auth.user", "auth.key"])
async def test_a_lost_revocation_waits_for_the_repair_of_its_record(
    tmp_path, monkeypatch, namespace
):
    monkeypatch.setattr(access_changes, "KEPT_NS", 0)
    async with venue(tmp_path, "identity", secure=True) as v:
        token = await v.user_token("rita", "risk")
        name = namespace, "rita" if namespace == "auth.user" else token.partition(":")[0]
        good = (await v.admin.get_record(*name)).value
        await v.admin.put_record(*name, NEWER)
        point = v.fork_point()
        await v.admin.delete_record(*name)
        for other in ("sam", "tom"):  # the same backup twice
            await v.caught_up()
            await v.fork(point)
            await v.rewound()
            await v.restart("identity")
            assert "wait for the repair" in " ".join(v.context("identity").notices.current())
            await v.admin.create_user(other, "risk")  # prunes older decisions
            await v.caught_up()

            await v.admin.put_record(*name, good)
            await eventually(lambda: v.node.core.directory.records.get(*name).value != good)
            with pytest.raises(ClientError, match=r"revoked|disabled"):
                await v.client(token=token).whoami()


async def test_unreadable_fairness_settings_stop_orders_but_not_cancels(tmp_path):
    async with venue(tmp_path) as v:
        await v.client("alice").submit_order("ABC", "buy", 1, "99", cl_ord_id="a")
        await v.admin.put_record("auth.policy", "fairness", NEWER)
        await v.restart_node()
        await v.admin.status()
        with pytest.raises(ClientError, match="'fairness' has format version 2"):
            await v.client("alice", timeout=2).submit_order("ABC", "buy", 1, "99")
        assert not (await v.client("alice").cancel_order("a")).is_rejected
        assert "fairness" in v.node.core.alarms.names

        await v.admin.api(LatencyServiceStub).SetFairness(latency.SetFairnessRequest())
        assert not await is_rejected(v)
        assert "fairness" not in v.node.core.alarms.names


async def test_an_unreadable_lease_is_held_and_an_unreadable_position_keeps_all_events(tmp_path):
    async with venue(tmp_path, demo=False) as v:
        for namespace in ("runtime.lease", "runtime.consumer"):
            await v.admin.put_record(namespace, "s", NEWER)
        request = runtime.HoldLeaseRequest(name="s", instance="me")

        assert (await v.admin.api(RuntimeServiceStub).HoldLease(request)).holder == "unknown"
        assert consumer_positions(v.node.core.directory.records) == {"s": 0}


async def test_unreadable_shard_records_refuse_their_symbols_and_transfers(tmp_path):
    async with sharded(tmp_path) as v:
        home, other = (v.shards[name].operator(routed=False) for name in ("s1", "s2"))
        await v.stop_mirror()
        await other.put_record("shard.inbox", "s1/alice/alice", NEWER)
        funds = {"seq": 1, "from_shard": "s1", "to_shard": "s2", "asset": "USD", "amount": "5"}
        request = transfers.ReceiveFundsRequest(
            funds=funds | dict.fromkeys(("member", "account"), "alice")
        )
        assert await refusal(other.transfer_call("ReceiveFunds", request)) == UNREADABLE

        await home.put_record("shard.control", "halt/0", NEWER)
        await v.admin.halt("drill")
        await v.admin.resume("over", direct=True)
        assert (await home.get_record("shard.control", "halt/0")).value != NEWER

        for name in (("shard.symbol", "XYZ"), ("shard.self", "name"), ("shard.map", "s2")):
            good = (await home.get_record(*name)).value
            await home.put_record(*name, NEWER)
            order = v.client("alice", routed=False).submit_order("XYZ", "buy", 1, "25")
            assert await refusal(order) == UNREADABLE
            repair = ("--endpoints", v.endpoint, "record", "put", *name, good.decode())
            done = await asyncio.to_thread(run, *repair)
            assert done.exit_code == 0, (name, done.stderr)
            assert not await is_rejected(v, "XYZ")
