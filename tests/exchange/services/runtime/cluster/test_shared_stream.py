"""The services of a process share one read of the event stream."""

from __future__ import annotations

import asyncio
from contextlib import aclosing
from itertools import pairwise

import pytest

from exchange.api.v1.runtime_service_pb2 import SubscribeEventsRequest
from exchange.client import ClientError
from exchange.client.feeds.events import EventCursor
from exchange.model.batches.batch import continues
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import Trade
from exchange.model.store.histories import HistoryStarted
from exchange.node_api.servicers.runtime import event_servicer
from exchange.services.runtime import Service
from exchange.services.runtime.cluster import reference_data, shared_stream
from tests.service_rig import venue
from tests.waiting import eventually

HOUR_MS = 3_600_000


class Tap:
    """A service that collects batches while `may_read` is set."""

    def __init__(self, after=0, **options):
        self.batches, self.may_read = [], asyncio.Event()
        self.may_read.set()
        self.after, self.options = after, options

    async def run(self, ctx):
        self.shard = ctx.home
        ctx.ready()
        async for page in ctx.events(self.after, **self.options):
            await self.may_read.wait()
            self.batches += page.batches

    @property
    def seqs(self):
        return [record.seq for batch in self.batches for record in batch.events]

    async def reach(self, seq):
        await eventually(lambda: self.batches and self.batches[-1].head.last_seq >= seq)


async def trade(v, count=1):
    alice, bob = v.client("alice"), v.client("bob")
    for _ in range(count):
        await alice.submit_order("ABC", "buy", 1, "100")
        await bob.submit_order("ABC", "sell", 1, "100")
    return v.node.core.last_seq


async def until_shared(v, *taps):
    async def is_shared():
        last_seq = await trade(v)
        await asyncio.gather(*(tap.reach(last_seq) for tap in taps))
        return len({id(tap.batches[-1]) for tap in taps}) == 1

    await eventually(is_shared)
    await eventually(lambda: v.node.core.feeds.events.subscriber_count == 2)  # and reference data


async def test_readers_of_any_pace_source_and_filter_get_their_events_from_one_stream(tmp_path):
    taps = {
        "quick": Tap(prefer="primary"),
        "slow": Tap(linger_ms=30),
        "trades": Tap(kinds=kinds_of(Trade), linger_ms=10),
    }
    async with venue(tmp_path, **{name: Service(tap.run) for name, tap in taps.items()}) as v:
        await until_shared(v, *taps.values())
        await v.restart_node()
        await until_shared(v, *taps.values())

    quick, slow, trades = taps.values()
    assert quick.seqs == slow.seqs == list(range(1, len(quick.seqs) + 1))
    wanted = [one.raw for one in quick.batches if one.of_kinds(kinds_of(Trade))]
    assert [one.raw for one in trades.batches] == wanted


async def test_a_stuck_reader_holds_up_nobody_and_comes_back(tmp_path, monkeypatch):
    monkeypatch.setattr(shared_stream, "BUFFER_BYTES", 8000)
    monkeypatch.setattr(shared_stream, "PAGE_BYTES", 2000)
    quick, stuck = Tap(), Tap()
    async with venue(tmp_path, quick=Service(quick.run), stuck=Service(stuck.run)) as v:
        await until_shared(v, quick, stuck)
        stuck.may_read.clear()
        for _ in range(20):
            await quick.reach(await trade(v))
        kept = v.host.shared.logs.own.stream._chunks  # noqa: SLF001
        assert sum(len(chunk.page.batches) for chunk in kept) < 10
        stuck.may_read.set()
        await until_shared(v, quick, stuck)

    assert quick.seqs == stuck.seqs == list(range(1, len(quick.seqs) + 1))


@pytest.mark.parametrize("back", [0, 1])
async def test_a_reader_may_start_at_or_inside_a_batch_that_is_buffered(tmp_path, back):
    quick, late = Tap(), Tap()
    go = asyncio.Event()

    async def run_late(ctx):
        ctx.ready()
        await go.wait()
        await late.run(ctx)

    async with venue(tmp_path, quick=Service(quick.run), late=Service(run_late)) as v:
        await until_shared(v, quick)
        late.after = await trade(v) - back
        await quick.reach(await trade(v, 2))
        go.set()
        await until_shared(v, quick, late)

    assert [x.raw for x in late.batches] == [
        x.raw for x in quick.batches if x.head.last_seq > late.after
    ]


@pytest.fixture
def endless_pauses(monkeypatch):
    monkeypatch.setattr(event_servicer, "LINGER_MS_MAX", HOUR_MS)
    monkeypatch.setattr(reference_data, "QUIET_MS", HOUR_MS)


@pytest.mark.usefixtures("endless_pauses")
@pytest.mark.parametrize("stream", ["own", "shared", "live"])
async def test_a_lingering_reader_gets_an_awaited_event_at_once(tmp_path, stream):
    slow = Tap(linger_ms=HOUR_MS, kinds=kinds_of(Trade) if stream == "own" else None)
    others = {"quick": Service(Tap().run)} if stream == "live" else {}
    async with venue(tmp_path, slow=Service(slow.run), **others) as v:
        for _ in range(4):
            traded = await trade(v)
            assert await slow.shard.hurry() >= traded
            await slow.reach(traded)
            await slow.shard.sync()
            assert slow.shard.directory_position.seq >= traded
        assert await trade(v) > slow.seqs[-1]

    assert slow.seqs == sorted(set(slow.seqs))
    assert sum(len(one.of_kinds(kinds_of(Trade))) for one in slow.batches) == 4


@pytest.mark.usefixtures("endless_pauses")
async def test_a_quiet_stream_sends_wanted_batches_at_once_and_its_position_later(tmp_path):
    async with venue(tmp_path, tap=Service(Tap().run)) as v:
        client, kinds = v.host.shared.link.client, kinds_of(Trade)
        start = await trade(v) - 1
        async with (
            client.events(start, kinds=kinds, quiet_ms=HOUR_MS) as silent,
            client.events(start, kinds=kinds, quiet_ms=20) as quiet,
        ):
            await anext(page async for page in silent if page.batches)
            for _ in range(3):
                await v.client("alice").submit_order("ABC", "buy", 1, "99")
                head = v.node.core.feeds.history.batch_at(v.node.core.last_seq).head
                while (page := await anext(quiet)).position.seq < head.last_seq:
                    pass
                assert page.position == (head.last_seq, head.ts_ns)
                traded = await trade(v)
                assert [one.head.last_seq for one in (await anext(silent)).batches] == [traded]


@pytest.mark.usefixtures("endless_pauses")
async def test_a_node_that_stops_sends_what_it_has_held_back(tmp_path, monkeypatch):
    monkeypatch.setattr("exchange.feeds.index.event_index.SETTLE_PERIOD_S", 3600)
    slow = Tap(linger_ms=HOUR_MS, kinds=kinds_of(Trade))
    async with venue(tmp_path, slow=Service(slow.run)) as v:
        traded = await trade(v)
        await slow.shard.hurry()
        await slow.reach(traded)
        await slow.shard.sync()
        traded = await trade(v, 2)
        await v.stop_node()

        await slow.reach(traded)
        await eventually(lambda: slow.shard.directory_position.seq >= traded)


async def test_a_reader_of_few_kinds_does_not_keep_the_shared_stream_open(tmp_path):
    trades = kinds_of(Trade)
    full, few = Tap(), Tap(kinds=trades, only=trades)
    async with venue(tmp_path, full=Service(full.run), few=Service(few.run)) as v:
        await until_shared(v, full, few)
        await v.stop("full")
        await few.reach(await trade(v, 3))
        whole = v.node.core.feeds.history.batch_at(v.node.core.last_seq)
    assert few.batches[-1].events == whole.of_kinds(trades) != whole.events
    ids = [one.event.trade_id for batch in few.batches for one in batch.of_kinds(trades)]
    assert ids == list(range(1, len(ids) + 1))


async def test_a_filtered_stream_shows_a_fork_and_sends_large_batches_in_fragments(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(event_servicer, "FRAGMENT_BYTES", 50)
    async with venue(tmp_path, tap=Service(Tap().run)) as v:
        point = v.fork_point()
        await trade(v)
        await v.fork(point)
        await v.rewound()
        last_seq, batches = await trade(v), []
        cursor = EventCursor(0, None, 0, only=kinds_of(Trade))
        async with aclosing(v.host.shared.link.pages(cursor, "primary")) as pages:
            while cursor.position.seq < last_seq:
                batches += (await anext(pages)).batches
    assert all(continues(one.head.last_seq, later) for one, later in pairwise(batches))
    kept = [type(one.event) for batch in batches for one in batch.events]
    assert kept == [HistoryStarted, Trade]


async def test_an_event_kind_above_255_is_refused(tmp_path):
    async with venue(tmp_path, tap=Service(Tap().run)) as v:
        request = SubscribeEventsRequest(event_kinds=[256])
        with pytest.raises(ClientError, match=r"event_kinds.*256 is above 255"):
            await anext(v.host.shared.link.nodes[0].stream("SubscribeEvents", request))
