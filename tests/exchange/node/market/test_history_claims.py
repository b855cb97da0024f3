"""A client that is ahead of the primary's log raises an alarm, and an honest one never does."""

from __future__ import annotations

import asyncio
import shutil
import threading
from contextlib import aclosing

import pytest

from exchange.alarms import table
from exchange.api.v1.runtime_service_pb2 import SubscribeEventsRequest
from exchange.api.v1.runtime_service_pb2_grpc import EventServiceStub
from exchange.config.node_config import OuchConfig
from exchange.engine.build import build_engine
from exchange.model.command import CreateMember
from exchange.model.store.namespaces import DISMISSED_CLAIMS
from exchange.node.market import history_claims, host
from exchange.node.market.history_claims import ALARM
from exchange.node_api.servicers.runtime import event_servicer
from tests.exchange.node.market.core_rig import Rig
from tests.ouch_rig import OuchClient, enter, ouch_endpoint
from tests.service_rig import refusal, venue
from tests.waiting import TIMEOUT_S, eventually

# ruff: noqa: SLF001 - only the running checks show that one has ended without an alarm
BEYOND = "SEQ_NOT_AVAILABLE"


@pytest.fixture(autouse=True)
def eager(monkeypatch):
    monkeypatch.setattr(history_claims, "LOOK_PERIOD_S", 0.001)
    monkeypatch.setattr(event_servicer, "CATCH_UP_S", 0.01)
    monkeypatch.setattr(host, "DISK_CHECK_PERIOD_S", 0.02)


@pytest.fixture
async def v(tmp_path):
    async with venue(tmp_path, node={"ouch": OuchConfig("127.0.0.1:0")}) as running:
        yield running


async def verdict(core):
    """The alarm, once every position is judged."""
    await eventually(lambda: not core.claims._checks)
    return core.alarms.text_of(ALARM)


async def log_in(v, **position):
    client = await OuchClient.connect(await ouch_endpoint(v.admin), "alice", **position)
    v.cleanup.callback(client.close)
    return client


async def read_events(client, seq, ts_ns=0):
    request = SubscribeEventsRequest(after_seq=seq, after_ts_ns=ts_ns)
    async with aclosing(client.api(EventServiceStub).SubscribeEvents(request)) as pages:
        return await anext(pages)


async def trade(v, alice):
    """The position of a reader who has seen five more orders."""
    alice.send(*map(enter, "abcde"))
    await alice.take(6)
    core = v.node.core
    core.catch_up()
    return core.last_seq, core.feeds.history.batch_at(core.last_seq).head.ts_ns


@pytest.mark.promise(
    "reference/cluster.md", "A client that proves a longer history raises an alarm"
)
async def test_each_kind_of_client_shows_that_the_node_went_back_in_time(v):
    session = (await log_in(v)).session
    await v.stop_node()
    shutil.copytree(v.path / "node", v.path / "old")
    await v.start_node(v.node.config)
    seq, ts_ns = await trade(v, await log_in(v, session=session))
    await v.stop_node()
    shutil.rmtree(v.path / "node")
    (v.path / "old").rename(v.path / "node")
    await v.start_node(v.node.config)
    core = v.node.core

    assert await refusal(anext(v.client("bob").executions(seq + 1))) == BEYOND
    assert f"bob has seen event {seq}, but the log ends at" in await verdict(core)
    assert await refusal(read_events(v.admin, seq, ts_ns)) == BEYOND
    assert f"root has seen event {seq}" in await verdict(core)
    assert (await log_in(v, session=session, sequence=7)).rejected == "S"
    assert f"alice logs in to OUCH session {session}" in await verdict(core)
    assert "keep every data directory" in await verdict(core)
    assert table.node_alarm(ALARM).severity == table.CRITICAL

    await v.restart_node()
    while v.node.core.last_seq <= seq:
        await v.admin.put_record("test", "growth", b"")
    assert await verdict(v.node.core) == ""
    assert await refusal(read_events(v.admin, seq, ts_ns)) == "HISTORY_DIVERGED"
    assert f"root has seen another event {seq}" in await verdict(v.node.core)


async def test_a_typo_stops_nothing_and_an_operator_can_dismiss_it(v):
    core, session = v.node.core, (await log_in(v)).session
    assert (await log_in(v, session=session, sequence=27)).rejected == "S"
    assert await verdict(core)
    await trade(v, await log_in(v, session=session))

    await v.admin.put_record(DISMISSED_CLAIMS, "alice", b"typo")
    await eventually(lambda: not core.alarms.text_of(ALARM))
    assert (await log_in(v, session=session, sequence=28)).rejected == "S"
    assert await verdict(core) == ""
    await refusal(anext(v.client("bob").executions(10**9)))
    assert "bob has seen" in await verdict(core)


async def test_an_ended_session_and_a_known_fork_raise_nothing(v):
    former = await log_in(v)
    await v.admin.close_session()
    await v.admin.open_session()
    alice, point = await log_in(v), v.fork_point()
    for session in (former.session, ""):
        assert (await log_in(v, session=session, sequence=27)).rejected == "S"
    seq, ts_ns = await trade(v, await log_in(v, session=alice.session))
    assert await verdict(v.node.core) == ""

    await v.fork(point)
    assert (await log_in(v, session=alice.session, sequence=7)).rejected == "S"
    assert await refusal(anext(v.client("bob").executions(seq + 1))) == "HISTORY_DIVERGED"
    assert await refusal(read_events(v.admin, seq, ts_ns)) == "HISTORY_DIVERGED"
    assert await verdict(v.node.core) == ""


async def test_only_an_authenticated_client_that_is_no_investor_counts(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        await v.admin.create_account("alice", "ann")
        investor = await v.user_token("ann", "investor", member="alice", account="ann")
        assert await refusal(read_events(v.client(), 10**9)) == "NOT_AUTHENTICATED"
        assert await refusal(anext(v.client(token=investor).executions(10**9))) == BEYOND
        assert await verdict(v.node.core) == ""
        assert await refusal(anext(v.client("alice").executions(10**9))) == BEYOND
        assert "alice has seen" in await verdict(v.node.core)


async def test_a_node_that_does_not_lead_may_only_lag():
    async with Rig(leads=False) as rig:
        rig.core.directory.rules_version = history_claims.RULES_10
        rig.core.claims.check_position("alice", 100)
        rig.core.claims.report("alice", "is ahead")
        assert await verdict(rig.core) == ""


async def test_a_primary_judges_only_once_it_has_applied_its_log(monkeypatch):
    engine, may_apply = build_engine("reference"), threading.Event()
    apply = type(engine).apply

    def held(*arguments):
        assert may_apply.wait(TIMEOUT_S)
        return apply(*arguments)

    async with Rig(engine=engine) as rig:
        core, index = rig.core, rig.journal.last_index
        monkeypatch.setattr(type(engine), "apply", held)
        monkeypatch.setattr(core, "query", looks := Looks())
        sending = asyncio.create_task(rig.send(CreateMember("m1", "r1", "op")))
        await eventually(lambda: rig.journal.last_index > index)
        core.claims.check_position("alice", core.last_seq + 1)
        await eventually(lambda: looks.count > 3 or not core.claims._checks)
        may_apply.set()
        await sending
        assert await verdict(core) == ""
        core.claims.check_position("alice", core.last_seq + 1)
        assert "alice has seen" in await verdict(core)


class Looks:
    """Stands for a query, which would wait for the held engine."""

    count = 0

    async def __call__(self, _):
        self.count += 1
