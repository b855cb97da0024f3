"""An execution stream for the orders of one source."""

from __future__ import annotations

import asyncio
from unittest import mock

import pytest
from hypothesis import given, settings
from msgspec.structs import replace

from exchange.feeds.members import executions, source_filter
from exchange.model import event as e
from exchange.model.batches.excerpt import By, excerpts
from exchange.model.command import NewOrder
from exchange.model.enums import TimeInForce
from exchange.native.topics import FEEDS as NATIVE
from tests.effort import often
from tests.exchange.feeds.market_run import MarketRun, entries
from tests.exchange.feeds.members.test_executions import Rig
from tests.recorder import buy, cancel, sell


def is_wanted(event):
    states = (getattr(event, name, None) for name in ("order", "buy", "sell"))
    if any(getattr(state, "source", "").startswith("fix:") for state in states):
        return True
    if isinstance(event, e.Canceled):
        return bool(event.request_cl_ord_id)
    return not isinstance(event, e.Accepted | e.Trade | e.Expired | e.Triggered)


@pytest.mark.parametrize("native", [None, NATIVE], ids=["python", "native"])
@given(entries())
@settings(max_examples=often(10, thorough=25))
def test_exactly_the_events_that_may_concern_the_source_are_kept(native, run):
    market = MarketRun()
    for commands in run:
        batch = market.send(
            *(
                replace(one, source="fix:A") if isinstance(one, NewOrder) and n % 2 else one
                for n, one in enumerate(commands)
            )
        )
        for excerpt in excerpts(batch, By.MEMBER, range(9)):
            with mock.patch.object(source_filter, "NATIVE", native):
                kept = source_filter.of_source(excerpt, b"fix:")
            wanted = [record for record in excerpt.records if is_wanted(record.event)]
            assert (kept.records if kept else []) == wanted
            if kept:
                span = (wanted[0].seq, wanted[-1].seq, len(wanted))
                assert (kept.first_seq, kept.last_seq, kept.count) == span


def names(page):
    return [type(record.event).__name__ for excerpt in page for record in excerpt.records]


async def test_history_and_live_events_are_filtered_alike():
    rig = Rig()
    start, live = rig.history.last_seq + 1, rig.feed.subscribe(1, 0, source_prefix="fix:")
    rig.send(buy(1, "other", 10, 990), buy(1, "ioc", 10, 990, time_in_force=TimeInForce.IOC))
    rig.send(buy(1, "own", 10, 1000, source="fix:A"), sell(2, "s", 15, 990))
    rig.send(cancel(1, "other", "c"))
    past = rig.feed.subscribe(1, start, source_prefix="fix:")
    assert names(await live.live()) == ["Accepted", "Trade", "Canceled"]
    pages = [names(page) async for page in past.history()]
    assert [name for page in pages for name in page] == ["Accepted", "Trade", "Canceled"]
    await rig.history.stop()


async def test_cancels_of_other_sources_wait_for_the_next_own_event(monkeypatch):
    monkeypatch.setattr(executions, "LINGER_S", 3600)
    rig = Rig()
    reader = rig.feed.subscribe(1, 0, source_prefix="fix:")
    rig.send(buy(1, "a", 10, 990), buy(1, "b", 10, 990), cancel(1, "a", "ca"))
    assert names(await reader.live()) == ["Canceled"]
    reading = asyncio.create_task(reader.live())
    await asyncio.sleep(0)
    rig.send(cancel(1, "b", "cb"))
    await asyncio.sleep(0)
    assert not reading.done()
    rig.send(buy(1, "own", 10, 990, source="fix:A"))
    assert names(await reading) == ["Canceled", "Accepted"]
    await rig.history.stop()


async def test_cancels_of_other_sources_come_by_themselves():
    rig = Rig()
    reader = rig.feed.subscribe(1, 0, source_prefix="fix:")
    for name in "abc":
        reading = asyncio.create_task(reader.live())
        await asyncio.sleep(0)
        rig.send(buy(1, name, 10, 990), cancel(1, name, f"c{name}"))
        assert names(await reading) == ["Canceled"]
    await rig.history.stop()
