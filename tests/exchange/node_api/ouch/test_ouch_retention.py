"""OUCH sessions whose events are pruned. `test_resume_search.py` searches the ordinary cases."""

from __future__ import annotations

from unittest import mock

import pytest

from exchange.client import SeqNotAvailableError
from exchange.config.node_config import RetentionConfig, SnapshotConfig
from exchange.node.market.pruner import Pruner
from exchange.node_api.ouch import checkpoints, connection, stream
from exchange.node_api.ouch.session_record import read_session
from exchange.protocols.soupbintcp import SoupError
from tests.ouch_rig import enter, frame
from tests.waiting import eventually

# ruff: noqa: SLF001 - the pruner and the listener are not public
NEVER_S = 3600


@pytest.fixture
async def pruning(start, monkeypatch):
    monkeypatch.setattr(Pruner, "start", lambda _: None)

    async def started(look_period_s=0.01):
        monkeypatch.setattr(checkpoints, "LOOK_PERIOD_S", look_period_s)
        node = {"retention": RetentionConfig(bytes=1), "snapshots": SnapshotConfig(keep=1)}
        return await start(cancel_on_disconnect=False, node=node)

    return started


async def snapshot(v):
    """The first event after a new snapshot."""
    await v.node.core.create_snapshot()
    await v.admin.put_record("test", "newest", b"%d" % v.node.core.last_seq)
    v.node.core.catch_up()
    await v.node.core.feeds.history.settle()
    return v.node._host._data.snapshots.oldest_verified().next_event_seq


async def prune(v):
    seq = await snapshot(v)

    async def is_pruned():
        await v.node._host._pruner.prune()
        return v.node.core.first_seq == seq

    await eventually(is_pruned)


async def leave(v, client):
    client.reads_on = False
    client.send(frame(b"", b"O"))
    await client.farewell()
    await eventually(lambda: not v.node._host._server._ouch.session_count)


async def rest_and_leave(v):
    """A session whose next number is 3."""
    alice = await v.ouch("alice")
    await alice.ask(enter("a", shares=100))
    await leave(v, alice)
    return alice


async def fill(v, *quantities):
    for qty in quantities:
        await v.client("bob").submit_order("ABC", "sell", qty, "100")


async def resume(v, former, number):
    client = await v.ouch("alice", session=former.session, sequence=number)
    client.reads_on = True
    return client


async def test_retention_waits_for_a_checkpoint_but_not_for_ever(pruning, monkeypatch):
    v = await pruning(NEVER_S)
    alice = await rest_and_leave(v)
    await fill(v, 1)
    seq = await snapshot(v)
    await v.node._host._pruner.prune()
    assert 1 < v.node.core.first_seq < seq
    again = await resume(v, alice, 3)
    assert (again.sequence, (await again.next()).shares, again.debug) == (3, 1, [])
    await leave(v, again)
    monkeypatch.setattr(checkpoints, "HELD_EVENTS_MAX", 0)
    await prune(v)


@pytest.mark.promise("trading/ouch.md", "A member gets the range of pruned reports, and trades on")
async def test_a_session_without_a_checkpoint_goes_on_after_a_gap(pruning):
    v = await pruning(NEVER_S)
    alice = await rest_and_leave(v)
    await fill(v, 1, 2)
    await v.admin.put_record("test", "newest", b"stays")
    await v.prune()
    await fill(v, 3)
    assert (await resume(v, alice, 10**9)).rejected == "S"
    for _ in range(2):  # the client may have missed the first answer
        again = await resume(v, alice, 3)
        assert (again.session, again.sequence) == (alice.session, 4)
        assert (await again.next()).shares == 3
        (notice,) = again.debug
        assert "an unknown number of messages from 3 on" in notice
        assert "ListFills" in notice
    assert (await again.ask(enter("b"))).kind == "A"
    last = await resume(v, alice, 5)
    assert ((await last.next()).token, last.debug) == ("b", [])


@pytest.mark.parametrize("received", [(), (3,), (3, 4)])
async def test_no_report_arrives_twice_after_a_gap_of_unknown_size(pruning, monkeypatch, received):
    monkeypatch.setattr(checkpoints, "HELD_EVENTS_MAX", 0)
    monkeypatch.setattr(connection.OuchConnection, "_checkpoint", mock.AsyncMock())
    v = await pruning(NEVER_S)
    alice = await v.ouch("alice")
    await alice.ask(enter("a", shares=100))
    await prune(v)
    await fill(v, *received)
    await alice.take(len(received))
    await leave(v, alice)
    number = len(alice.received) + 1
    again = await resume(v, alice, number)
    await fill(v, 7)
    assert (again.sequence, (await again.next()).shares) == (number + 1, 7)


@pytest.mark.parametrize("missed", [(), (1,)])
async def test_a_new_days_session_says_whether_reports_were_pruned(pruning, missed):
    v = await pruning()
    alice = await v.ouch("alice")
    await alice.ask(enter("a"))
    if not missed:
        await fill(v, 10)
    await leave(v, alice)
    await fill(v, *missed)
    await v.admin.close_session()
    await v.admin.open_session()
    await prune(v)
    again = await v.ouch()
    again.reads_on = True
    await again.log_in("alice")
    assert again.session != alice.session
    again.send(enter("b"))
    assert [one.kind for one in await again.take(2)] == ["S", "A"]
    assert [f"since session {alice.session}" in x for x in again.debug] == [*map(bool, missed)]


async def test_counting_for_an_absent_member_marks_nothing_as_delivered(pruning):
    v = await pruning()
    alice = await rest_and_leave(v)
    await v.client("alice").replace_order(order_id=1, qty=50)
    await fill(v, 50)
    await v.admin.close_session()
    seq, core = await snapshot(v), v.node.core
    ((key, _),) = core.directory.records.items(stream.NAMESPACE)
    await eventually(lambda: read_session(core, key).all_checkpoints[-1].seq >= seq)
    assert (await resume(v, alice, 99)).rejected == "S"
    again = await v.ouch("alice")
    assert again.session != alice.session
    assert [(one.kind, one.shares) for one in await again.take(2)] == [("M", 50), ("E", 50)]


async def test_a_login_that_ends_while_it_counts_back_helps_the_next(pruning, monkeypatch):
    v = await pruning()
    alice = await rest_and_leave(v)
    await fill(v, 1)
    await prune(v)
    core = v.node.core
    ((key, _),) = core.directory.records.items(stream.NAMESPACE)
    await fill(v, 2, 3, 4)
    with monkeypatch.context() as patch:
        patch.setattr(stream, "_earlier_batches", first_only(stream._earlier_batches))
        seq = await snapshot(v)
        await eventually(lambda: read_session(core, key).counted.seq >= seq)
        assert (await resume(v, alice, 4)).rejected == "S"
    await eventually(lambda: read_session(core, key).counted_back)
    assert read_session(core, key).counted_back.number == 6
    again = await resume(v, alice, 4)
    assert [one.shares for one in await again.take(3)] == [2, 3, 4]


def first_only(earlier_batches):
    """Finds one batch, and then fails as a login does that runs out of time."""
    found = []

    def patched(*arguments):
        if found:
            raise SoupError("no login within 15 s")
        found.extend(earlier_batches(*arguments)[:1])
        return found

    return patched


async def test_pruned_executions_are_refused_with_their_range_and_where_to_query(pruning):
    v = await pruning()
    await prune(v)
    oldest = v.node.core.first_seq
    with pytest.raises(SeqNotAvailableError) as refusal:
        await anext(v.client("alice").executions(2))
    assert (refusal.value.reason, refusal.value.oldest_seq) == ("SEQ_NOT_AVAILABLE", oldest)
    assert f"from seq 2 to {oldest - 1}" in refusal.value.message
    assert "ListFills" in refusal.value.message


async def test_retention_holds_a_checkpoint_that_is_still_being_copied(pruning):
    v = await pruning(NEVER_S)
    await rest_and_leave(v)
    core, history = v.node.core, v.node.core.feeds.history
    needed_seq = checkpoints.first_needed_seq(core, core.last_seq + 1)
    await fill(v, 1, 2)
    cut_seq = await snapshot(v)
    while await history.forget_some(cut_seq):
        pass
    assert checkpoints.first_needed_seq(core, cut_seq) == cut_seq > needed_seq
    history.expect = lambda _: 1
    assert checkpoints.first_needed_seq(core, cut_seq) == needed_seq
