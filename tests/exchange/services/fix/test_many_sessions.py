"""Sessions share commits and report streams, and one that is slow or floods holds back no other."""

from __future__ import annotations

import asyncio

import pytest

from exchange.client import kill_target
from exchange.protocols.fix import connection
from exchange.protocols.gateway_link.commands import PlainCancel, PlainOrder, PlainReplace
from exchange.services.fix.application import dispatcher
from exchange.services.fix.application.execution_reports import shared_feeds
from exchange.services.fix.application.execution_reports.shared_feeds import SharedReportFeed
from exchange.services.fix.application.execution_reports.tracker import ExecutionTracker
from exchange.services.fix.application.native_path import shared
from exchange.services.fix.application.orders import order_entry
from exchange.services.fix.gateway import FixGateway
from tests.exchange.services.fix.test_gateway import ORDER, trader, v  # noqa: F401 - a fixture
from tests.waiting import eventually

# ruff: noqa: F811 - the fixture


@pytest.fixture
def calls(monkeypatch):
    """Records the arguments of each call of a method."""

    def spy(owner, name):
        seen, real = [], getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args: seen.append(args) or real(*args))
        return seen

    return spy


@pytest.fixture
def python_path(monkeypatch):
    """For tests that watch the Python path's own steps. Name it before `v`."""
    monkeypatch.setattr(shared, "NATIVE", None)


async def traders(v, *names):
    found = [await trader(v, name) for name in names]
    for fix in found:
        await fix.ask(ORDER + "first", "150=0")
    return found


async def test_nothing_leaves_for_a_session_whose_commit_fails_and_the_others_go_on(v, calls):
    applications = calls(FixGateway, "application")
    lost, kept = await traders(v, "LOST", "KEPT")
    applications[0][0].store.open("LOST")  # as another gateway does
    lost.send(ORDER + "lost")
    await kept.ask(ORDER + "kept", "150=0")
    await lost.ended()
    assert lost.inbox.empty()
    orders = await v.client("alice").list_orders()
    assert [order.cl_ord_id for order in orders] == ["first", "first", "kept"]


async def test_a_report_is_read_once_and_given_only_to_its_session(python_path, v, calls):
    first, *others = await traders(v, "A", "B", "C")
    streams = 0 if v.node.core.native else 1  # a gateway link has a tail instead
    await eventually(lambda: v.node.core.feeds.executions.subscriber_count == streams)
    routed, taken = calls(SharedReportFeed, "_route"), calls(ExecutionTracker, "_on_event")
    await v.client("alice").submit_order("ABC", "buy", 1, "99", cl_ord_id="grpc")
    await first.ask(ORDER + "a", "150=0|11=a")
    assert [row.cl_ord_id for _, rows in routed for row in rows] == ["a"]
    assert [row.cl_ord_id for _, row, *_ in taken] == ["a"]
    await others[0].ask("35=F|11=c|41=grpc", "150=4|41=grpc")
    for fix in (first, *others):
        await fix.expect_nothing_more()


async def test_ordinary_requests_become_records_without_queueing(python_path, v, calls):
    (fix,) = await traders(v, "A")
    handled, sent = (calls(order_entry.FixOrderEntry, name) for name in ("handle", "_queue"))
    await fix.ask(ORDER + "a", "150=0")
    await fix.ask("35=G|11=b|41=a|55=ABC|54=1|40=2|38=7|44=99", "150=5|41=a|38=7|44=99")
    await fix.ask("35=F|11=c|41=b|55=ABC|54=1", "150=4|41=b")
    assert [type(entry[1]) for _, entry, _ in sent] == [PlainOrder, PlainReplace, PlainCancel]
    assert not handled


async def test_the_stream_outlasts_the_key_that_opened_it(v):
    first, second = await traders(v, "A", "B")
    await v.admin.revoke_api_key(first.key[0])
    assert "key" in await first.ended()
    await v.restart_node()
    await v.client("bob").submit_order("ABC", "sell", 20, "100")
    await second.expect("150=F|11=first")
    await second.expect_nothing_more()


@pytest.mark.parametrize("backlog_max", [2, 4096])
async def test_a_session_that_does_not_read_gets_every_report_once_later(
    v, calls, monkeypatch, backlog_max
):
    monkeypatch.setattr(shared_feeds, "BACKLOG_MAX", backlog_max)
    applications = calls(FixGateway, "application")
    slow, quick = await traders(v, "SLOW", "QUICK")
    applications[0][-1].pause_writing()  # as its transport does when the client does not read
    for number in range(10):
        await v.client("bob").submit_order("ABC", "sell", 1, "100")
        await quick.ask(f"{ORDER}{number}".replace("44=100", "44=99"), f"150=0|11={number}")
    assert slow.inbox.empty()
    applications[0][-1].resume_writing()
    for number in range(1, 11):
        await slow.expect(f"150=F|14={number}")
    await slow.ask(ORDER + "next", "150=0")
    await slow.expect_nothing_more()


async def test_a_flood_is_held_back_while_cancels_and_kill_switches_get_through(
    v, calls, monkeypatch
):
    monkeypatch.setattr(order_entry, "IN_FLIGHT_MAX", 4)
    monkeypatch.setattr(dispatcher, "QUEUED_BYTES_MAX", 1000)
    monkeypatch.setattr(connection, "MESSAGES_PER_TURN", 8)
    applications, count, most = calls(FixGateway, "application"), 600, 0
    flood, other = await traders(v, "FLOOD", "OTHER")
    bob = await trader(v, "BOB", member="bob")
    await bob.ask(ORDER + "b", "150=0")
    unanswered = applications[0][2].journal.unanswered

    async def watch():
        nonlocal most
        while True:
            most = max(most, len(unanswered))
            await asyncio.sleep(0)

    watcher = asyncio.create_task(watch())
    for number in range(count):
        flood.send(f"{ORDER}{number}")
    await flood.expect("150=0|11=0")
    await other.ask("35=F|11=c|41=first", "150=4")
    await v.admin.engage_kill_switch(kill_target("member", member="bob"), "test")
    await bob.expect("150=4|11=b")
    assert flood.inbox.qsize() < count - 1
    watcher.cancel()
    for number in range(1, count):
        await flood.expect(f"150=0|11={number}")
    assert 4 < most < 30
