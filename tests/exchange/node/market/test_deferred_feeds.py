"""Answers first, feeds in the next pass of the event loop, or as soon as anybody looks."""

from __future__ import annotations

import asyncio
import threading
from typing import cast

from exchange.feeds.market import indications, status_feed, trading_states
from exchange.feeds.market.public_market import ORDER_FLOW
from exchange.feeds.members import risk_notices
from exchange.feeds.refdata.directory import DIRECTORY_KINDS
from exchange.node.market import core, session_ends
from exchange.node.market.deferred_feeds import DeferredFeeds
from exchange.sequencer.applier import AppliedEntry


def entry(number: int) -> AppliedEntry:
    return cast("AppliedEntry", number)


async def test_entries_are_folded_in_order_in_the_next_pass() -> None:
    folded: list[object] = []
    late = DeferredFeeds(folded.append, _never)

    for number in range(3):
        late.put(entry(number))
    assert folded == []
    await asyncio.sleep(0)

    assert folded == [0, 1, 2]


async def test_whoever_looks_first_folds_and_nothing_is_folded_twice() -> None:
    folded: list[object] = []
    late = DeferredFeeds(folded.append, _never)

    late.put(entry(1))
    late.settle()
    assert folded == [1]
    late.put(entry(2))
    await asyncio.sleep(0)

    assert folded == [1, 2]


async def test_what_was_told_before_an_entry_was_put_goes_first() -> None:
    order: list[str] = []
    late = DeferredFeeds(lambda _: order.append("fold"), _never)

    asyncio.get_running_loop().call_soon(order.append, "answer")
    late.put(entry(1))
    await asyncio.sleep(0)

    assert order == ["answer", "fold"]


async def test_another_thread_folds_nothing() -> None:
    folded: list[object] = []
    late = DeferredFeeds(folded.append, _never)
    late.put(entry(1))

    scrape = threading.Thread(target=late.settle)
    scrape.start()
    scrape.join()

    assert folded == []
    late.settle()
    assert folded == [1]


async def test_a_feed_that_fails_stops_the_node_and_nothing_follows() -> None:
    faults: list[BaseException] = []
    seen: list[object] = []

    def fail(applied: AppliedEntry) -> None:
        seen.append(applied)
        raise LookupError("a feed")

    late = DeferredFeeds(fail, faults.append)
    late.put(entry(1))
    late.put(entry(2))
    late.settle()
    late.settle()

    assert seen == [1]
    assert [type(fault) for fault in faults] == [LookupError]


def _never(fault: BaseException) -> None:
    raise AssertionError(fault)


def test_the_feeds_that_a_run_skips_need_none_of_its_events() -> None:
    skipped = indications._PUBLISHED_KINDS, status_feed._NOTICE_KINDS, risk_notices._NOTICED  # noqa: SLF001
    skipped += session_ends._TOLD, core._RECORD, core._DAY_END, core._EMERGENCY  # noqa: SLF001
    for kinds in (*skipped, trading_states._STATE_KINDS, DIRECTORY_KINDS):  # noqa: SLF001
        assert not kinds.mask & ORDER_FLOW.mask
