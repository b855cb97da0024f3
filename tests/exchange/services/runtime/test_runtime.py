"""Services on a real node: events, stored state, leases, health and their own gRPC APIs."""

from __future__ import annotations

import asyncio
import hmac
import time
import urllib.request
from itertools import pairwise
from unittest import mock

import pytest
import sqlalchemy as sa
from prometheus_client import Counter

from cli.local.ports import free_ports
from exchange.api.v1 import access_service_pb2
from exchange.api.v1.access_service_pb2_grpc import AccessServiceStub
from exchange.errors import NotServing, OperatorFault
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import Trade
from exchange.node_api.servicers.runtime import event_servicer, runtime_servicer
from exchange.services.backup.stores import ServiceStores
from exchange.services.runtime import Position, Principal, Service
from exchange.services.runtime.cluster.lease import REFUSED_S, Lease
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.settings import make_plan
from exchange.services.runtime.state.store import Store
from tests.service_rig import refusal, venue
from tests.waiting import eventually

TRADES = kinds_of(Trade)


async def idle(ctx):
    ctx.ready()
    await ctx.forever()


async def cross(v, qty=1):
    await v.client("alice").submit_order("ABC", "buy", qty, "100")
    await v.client("bob").submit_order("ABC", "sell", qty, "100")


def create_tape(op):
    op.create_table("tape", sa.Column("qty", sa.Integer))


async def test_a_store_gets_each_trade_once_across_restarts(tmp_path):
    async def tape(ctx):
        store = await ctx.open_store([create_tape])
        ctx.ready()
        async for page in ctx.events(store.position, kinds=TRADES):

            def save(db, page=page):
                for batch in page.batches:
                    for record in batch.of_kinds(TRADES):
                        db.exec_driver_sql("insert into tape values (?)", (record.event.qty,))

            await store.write(save, position=page.position)

    async with venue(tmp_path, tape=Service(tape)) as v:
        await cross(v, 1)
        await v.caught_up()
        await v.stop("tape")
        await cross(v, 2)
        await v.restart("tape")
        await v.restart_node()
        await cross(v, 3)
        await v.caught_up()
        (store,) = v.context("tape").stores
        assert await store.read(lambda db: [*db.scalars(sa.text("select * from tape"))]) == [
            1,
            2,
            3,
        ]
        assert "tape" in runtime_servicer.consumer_positions(v.node.core.directory.records)


async def test_a_failed_transaction_or_migration_leaves_nothing(tmp_path):
    store = Store("s", f"sqlite:///{tmp_path}/db")
    with pytest.raises(ZeroDivisionError):
        await store.migrate([create_tape, lambda _: 1 / 0])
    await store.migrate([create_tape])
    with pytest.raises(ZeroDivisionError):
        await store.write(lambda _: 1 / 0, position=Position(5))
    await store.migrate([create_tape])
    assert store.position == Position()
    with pytest.raises(OperatorFault, match=r"format version 1, but .* version 0"):
        await store.migrate([])
    await store.close()


async def test_events_continue_a_snapshot_without_gaps(tmp_path, monkeypatch):
    monkeypatch.setattr(event_servicer, "FRAGMENT_BYTES", 50)
    async with venue(tmp_path, s=Service(idle)) as v:
        await v.client("alice").submit_order("XYZ", "buy", 1, "25")
        engine, start = await v.context("s").snapshot()
        assert engine.open_order_count == 1
        await cross(v)
        batches = []
        async with v.admin.events(start) as pages:
            while (page := await anext(pages)).position.seq < v.node.core.last_seq:
                batches += page.batches
        seqs = [start.seq] + [e.seq for batch in batches + page.batches for e in batch.events]
        assert {b - a for a, b in pairwise(seqs)} == {1}
        assert seqs[-1] == v.node.core.last_seq
        foreign = v.context("s").events(page.position._replace(ts_ns=1))
        assert await refusal(anext(foreign)) == "HISTORY_DIVERGED"


async def test_a_gateway_acts_with_the_rights_of_a_key_until_it_is_revoked(tmp_path):
    async with venue(tmp_path, secure=True, gate=Service(idle)) as v:
        ctx = v.context("gate")
        key, secret = await v.api_key("alice")
        alice = await ctx.auth.bearer(f"{key}:{secret}", "192.0.2.7")
        signature = hmac.new(secret.encode(), b"a=1", "sha256").hexdigest()
        for _ in range(2):  # verified by the node, then by the gateway
            assert await refusal(ctx.auth.signed(key, b"a=2", signature)) == "INVALID_TOKEN"
            assert await ctx.auth.signed(key, b"a=1", signature, "192.0.2.7") == alice
        assert (await ctx.auth.bearer("bob-token")).member == "bob"
        client, reader = ctx.client_for(alice), ctx.client_for(await ctx.auth.key_only(key))
        await client.submit_order("ABC", "buy", 1, "100")
        log_index = v.node.core.applied_index
        assert await refusal(client.list_members()) == "OPERATOR_REQUIRED"
        assert await refusal(reader.submit_order("ABC", "buy", 1, "100")) == "PERMISSION_DENIED"
        assert await refusal(ctx.client_for(Principal()).list_members()) == "NOT_AUTHENTICATED"
        assert (
            await refusal(v.client("bob").view(client.metadata[-1]).whoami()) == "OPERATOR_REQUIRED"
        )

        ended = []
        ctx.auth.watch(alice, ended.append)
        await v.admin.revoke_api_key(key)
        assert await refusal(client.submit_order("ABC", "buy", 1, "100")) == "INVALID_TOKEN"
        await eventually(lambda: ended)

        ctx.audit("logout", alice)
        events, pages = [], ctx.access_events({})
        while not any(event.kind == "logout" for event in events):
            events += await anext(pages)
        await pages.aclose()
        (order,) = (event for event in events if event.log_index == log_index)
        assert (order.principal, order.address, order.gateway) == ("alice", "192.0.2.7", "gate")
        assert {event.gateway for event in events if event.kind == "refusal"} == {"gate", "grpc"}


async def test_a_verified_key_is_still_bound_to_its_secret_address_and_lifetime(tmp_path):
    async with venue(tmp_path, secure=True, gate=Service(idle)) as v:
        auth, here = v.context("gate").auth, "192.0.2.7"
        made = await v.admin.create_api_key(member="alice", lifetime_s=600, allowed_networks=[here])
        token = f"{made.key}:{made.secret}"
        await auth.catch_up()
        assert await auth.bearer(token, here) is await auth.bearer(token, here)
        assert await refusal(auth.bearer(f"{token}x", here)) == "INVALID_TOKEN"
        assert await refusal(auth.bearer(token, "192.0.2.8")) == "INVALID_TOKEN"
        with mock.patch("time.time", return_value=time.time() + 601):
            assert await refusal(auth.bearer(token, here)) == "INVALID_TOKEN"
        await v.admin.revoke_api_key(made.key)
        await auth.catch_up()
        assert await refusal(auth.bearer(token, here)) == "INVALID_TOKEN"


async def test_a_service_api_is_discovered_and_authorised(tmp_path):
    class Echo:
        def __getattr__(self, _):
            async def answer(_request, call):
                return access_service_pb2.GetCallerResponse(name=call.principal.name)

            return answer

    async def echo(ctx):
        await ctx.serve_grpc(
            access_service_pb2.DESCRIPTOR.services_by_name["AccessService"], Echo()
        )
        await idle(ctx)

    async with venue(tmp_path, secure=True, echo=Service(echo)) as v:
        request = access_service_pb2.GetCallerRequest()
        client = v.client(token=await v.user_token("rita", "risk"))
        api = await client.service("echo", AccessServiceStub)
        assert (await api.GetCaller(request)).name == "rita"
        await v.restart("echo")
        assert await refusal(api.CreateUser(request)) == "PERMISSION_DENIED"
        assert (
            await refusal((await v.client().service_client("echo")).whoami()) == "NOT_AUTHENTICATED"
        )
        assert [one.pid for one in await v.client().services()] == [0]


async def test_a_failed_service_raises_an_alarm_and_restarts(tmp_path):
    async def counting(ctx):
        Counter("things", "Things", registry=ctx.metrics).inc(3)
        await idle(ctx)

    address = f"127.0.0.1:{free_ports(1)[0]}"
    config = {"metrics_listen": address}
    async with venue(tmp_path, demo=False, config=config, s=Service(counting)) as v:
        failed = v.context("s")
        failed.fail(OperatorFault("disk is full"))
        await eventually(lambda: v.context("s") is not failed and v.context("s").state == "running")
        assert failed.alarms == {"failed": "disk is full"}
        v.host.runners["s"].error = None
        v.context("s").alarm("broker", "no broker " * 100)
        await v.host.settle(0)
        (status,) = await v.admin.services()
        assert (status.healthy, status.restarts, status.alarms) == (False, 1, ["no broker " * 100])
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with await asyncio.to_thread(opener.open, f"http://{address}/metrics") as response:
            text = response.read().decode()
        assert 'things_total{service="s"} 3.0' in text
        assert 'lockstep_service_healthy{service="s"} 0.0' in text
        with pytest.raises(OperatorFault, match="reachable from other hosts"):
            v.context("s").listen("192.0.2.1:80")


async def test_a_copy_that_stops_renewing_loses_its_lease_and_is_fenced(tmp_path, lease_clock):
    async def actor(ctx):
        await ctx.lease()
        await idle(ctx)

    async with venue(tmp_path, demo=False, s=Service(actor)) as v:
        second = await v.start_services(config={"data_dir": "second"}, s=Service(actor))
        old, new = v.context("s"), second.runners["s"].context
        assert (old.state, new.state) == ("running", "standby")
        for task in asyncio.all_tasks():
            if task.get_coro().__qualname__ == "Lease.keep":
                task.cancel()
        await old.client.create_member("first")
        lease_clock.advance(runtime_servicer.LEASE_S)
        await eventually(lambda: new.state == "running")
        assert await refusal(old.client.create_member("late")) == "LEASE_LOST"
        await new.client.create_member("second")


async def test_a_holder_stops_when_its_lease_has_run_out(tmp_path, lease_clock):
    async with venue(tmp_path, demo=False) as v:
        lease = Lease(v.host.shared.link, "s")
        await lease.acquire(pytest.fail, pytest.fail)
        assert lease.is_valid
        lease_clock.advance(runtime_servicer.LEASE_S)
        with pytest.raises(NotServing, match="has run out"):
            await lease.keep()


@pytest.mark.slow
async def test_a_neighbours_slow_start_neither_alarms_nor_makes_a_standby(tmp_path):
    async def actor(ctx):
        asyncio.get_running_loop().call_soon(time.sleep, REFUSED_S + 0.2)
        await ctx.lease()
        await idle(ctx)

    async with venue(tmp_path, demo=False, s=Service(actor)) as v:
        assert (v.context("s").state, v.context("s").alarms) == ("running", {})


def test_the_top_level_database_is_the_default_of_each_service_that_has_one(tmp_path):
    shared, own = "postgresql://db/shared", "postgresql://db/own"
    table = {"database": shared, "fix": {"database": own}, "orders": {"database": ""}}
    expected = {"fix": own, "orders": "", "identity": shared, "audit": shared}
    services = {name: load_service(name) for name in (*expected, "web")}
    settings = make_plan(services, table, tmp_path).settings
    assert {name: getattr(settings, name).database for name in expected} == expected
    stores = ServiceStores(table, tmp_path, tmp_path)
    assert {name: stores.database(name) for name in services} == expected | {"web": ""}
    with pytest.raises(OperatorFault, match="database must be postgresql://"):
        make_plan({}, {"database": "sqlite:///all.sqlite"}, tmp_path)
    (tmp_path / "DRILL").write_text("drill-1\ndb:5432/own")
    with pytest.raises(OperatorFault, match=r"^database is not one of this drill's"):
        make_plan(services, table | {"data_dir": str(tmp_path)}, tmp_path)


def test_a_mistyped_setting_is_named(tmp_path):
    with pytest.raises(OperatorFault, match=r"endpoint\b.*endpoints"):
        make_plan({}, {"endpoint": "127.0.0.1:1"}, tmp_path)
