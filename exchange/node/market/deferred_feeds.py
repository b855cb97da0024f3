"""Entries that were answered and wait to be folded into the feeds.

Answers go out first. Feeds follow in the next loop pass or at the next query, so clients read their
own writes.

Invariant: entries are folded in log order, each once.
"""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from collections.abc import Callable, Iterator
from itertools import groupby

from exchange.feeds.market.public_market import ORDER_FLOW
from exchange.feeds.statistics import Statistics
from exchange.ledger.ledger import Ledger
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.store.histories import HistoryStarted
from exchange.model.wire.codec import join_batches
from exchange.sequencer.applier import AppliedEntry
from exchange.sequencer.latency import Latencies

_FORK = kinds_of(HistoryStarted)
_RARE = ~ORDER_FLOW.mask

Run = list[AppliedEntry]
"""One entry, or several small ones of mere order flow for which nobody here waits."""

RUN_BYTES = 4 << 20
"""A run ends with the entry that reaches this size, since its batches are joined to be folded."""


def runs_of(entries: list[AppliedEntry]) -> Iterator[Run]:
    """Divide consecutive entries. A run costs the event loop little more than one entry."""
    for is_alone, group in groupby(entries, _stands_alone):
        run: Run = []
        size = 0
        for one in group:
            run.append(one)
            size += len(one.batch.raw)
            if is_alone or size >= RUN_BYTES:
                yield run
                run = []
                size = 0
        if run:
            yield run


def _stands_alone(one: AppliedEntry) -> bool:
    batch = one.batch
    return bool(
        one.draft.submissions or len(batch.raw) >= DeferredTotals.BYTES or batch.kinds & _RARE
    )


class DeferredFeeds:
    """Queues applied entries for the feeds, so that answers to orders go out first.

    It is made on the event loop thread.

    Args:
        fold: takes one run; event loop thread.
        on_fault: what `fold` raised: a feed that fails is a node that must stop.
    """

    def __init__(
        self, fold: Callable[[Run], None], on_fault: Callable[[BaseException], None]
    ) -> None:
        self._fold = fold
        self._on_fault = on_fault
        self._waiting: deque[Run] = deque()
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()

    def put(self, run: Run) -> None:
        """Fold a run soon. Event loop thread."""
        if not self._waiting:
            self._loop.call_soon(self.settle)
        self._waiting.append(run)

    def settle(self) -> None:
        """Fold all that waits; on another thread do nothing."""
        if not self._waiting or threading.get_ident() != self._thread:
            return
        try:
            while self._waiting:
                self._fold(self._waiting.popleft())
        except BaseException as error:  # outermost: a feed that fails is a node that must stop
            self._waiting.clear()
            self._on_fault(error)


class DeferredTotals:
    """Updates the ledger, statistics and latencies from applied entries, in batches.

    They fold many small entries at once, which costs little more than one: at the latest after
    LAG_S, or when they are read.
    """

    ENTRIES = 32
    BYTES = 64 << 10
    LAG_S = 0.1

    def __init__(
        self,
        ledger: Ledger,
        statistics: Statistics,
        latencies: Latencies,
        on_fault: Callable[[BaseException], None],
    ) -> None:
        self._ledger, self._statistics, self._latencies = ledger, statistics, latencies
        self._on_fault = on_fault
        self._waiting: list[AppliedEntry] = []
        self._bytes = 0
        self._is_timed = False
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()

    def put(self, run: Run) -> None:
        """Take the next run. Event loop thread."""
        size = sum(len(applied.batch.raw) for applied in run)
        if size >= self.BYTES or run[0].batch.kinds & _FORK.mask:
            self.settle()
        self._waiting += run
        self._bytes += size
        if self._bytes >= self.BYTES or len(self._waiting) >= self.ENTRIES:
            self.settle()
        elif not self._is_timed:
            self._is_timed = True
            self._loop.call_later(self.LAG_S, self._on_time)

    def settle(self) -> None:
        """Fold all that waits; on another thread do nothing."""
        if not self._waiting or threading.get_ident() != self._thread:
            return
        waiting, self._waiting, self._bytes = self._waiting, [], 0
        try:
            for applied in waiting:
                if applied.draft.submissions:
                    self._latencies.record(applied.draft)
            batch = waiting[0].batch
            if len(waiting) > 1:
                batch = EventBatch(join_batches([applied.batch.raw for applied in waiting]))
            self._statistics.on_batch(batch)
            self._ledger.on_batch(batch)
        except BaseException as error:  # outermost: books that do not add up stop the node
            self._on_fault(error)

    def _on_time(self) -> None:
        self._is_timed = False
        self.settle()
