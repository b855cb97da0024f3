"""A seeded search for a report that a node keeps, but does not deliver to a member who resumes.

One script runs on two venues. On the first, the member never leaves and nothing is pruned: what it
receives is the judge. On the second, it comes and goes among snapshots, pruning, restarts and
crashes. There a login at any number must get all that the node keeps from that number on, and be
told of the rest. So must a reader of executions or raw events, at any position.
"""

from __future__ import annotations

import random
from contextlib import aclosing, suppress
from unittest import mock

import pytest

from exchange.api.v1.runtime_service_pb2 import SubscribeEventsRequest
from exchange.api.v1.runtime_service_pb2_grpc import EventServiceStub
from exchange.client import ClientError, SeqNotAvailableError
from exchange.config.node_config import RetentionConfig, SnapshotConfig
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.store.record_store import RecordChanged
from exchange.node.market.pruner import Pruner
from exchange.node_api.ouch import checkpoints, connection, stream
from exchange.protocols.ouch import DAY_NS
from tests.effort import often
from tests.ouch_rig import enter, frame
from tests.waiting import eventually

# ruff: noqa: SLF001 - the pruner and the listener are not public
RECORDS = kinds_of(RecordChanged)
TRADING = {"order": 5, "fill": 4, "amend": 1, "noise": 2, "day": 1}
TROUBLE = {"leave": 3, "snapshot": 2, "prune": 3, "restart": 1, "crash": 1, "probe": 2}
STEPS = 36


def script_of(seed):
    weights = TRADING | TROUBLE
    steps = random.Random(seed).choices(list(weights), list(weights.values()), k=STEPS)
    return ["order", *steps, "probe", "order"]


def timeless(messages):
    return [message[:1] + message[9:] for message in messages]


class Run:
    """The steps that trade. Each makes at most one log entry with reports for alice."""

    def __init__(self, v):
        self.v, self.alice, self.order_id = v, None, 0
        self.bob, self.desk = v.client("bob"), v.client("alice")

    async def order(self, step):
        report = await self.alice.ask(enter(str(step), shares=9))
        while getattr(report, "token", "") != str(step):
            report = await self.alice.next()
        self.order_id = getattr(report, "reference", 0)

    async def fill(self, _):
        with suppress(ClientError):  # the market may be closed, on both venues alike
            await self.bob.submit_order("ABC", "sell", 12, "100", tif="ioc")

    async def amend(self, step):
        with suppress(ClientError):  # the order may be gone
            await self.desk.replace_order(order_id=self.order_id, qty=20 + step)

    async def noise(self, _):
        with suppress(ClientError):
            await self.desk.submit_order("ABC", "buy", 1, "99", tif="ioc")

    async def day(self, _):
        await self.v.admin.close_session()
        await self.v.admin.open_session()

    def newest_batch(self):
        core = self.v.node.core
        core.catch_up()
        return core.feeds.history.batch_at(core.last_seq)


async def undisturbed(v, script):
    """All messages, and the step that caused each. Start of Day has the step -1."""
    run, ends_ns = Run(v), []
    run.alice = await v.ouch("alice")
    began_ns = run.newest_batch().head.ts_ns
    for step, name in enumerate(script):
        if name in TRADING:
            await getattr(run, name)(step)
        ends_ns.append(run.newest_batch().head.ts_ns - began_ns)
    messages = run.alice.received
    times_ns = [(int.from_bytes(one[1:9]) - began_ns) % DAY_NS for one in messages[1:]]
    steps = [next(step for step, end in enumerate(ends_ns) if ns <= end) for ns in times_ns]
    return timeless(messages), [-1, *steps]


class DisturbedRun(Run):
    """The same script with its troubles, judged against the undisturbed run."""

    def __init__(self, v, messages, steps, seed):
        super().__init__(v)
        self.messages, self.steps, self.chance = messages, steps, random.Random(seed)
        self.session, self.next_number = "", 1
        self.first_seqs = []  # of each step
        self.batches, self.reports, self.followed_seq = [], [], 0

    async def play(self, script):
        for step, name in enumerate(script):
            if name == "order" and not self.alice:
                await self.log_in(self.next_number, step)
            await self.follow()
            count = len(self.batches)
            await getattr(self, name)(step)
            await self.follow()
            traded = (one for one in self.batches[count:] if one.kinds & ~RECORDS.mask)
            self.first_seqs.append(next((one.head.first_seq for one in traded), 0))
            if self.alice:
                await self.read_through(step)

    async def follow(self):
        """Be the reader of raw events and of executions who misses nothing."""
        last_seq = self.newest_batch().head.last_seq
        if self.followed_seq < last_seq:
            self.batches += await self.batches_in(self.followed_seq + 1, last_seq)
            self.reports += await self.reports_in(self.followed_seq + 1, last_seq)
            self.followed_seq = last_seq

    async def batches_in(self, first_seq, last_seq):
        request, batches = SubscribeEventsRequest(after_seq=first_seq - 1), []
        async with aclosing(self.v.admin.api(EventServiceStub).SubscribeEvents(request)) as pages:
            async for page in pages:
                batches += map(EventBatch, page.batches)
                if page.seq >= last_seq:
                    break
        return [batch for batch in batches if batch.head.first_seq <= last_seq]

    async def reports_in(self, first_seq, last_seq):
        reports = []
        async with self.desk.executions(first_seq) as executions:
            while executions.next_seq <= last_seq:
                reports += await executions.next_batch()
        return [report for report in reports if report.exec_id <= last_seq]

    def kept_from(self, step):
        """The first number whose message the node has, before a step."""
        first_seq = self.v.node.core.first_seq
        gone = [at for at in self.steps[1:] if at < step and self.first_seqs[at] < first_seq]
        return len(gone) + 2 if gone else 1

    async def log_in(self, number, step):
        self.alice = alice = await self.v.ouch()
        await alice.log_in("alice", session=self.session, sequence=number)
        kept = self.kept_from(step)
        assert (alice.rejected, alice.sequence) == ("", max(number, kept)), f"step {step}"
        self.session = alice.session
        if number < kept:
            kind, text = await alice.packet()
            assert kind == b"+"
            assert f"messages {number} to {kept - 1} " in text.decode()
        await self.read_through(step - 1)

    async def read_through(self, step):
        alice, count = self.alice, sum(at <= step for at in self.steps)
        await alice.take(count + 1 - alice.sequence - len(alice.received))
        assert timeless(alice.received) == self.messages[alice.sequence - 1 : count], f"step {step}"
        self.next_number = count + 1

    async def leave(self, _):
        if self.alice:
            alice, self.alice = self.alice, None
            count = len(alice.received)
            alice.send(frame(b"", b"O"))
            await alice.farewell()
            assert len(alice.received) == count
            await eventually(lambda: not self.v.node._host._server._ouch.session_count)

    async def snapshot(self, _):
        await self.v.node.core.create_snapshot()

    async def prune(self, step):
        """Either once, racing with all else, or until nothing before the snapshot is left."""
        await self.snapshot(step)
        node, is_thorough = self.v.node, self.chance.random() < 0.7
        snapshot = node._host._data.snapshots.oldest_verified()

        async def is_pruned():
            await node._host._pruner.prune()
            return node.core.first_seq >= snapshot.next_event_seq

        await self.v.admin.put_record("test", "newest", b"%d" % step)  # this batch always stays
        await self.follow()
        await node.core.feeds.history.settle()
        await (eventually(is_pruned) if is_thorough else is_pruned())

    async def restart(self, _):
        self.alice = None
        await self.v.restart_node()

    async def crash(self, step):
        """The connection stores no last checkpoint."""
        with mock.patch.object(connection.OuchConnection, "_checkpoint", mock.AsyncMock()):
            await self.restart(step)

    async def probe(self, step):
        await self.leave(step)
        numbers = list(range(1, sum(at < step for at in self.steps) + 2))
        for number in self.chance.sample(numbers, len(numbers)):
            await self.log_in(number, step)
            await self.leave(step)
        await self.probe_streams()

    async def probe_streams(self):
        first_seq, last_seq = self.v.node.core.first_seq, self.followed_seq
        kept = [batch for batch in self.batches if batch.head.first_seq >= first_seq]
        for seq in {first_seq, *(one.head.first_seq for one in self.chance.choices(kept, k=3))}:
            reports = [report for report in self.reports if report.exec_id >= seq]
            assert await self.reports_in(seq, last_seq) == reports
            raws = [batch.raw for batch in kept if batch.head.first_seq >= seq]
            assert [batch.raw for batch in await self.batches_in(seq, last_seq)] == raws
        if first_seq > 1:
            with pytest.raises(SeqNotAvailableError) as refusal:
                await self.reports_in(first_seq - 1, last_seq)
            assert refusal.value.oldest_seq == first_seq


@pytest.mark.promise("trading/ouch.md", "A session resumes at every message that the node keeps")
@pytest.mark.parametrize("seed", range(often(2, thorough=20)))
async def test_a_member_who_resumes_gets_every_report_that_the_node_keeps(start, monkeypatch, seed):
    monkeypatch.setattr(Pruner, "start", lambda _: None)  # the script says when
    monkeypatch.setattr(checkpoints, "LOOK_PERIOD_S", 0.01)
    monkeypatch.setattr(connection, "TICK_S", 0.01)
    monkeypatch.setattr(stream, "CHECKPOINT_MESSAGES", (3, 10_000)[seed % 2])
    script = script_of(seed)
    calm = await start(cancel_on_disconnect=False, folder="calm")
    messages, steps = await undisturbed(calm, script)
    node = {
        "retention": RetentionConfig(bytes=1),
        "snapshots": SnapshotConfig(keep=1 + seed % 3 // 2),
    }
    v = await start(cancel_on_disconnect=False, folder="disturbed", node=node)
    await DisturbedRun(v, messages, steps, seed).play(script)
