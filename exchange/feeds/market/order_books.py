"""Level 2 books, folded from `LevelChanged`, and their subscribers.

Changes are published on a cadence, as one update that all readers of a book share. A slow reader
has no queue: it gets the newest value of each changed level, or the whole book if those are too
many. The book it rebuilds is exact either way.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple

from exchange.engine.port import DepthView, Engine, LevelView
from exchange.feeds.readers.cadence import PublishThrottle
from exchange.feeds.readers.subscription import Subscribers
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.batches.level_notes import ChangedLevel, level_notes
from exchange.model.enums import Side
from exchange.model.event import LevelChanged

_LEVELS = kinds_of(LevelChanged)

WAITING_LEVELS_MAX = 16_384
"""How many level changes may stay unapplied in books without subscribers. The next query applies
them first, which takes about 20 ms at most."""

READER_LEVELS_MAX = 4_096
"""How many changed levels may wait for one subscriber before it gets a snapshot instead. Removed
levels count too, because a book can pass through any number of prices in a day."""


class BookUpdate(NamedTuple):
    """A level 2 update of one order book: a snapshot, or the levels that changed.

    `snapshot` True: `bids` and `asks` are the whole book, forget what you had. False: they are
    changed levels, best first; a quantity of 0 removes the level. `seq` is the event sequence
    number up to which it is complete; `conflated` True: values in between were skipped.
    """

    instrument_id: int
    seq: int
    ts_ns: int
    snapshot: bool
    conflated: bool
    bids: list[LevelView]
    asks: list[LevelView]


class _Book:
    """The displayed price levels of one instrument, by price."""

    __slots__ = ("asks", "bids", "seq", "ts_ns")

    def __init__(self) -> None:
        self.bids: dict[int, LevelView] = {}
        self.asks: dict[int, LevelView] = {}
        self.seq = 0
        self.ts_ns = 0

    def side(self, side: int) -> dict[int, LevelView]:
        return self.bids if side == Side.BUY else self.asks


class _ChangedLevels:
    """The newest value of each changed level of one book."""

    def __init__(self, instrument_id: int) -> None:
        self.instrument_id = instrument_id
        self.levels: dict[tuple[int, int], LevelView] = {}
        self.seq = 0
        self.ts_ns = 0
        self.conflated = False

    def merge(self, later: _ChangedLevels) -> _ChangedLevels:
        self.conflated |= later.conflated or not self.levels.keys().isdisjoint(later.levels)
        self.levels.update(later.levels)
        self.seq = later.seq
        self.ts_ns = later.ts_ns
        return self

    @cached_property
    def update(self) -> BookUpdate:
        bids = [view for (side, _), view in self.levels.items() if side == Side.BUY]
        asks = [view for (side, _), view in self.levels.items() if side == Side.SELL]
        return BookUpdate(
            self.instrument_id,
            self.seq,
            self.ts_ns,
            snapshot=False,
            conflated=self.conflated,
            bids=sorted(bids, reverse=True),
            asks=sorted(asks),
        )


class BookSubscription:
    """A subscription to one level 2 book. It yields `BookUpdate`s, starting with a snapshot."""

    def __init__(self, books: OrderBooks, instrument_id: int) -> None:
        self.instrument_id = instrument_id
        self._books = books
        self._wake = asyncio.Event()
        self._wake.set()
        self._unread: _ChangedLevels | None = None
        self._is_shared = False
        self._overflowed = False
        self._needs_snapshot = True
        self._closed = False

    def put(self, changes: _ChangedLevels) -> None:
        """Add published changes to those the reader has not read yet."""
        self._wake.set()
        if self._needs_snapshot:  # the snapshot will include them
            return
        if self._unread is None:
            self._unread = changes
            self._is_shared = True
            return
        if self._is_shared:
            # Other subscribers hold the same object, so merge into a copy.
            self._unread = _ChangedLevels(self.instrument_id).merge(self._unread)
            self._is_shared = False
        self._unread.merge(changes)
        if len(self._unread.levels) > READER_LEVELS_MAX:
            self._unread = None
            self._needs_snapshot = True
            self._overflowed = True

    def close(self) -> None:
        """End the iteration after what is pending."""
        self._closed = True
        self._wake.set()
        self._books.forget(self)

    def __aiter__(self) -> BookSubscription:
        return self

    async def __anext__(self) -> BookUpdate:
        """The next update; waits for one. StopAsyncIteration after `close`."""
        await self._wake.wait()
        self._wake.clear()
        if self._closed:
            self._wake.set()
        changes = self._unread
        self._unread = None
        if self._needs_snapshot:
            self._needs_snapshot = False
            return self._books.snapshot(self.instrument_id)._replace(conflated=self._overflowed)
        if changes is None:
            raise StopAsyncIteration
        return changes.update


class OrderBooks:
    """The level 2 books of all instruments, and their subscribers. Event loop thread only.

    Without a `cadence`, every batch is published at once.
    """

    def __init__(self, cadence: PublishThrottle | None = None) -> None:
        self._cadence = cadence
        self._unpublished: dict[int, _ChangedLevels] = {}
        self._unpublished_from = 0
        self._books: defaultdict[int, _Book] = defaultdict(_Book)
        self._readers = Subscribers[BookSubscription]()
        self._deferred = level_notes()

    def load(self, engine: Engine) -> None:
        """Copy the engine's books. Called once, at start."""
        for view in engine.instruments():
            instrument_id = view.instrument.instrument_id
            depth = engine.depth(instrument_id, 0)
            book = self._books[instrument_id] = _Book()
            book.seq = engine.next_event_seq - 1
            book.ts_ns = engine.now_ns
            if depth is not None:
                book.bids = {level.price: level for level in depth.bids}
                book.asks = {level.price: level for level in depth.asks}

    def on_batch(self, batch: EventBatch) -> None:
        """Publish a batch's level changes. Books without subscribers are updated on demand."""
        if batch.kinds & _LEVELS.mask:
            self._deferred.note(batch)
            if self._readers:
                self._unpublished_from = self._unpublished_from or batch.head.first_seq
                if self._cadence is None:
                    self._publish()
                else:
                    self._cadence.request(self._publish)
            if len(self._deferred) > WAITING_LEVELS_MAX:
                self._apply_deferred()

    def on_batches(self, batches: Sequence[EventBatch]) -> None:
        if self._readers:
            for batch in batches:
                self.on_batch(batch)
            return
        self._deferred.note_all(batches)
        if len(self._deferred) > WAITING_LEVELS_MAX:
            self._apply_deferred()

    def published_seq(self, last_seq: int) -> int:
        """The event up to which every change is published, given that `last_seq` is the newest."""
        return self._unpublished_from - 1 if self._unpublished_from else last_seq

    def _publish(self) -> None:
        started_at = time.thread_time()
        self._apply_levels(self._deferred.take_followed())
        unpublished = self._unpublished
        self._unpublished = {}
        self._unpublished_from = 0
        messages = 0
        for instrument_id, changes in unpublished.items():
            for reader in self._readers.of(instrument_id):
                reader.put(changes)
                messages += 1
        if self._cadence is not None:
            # Encoding the levels will cost about as much time again.
            self._cadence.charge(messages, 2 * (time.thread_time() - started_at))

    def _apply_deferred(self) -> None:
        """Apply the deferred changes. A level that changed in many batches is applied only once."""
        self._apply_levels(self._deferred.take_followed())
        self._apply_levels(self._deferred.take())

    def _apply_levels(self, levels: list[ChangedLevel]) -> None:
        for level in levels:
            book = self._books[level.instrument_id]
            side = book.side(level.side)
            view = LevelView(level.price, level.qty, level.order_count)
            if level.qty or level.order_count:
                side[level.price] = view
            else:
                side.pop(level.price, None)
            book.seq = level.seq
            book.ts_ns = level.ts_ns
            if level.instrument_id in self._readers:
                changes = self._unpublished.get(level.instrument_id)
                if changes is None:
                    changes = self._unpublished[level.instrument_id] = _ChangedLevels(
                        level.instrument_id
                    )
                key = level.side, level.price
                changes.conflated |= level.repeated or key in changes.levels
                changes.levels[key] = view
                changes.seq = level.seq
                changes.ts_ns = level.ts_ns

    def depth(self, instrument_id: int, levels: int = 0) -> DepthView:
        """The displayed book, best first, at most `levels` a side (0 = all)."""
        self._apply_deferred()
        book = self._books.get(instrument_id) or _Book()
        bids = sorted(book.bids.values(), reverse=True)
        asks = sorted(book.asks.values())
        return DepthView(bids[: levels or None], asks[: levels or None])

    def copy_levels(self) -> list[tuple[int, Side, list[LevelView]]]:
        """Each side of each book, with its levels in no order."""
        self._apply_deferred()
        return [
            (instrument_id, side, list(book.side(side).values()))
            for instrument_id, book in self._books.items()
            for side in Side
        ]

    def snapshot(self, instrument_id: int, levels: int = 0) -> BookUpdate:
        """The displayed book as an update that replaces everything."""
        self._apply_deferred()
        book = self._books.get(instrument_id) or _Book()
        bids, asks = self.depth(instrument_id, levels)
        return BookUpdate(
            instrument_id,
            book.seq,
            book.ts_ns,
            snapshot=True,
            conflated=False,
            bids=bids,
            asks=asks,
        )

    def subscribe(self, instrument_id: int) -> BookSubscription:
        """Follow one book; close the subscription when done."""
        self._apply_deferred()  # Earlier changes belong in the snapshot, not in an update.
        reader = BookSubscription(self, instrument_id)
        self._readers.add(instrument_id, reader)
        self._deferred.follow(instrument_id, is_followed=True)
        return reader

    def forget(self, reader: BookSubscription) -> None:
        """Remove a subscription. Called by its `close`."""
        self._readers.discard(reader.instrument_id, reader)
        if reader.instrument_id not in self._readers:
            self._apply_levels(self._deferred.take_followed())
            self._unpublished.pop(reader.instrument_id, None)
            self._deferred.follow(reader.instrument_id, is_followed=False)

    def close(self) -> None:
        """End all subscriptions (the node stops)."""
        self._publish()
        self._readers.close()

    @property
    def subscriber_count(self) -> int:
        return self._readers.count
