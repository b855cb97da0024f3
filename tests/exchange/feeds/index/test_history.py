"""The way of a batch into the event index: complete after `settle`, in groups, never retried."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaos.sim.memory_stores import MemoryEventStore
from exchange.errors import Overloaded
from exchange.feeds.index import event_index as history_module
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.index_keys import index_keys
from exchange.feeds.readers.subscription import HistoryGone
from exchange.model.batches import packed_batch
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import NATIVE_SCAN, members_of
from exchange.model.event import Trade
from exchange.model.orders.retirement import RetiredRetry
from storage.errors import CorruptionError, DiskFaultError
from storage.event_layout import EventBatchRecord
from tests.effort import often
from tests.exchange.feeds.market_run import Entries, MarketRun, entries, memory_history, owners
from tests.recorder import buy, sell
from tests.strategies import wild_events
from tests.waiting import TIMEOUT_S, eventually


@given(wild_events())
def test_an_event_concerns_the_members_that_its_order_states_name(event: Any) -> None:
    found = members_of(event)
    assert len(set(found)) == len(found)
    if set(found) != (set() if isinstance(event, RetiredRetry) else owners(event)):
        raise AssertionError(f"{event}: {found}")


@given(entries(), st.integers(0, 25))
@settings(max_examples=often(10, thorough=40))
def test_everything_delivered_is_found_and_after_settle_read(run: Entries, written: int) -> None:
    """However many entries the index has already."""

    async def play() -> None:
        market = MarketRun()
        history = memory_history()
        history.replayed(market.batches)
        for number, commands in enumerate(run):
            if number == written:
                await history.settle()
            history.on_batch(market.send(*commands))
        assert history.last_seq == market.engine.next_event_seq - 1
        stored = [batch for batch in market.batches if batch.head.event_count]
        for member in (1, 2, 3):
            starts = [b.head.first_seq for b in stored if concerns(b, member)]
            assert history.member_batches(member, 1, 10_000) == starts
        for instrument in (1, 2):
            traded_in = [[r.seq for r in b.events if traded(r.event, instrument)] for b in stored]
            starts = [seqs[0] for seqs in traded_in if seqs]
            assert history.trade_starts(instrument, 10**6, 10_000) == starts[::-1]
        for record in market.records()[::7]:
            assert record in history.batch_at(record.seq).events
        await history.settle()
        assert [batch.raw for batch in history.read_from(1)] == [batch.raw for batch in stored]
        await history.stop()

    asyncio.run(play())


def concerns(batch: Any, member: int) -> bool:
    return any(member in owners(record.event) for record in batch.events)


def traded(event: Any, instrument: int) -> bool:
    return isinstance(event, Trade) and event.instrument_id == instrument


def test_index_keys_name_each_member_once_and_where_an_instruments_trades_begin() -> None:
    market = MarketRun()
    batch = market.send(buy(1, "a", 10, 1000), buy(1, "b", 10, 1000), sell(2, "c", 20, 1000))
    first = batch.head.first_seq.to_bytes(8, "big")
    one, _ = [r.seq.to_bytes(8, "big") for r in batch.events if traded(r.event, 1)]
    number = (1).to_bytes(4, "big")
    assert list(index_keys(batch)) == [
        (b"T" + number + (1).to_bytes(8, "big"), one),
        (b"M" + number + first, b""),
        (b"M" + (2).to_bytes(4, "big") + first, b""),
        (b"O" + bytes(4) + first, b"\1\0\2\0\3\0" * 2),
    ]


async def test_waiting_batches_are_written_in_one_transaction() -> None:
    calls: list[int] = []

    class Counting(MemoryEventStore):
        def append(self, batches: Sequence[EventBatchRecord]) -> None:
            calls.append(len(batches))
            super().append(batches)

    market = MarketRun()
    history: EventIndex[Any] = EventIndex(Counting(), EventBatchRecord, raising)
    for batch in market.batches:
        history.on_batch(batch)
    await history.settle()
    await history.settle()
    assert calls == [len(market.batches)]
    await history.stop()


async def test_no_reader_waits_for_a_write_or_is_misled_by_it() -> None:
    """A transaction shows in the index before the store says how far it goes."""
    is_written, goes_on = threading.Event(), threading.Event()

    class Slow(MemoryEventStore):
        said = 0

        @property
        def last_seq(self) -> int:
            return self.said if is_written.is_set() else super().last_seq

        def append(self, batches: Sequence[EventBatchRecord]) -> None:
            super().append(batches)
            is_written.set()
            assert goes_on.wait(TIMEOUT_S)
            self.said = batches[-1].last_seq

    market = MarketRun()
    market.send(buy(1, "a", 10, 1000), sell(2, "b", 10, 1000))
    history: EventIndex[Any] = EventIndex(Slow(), EventBatchRecord, raising)
    for batch in market.batches:
        history.on_batch(batch)
    write = asyncio.create_task(history.settle())
    assert await asyncio.to_thread(is_written.wait, TIMEOUT_S)
    begins_at = market.batches[-1].head.first_seq
    assert history.batches_before(b"M", 1, begins_at + 1, 9) == [begins_at]
    assert history.member_batches(1, begins_at + 1, 9) == [begins_at]
    (start,) = history.trade_starts(1, 99, 9)
    assert history.batch_at(start).raw == market.batches[-1].raw
    goes_on.set()
    await write
    assert history.read_from(start)[0].raw == market.batches[-1].raw
    await history.stop()


async def test_a_reader_that_gives_up_loses_no_batch() -> None:
    """A call that settles has a deadline: it must not end the write."""
    goes_on = threading.Event()

    class Slow(MemoryEventStore):
        def append(self, batches: Sequence[EventBatchRecord]) -> None:
            assert goes_on.wait(TIMEOUT_S)
            super().append(batches)

    market = MarketRun()
    for number in range(4):
        market.send(buy(1, f"a{number}", 10, 1000))
    history: EventIndex[Any] = EventIndex(Slow(), EventBatchRecord, raising)
    for batch in market.batches[:-1]:
        history.on_batch(batch)
        with pytest.raises(TimeoutError):  # the first while it writes, the others behind it
            await asyncio.wait_for(history.settle(), 0.01)
    goes_on.set()
    history.on_batch(market.batches[-1])
    await history.settle()
    assert [batch.raw for batch in history.read_from(1)] == [batch.raw for batch in market.batches]
    with mock.patch.object(history_module, "BACKLOG_BYTES_MAX", 0):
        assert not history.is_behind
    await history.stop()


@pytest.mark.parametrize("stored_packed", [False, True])
def test_a_replay_meets_what_was_stored_in_another_form(stored_packed: bool) -> None:
    """With and without a compiler, or before batches were packed; a difference is still refused."""
    market, store = MarketRun(), MemoryEventStore()
    for number in range(40):
        market.send(buy(1, f"a{number}", 10, 1000 + number))

    def replay(batches: list[EventBatch], *, packs: bool) -> EventIndex[Any]:
        history: EventIndex[Any] = EventIndex(store, EventBatchRecord, raising)
        with mock.patch.object(packed_batch, "NATIVE_SCAN", packs and NATIVE_SCAN):
            history.replayed(batches)
        return history

    replay(market.batches[:-20], packs=stored_packed)
    history = replay(market.batches[3:], packs=not stored_packed)
    assert [batch.raw for batch in history.read_from(1)] == [batch.raw for batch in market.batches]
    other = MarketRun()
    other.send(buy(1, "b", 10, 1000))
    with pytest.raises(CorruptionError, match="the replay differs"):
        replay(other.batches[-1:], packs=stored_packed)


def raising(error: BaseException) -> None:
    raise AssertionError("the event index failed") from error


async def test_many_waiting_bytes_are_written_without_waiting_for_the_period() -> None:
    market = MarketRun()
    history = memory_history()
    with (
        mock.patch.object(history_module, "SETTLE_BYTES", 1),
        mock.patch.object(history_module, "SETTLE_PERIOD_S", 3600.0),
    ):
        history.start()
        await asyncio.sleep(0)
        history.on_batch(market.batches[0])
        await eventually(lambda: history.read_from(1))
        await history.stop()


async def test_what_is_dropped_under_a_reader_is_gone_and_no_fault() -> None:
    """Retention runs when it likes: a reader is told what is left, and never passes over a gap."""

    class Dropping(MemoryEventStore):
        """Drops its oldest batches between two looks of a reader."""

        def scan_index(self, prefix: bytes, **more: Any) -> list[tuple[bytes, bytes]]:
            self.delete_before(self.last_seq)
            return super().scan_index(prefix, **more)

    market = MarketRun()
    history: EventIndex[Any] = EventIndex(Dropping(), EventBatchRecord, raising)
    history.replayed(market.batches)
    history.on_batch(market.send(buy(1, "a", 10, 1000)))
    history.on_batch(market.send(buy(1, "b", 10, 1000)))
    await history.settle()
    with pytest.raises(HistoryGone) as gone:
        history.member_batches(1, 1, 100)
    assert gone.value.oldest == history.first_seq > 1
    for read in (history.read_from, history.batch_at):
        with pytest.raises(HistoryGone):
            read(1)
    assert history.member_batches(1, history.first_seq, 100) == [history.first_seq]
    await history.stop()


async def test_events_go_with_their_entries_some_at_a_time() -> None:
    market = MarketRun()
    history = memory_history()
    history.replayed(market.batches)
    for number in range(200):
        history.on_batch(market.send(buy(1, f"{number}", 10, 1000)))
    await history.settle()
    kept = market.batches[-20].head
    seq = await history.first_seq_from(kept.log_index)
    steps = 0
    while await history.forget_some(seq):
        steps += 1
    assert steps == -(-(len(market.batches) - 20) // history_module.FORGET_BATCHES)
    assert history.first_seq == seq == kept.first_seq
    await history.stop()


async def test_the_period_alone_writes_what_waits() -> None:
    market = MarketRun()
    history = memory_history()
    with mock.patch.object(history_module, "SETTLE_PERIOD_S", 0.01):
        history.start()
        history.on_batch(market.batches[0])
        await eventually(lambda: history.read_from(1))
        await history.stop()


async def test_stopping_writes_what_waits() -> None:
    market = MarketRun()
    store = MemoryEventStore()
    history: EventIndex[Any] = EventIndex(store, EventBatchRecord, raising)
    history.start()
    for batch in market.batches:
        history.on_batch(batch)
    await history.stop()
    assert store.last_seq == market.engine.next_event_seq - 1


async def test_a_backlog_beyond_its_bound_refuses_until_it_is_written() -> None:
    market = MarketRun()
    history = memory_history()
    with mock.patch.object(history_module, "BACKLOG_BYTES_MAX", len(market.batches[0].raw)):
        history.on_batch(market.batches[0])
        history.refuse_when_behind()
        history.on_batch(market.batches[1])
        with pytest.raises(Overloaded) as raised:
            history.refuse_when_behind()
        assert raised.value.reason == "EVENT_INDEX_BEHIND"
        await history.settle()
        history.refuse_when_behind()
    await history.stop()


async def test_a_store_that_fails_is_a_fault_of_the_node() -> None:
    class Failing(MemoryEventStore):
        def append(self, batches: Sequence[EventBatchRecord]) -> None:
            raise DiskFaultError(Path("index"), "no space left")

    faults: list[BaseException] = []
    history: EventIndex[Any] = EventIndex(Failing(), EventBatchRecord, faults.append)
    history.on_batch(MarketRun().batches[0])
    with pytest.raises(DiskFaultError):
        await history.settle()
    assert [type(fault) for fault in faults] == [DiskFaultError]
    await history.stop()


async def test_a_replay_that_differs_from_what_is_stored_is_refused() -> None:
    one, other = MarketRun(), MarketRun()
    one.send(buy(1, "a", 10, 1000))
    other.send(buy(1, "a", 15, 1000))
    history = memory_history()
    history.replayed(one.batches)
    history.replayed(one.batches)
    with pytest.raises(CorruptionError):
        history.replayed(other.batches)
    await history.stop()


async def test_batches_without_events_are_not_kept() -> None:
    market = MarketRun()
    history = memory_history()
    history.replayed(market.batches)
    newest = history.last_seq
    history.on_batch(market.send())
    assert history.last_seq == newest
    await history.settle()
    assert history.read_from(newest + 1) == []
    await history.stop()


async def test_damage_that_a_reader_meets_is_final() -> None:
    class Damaged(MemoryEventStore):
        @property
        def last_seq(self) -> int:
            return 5

        def read_from(self, seq: int, max_bytes: int) -> list[EventBatchRecord]:
            raise CorruptionError("data.mdb", "events", str(seq), what="CRC32C", action="stop")

    faults: list[BaseException] = []
    history: EventIndex[Any] = EventIndex(Damaged(), EventBatchRecord, faults.append)
    with pytest.raises(CorruptionError):
        history.read_from(1)
    assert [type(fault) for fault in faults] == [CorruptionError]


@pytest.mark.parametrize(("room", "held"), [(100, 4), (2, 2), (0, 0)])
async def test_only_the_last_writes_are_read_from_memory(room, held, monkeypatch):
    market = MarketRun()
    for number in range(6):
        market.send(buy(1, f"a{number}", 10, 1000))
    batches = market.batches
    monkeypatch.setattr(
        "exchange.feeds.index.event_index.RECENT_BYTES", room * len(batches[-1].raw)
    )
    history = EventIndex(MemoryEventStore(), EventBatchRecord, raising)
    for batch in batches:
        history.on_batch(batch)
        await history.settle()

    found = [history.batch_at(batch.head.last_seq) for batch in batches]
    assert [one.raw for one in found] == [one.raw for one in batches]
    again = [history.batch_at(batch.head.last_seq) for batch in batches]
    in_memory = [one for one, other in zip(found, again, strict=True) if one.head is other.head]
    assert in_memory == found[len(found) - held :]
    assert found[-1].events is not again[-1].events, "decoded events are not kept"
    await history.forget_some(batches[-1].head.first_seq)
    with pytest.raises(HistoryGone):
        history.batch_at(batches[-2].head.first_seq)
    await history.stop()
