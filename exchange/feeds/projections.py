"""Create, load and update all of a node's projections together.

A batch reaches the projections that answer queries first, and it reaches the event index before the
feeds that read from it. Event loop thread only.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from exchange.engine.port import Engine
from exchange.feeds.index.account_history import AccountHistory
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.retired import RetiredLookup
from exchange.feeds.market.indications import IndicationFeed
from exchange.feeds.market.order_books import OrderBooks
from exchange.feeds.market.public_market import ORDER_FLOW
from exchange.feeds.market.status_feed import StatusFeed
from exchange.feeds.market.trades import TradeFeed
from exchange.feeds.members.executions import ExecutionFeed
from exchange.feeds.members.risk_notices import RiskNotices
from exchange.feeds.readers.cadence import PublishThrottle
from exchange.feeds.readers.event_feed import EventFeed
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import forks, unreadable_forks
from exchange.model.batches.batch import EventBatch


class Projections:
    """A node's read models, built from events: directory, books, feeds and event index.

    The engine that they are loaded from must stand at the end of the event index.
    """

    def __init__(self, engine: Engine, history: EventIndex[Any]) -> None:
        self.directory = Directory()
        self.books = OrderBooks(PublishThrottle())
        self.cadence = PublishThrottle()  # of the trade and status streams
        self.trading_status = StatusFeed()
        self.risk_notices = RiskNotices(self.directory)
        self.history = history
        self.read_scheduler = ReadScheduler()
        self.executions = ExecutionFeed(history, self.read_scheduler)
        self.trades = TradeFeed(history, self.read_scheduler)
        self.indications = IndicationFeed()
        self.account_history = AccountHistory(history, self.read_scheduler)
        self.events = EventFeed()
        self.retired = RetiredLookup(history, self.read_scheduler)
        self._live = (
            self.events,
            self.books,
            self.trading_status,
            self.executions,
            self.trades,
            self.indications,
        )
        self.directory.load(engine)
        self._follow_forks()
        self.books.load(engine)
        self.trading_status.load(engine)
        self.indications.load(engine)

    def on_batch(self, batch: EventBatch) -> None:
        """Apply a batch to every projection but the directory, which the caller updates first."""
        self.read_scheduler.give_way()
        self.books.on_batch(batch)
        self.trading_status.on_batch(batch)
        self.history.on_batch(batch)
        if self._record_changes != self.directory.records.changes:
            self._follow_forks()
        self.events.notify([batch])
        self.executions.on_batch(batch)
        self.trades.on_batch(batch)
        self.indications.on_batch(batch)
        self.risk_notices.on_batch(batch)

    def on_order_flow(self, batches: Sequence[EventBatch]) -> None:
        """Apply batches that hold only ORDER_FLOW events, which most projections ignore."""
        self.read_scheduler.give_way()
        self.books.on_batches(batches)
        for batch in batches:
            self.history.on_batch(batch)
            self.executions.on_batch(batch)
            self.trades.on_batch(batch)
        self.events.notify(batches)

    def _follow_forks(self) -> None:
        records = self.directory.records
        self.history.forks = forks(records)
        self.history.unreadable_forks = unreadable_forks(records)
        self._record_changes: int = records.changes

    def close(self) -> None:
        """End all subscriptions."""
        for feed in self._live:
            feed.close()

    def allowed_delay_s(self, *, only_order_flow: bool) -> float:
        """How long new events may wait to be folded before a subscriber would notice."""
        if any(feed.subscriber_count for feed in (self.books, self.executions, self.trades)):
            return 0.0
        rare_count = self.trading_status.subscriber_count + self.indications.subscriber_count
        if rare_count and not only_order_flow:
            return 0.0
        mask = ORDER_FLOW.mask if only_order_flow else -1
        return self.events.allowed_delay_s(mask, self.history.last_seq)

    @property
    def subscriber_count(self) -> int:
        """Readers of all feeds."""
        return sum(feed.subscriber_count for feed in self._live)
