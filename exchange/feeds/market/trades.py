"""The trade tape of each instrument: live, and page by page from the event index.

The tape is anonymous: the API shows price, quantity, time and the aggressor's side. The stream
reports a bust or a correction (R9.4) as an event of its own. A page of past trades shows each trade
in its present state.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from typing import Any, NamedTuple, get_args

from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.index_keys import EXEC_TYPES, Revision
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.feeds.readers.subscription import HistoryGone, LiveQueue, Subscribers
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of, newest_first
from exchange.model.batches.excerpt import By, Excerpt, Print, excerpts
from exchange.model.event import Trade
from exchange.model.units import TIMESTAMP_MAX_NS

_PRINTS = kinds_of(*get_args(Print))
_TRADES = kinds_of(Trade)

QUEUE_BOUND = 65_536
"""How many trades a subscriber may fall behind before it is disconnected."""

TRADE_ID_MAX = TIMESTAMP_MAX_NS

SCAN_AT_ONCE = 32
"""How many batches one index scan finds. The scan blocks the event loop."""


class TradeTick(NamedTuple):
    """A trade on the public tape, with its sequence number and time.

    `revision` is a later bust or correction. Only `TradeFeed.newest` sets it.
    """

    seq: int
    ts_ns: int
    trade: Print
    revision: Revision | None = None

    @property
    def exec_type(self) -> int:
        """FIX 150: TRADE, TRADE_CANCEL or TRADE_CORRECT."""
        return self.revision.exec_type if self.revision else EXEC_TYPES[type(self.trade)]


class TradeSubscription:
    """A subscription to one instrument's trades from `start_seq` on: first stored, then live.

    Attributes:
        published_seq: the last event that `history` has covered.
    """

    def __init__(
        self,
        feed: TradeFeed,
        history: EventIndex[Any],
        turns: ReadScheduler,
        instrument_id: int,
        start_seq: int,
    ) -> None:
        self.instrument_id = instrument_id
        self._read_scheduler = turns
        self._feed = feed
        self._history = history
        self._live = LiveQueue[Excerpt](QUEUE_BOUND)
        self._live_from = history.last_seq + 1
        self._start_seq = start_seq or self._live_from
        self.published_seq = self._start_seq - 1

    def put(self, excerpt: Excerpt) -> None:
        """Queue live trades."""
        self._live.put(excerpt, excerpt.first_seq, excerpt.count)

    async def history(self) -> AsyncIterator[list[Excerpt]]:
        """Trades from `start_seq` up to the moment of subscription, oldest first, in pages.

        An empty page means that the search is still passing over other instruments' events.
        """
        if self._start_seq < self._live_from:
            async for page in self._read_scheduler.pages(self._stored_excerpts()):
                yield page

    def _stored_excerpts(self) -> Iterator[Excerpt | None]:
        """Yield the stored trades, and None after each batch so that the caller may pause."""
        seq = self._start_seq
        while seq < self._live_from:
            batches = self._history.batches_from(seq)
            if not batches:
                return
            for batch in batches:
                if batch.head.first_seq >= self._live_from:
                    return
                yield from excerpts(batch, By.INSTRUMENT, (self.instrument_id,), self._start_seq)
                self.published_seq = batch.head.last_seq
                seq = self.published_seq + 1
                yield None

    async def live(self) -> list[Excerpt]:
        """Wait for trades. Returns [] once closed; raises SlowReader after an overflow."""
        return await self._live.get()

    def close(self) -> None:
        self._live.close()
        self._feed.forget(self)


class TradeFeed:
    """The public trade tape of all instruments, and its subscribers. Event loop thread only."""

    def __init__(self, history: EventIndex[Any], turns: ReadScheduler) -> None:
        self._history = history
        self._read_scheduler = turns
        self._readers = Subscribers[TradeSubscription]()

    def on_batch(self, batch: EventBatch) -> None:
        """Publish a batch's trades. Call it after `EventIndex.on_batch`."""
        if not self._readers or not batch.kinds & _PRINTS.mask:
            return
        for excerpt in excerpts(batch, By.INSTRUMENT, self._readers):
            for reader in self._readers.of(excerpt.owner_id):
                reader.put(excerpt)

    def subscribe(self, instrument_id: int, start_seq: int) -> TradeSubscription:
        """Follow an instrument from `start_seq` (inclusive; 0 = from now); or HistoryGone."""
        self._history.refuse_start(start_seq)
        reader = TradeSubscription(
            self, self._history, self._read_scheduler, instrument_id, start_seq
        )
        self._readers.add(instrument_id, reader)
        return reader

    async def newest(
        self, instrument_id: int, limit: int, before_trade_id: int = TRADE_ID_MAX
    ) -> list[TradeTick]:
        """At most `limit` trades with trade_id < `before_trade_id`, newest first."""
        trades = await self._read_scheduler.read(
            self._newest_first(instrument_id, before_trade_id, limit)
        )
        return self._with_revisions(instrument_id, trades)

    def _newest_first(
        self, instrument_id: int, before_trade_id: int, limit: int
    ) -> Iterator[TradeTick | None]:
        """Yield the trades for `newest`, and None for each trade that it passes over."""
        history = self._history
        scanned_from_seq = history.last_seq + 1
        oldest_trade_id = before_trade_id
        while True:
            batch_seqs = history.trade_starts(instrument_id, oldest_trade_id, SCAN_AT_ONCE)
            for seq in batch_seqs:
                if seq >= scanned_from_seq:
                    continue
                try:
                    batch = history.batch_at(seq)
                except HistoryGone:
                    # Retention removed the batch after the scan, so no older trade is left.
                    return
                scanned_from_seq = batch.head.first_seq
                for tick in _trades_before(batch, instrument_id, before_trade_id):
                    yield tick
                    if tick is not None:
                        oldest_trade_id = tick.trade.trade_id
                        limit -= 1
                        if not limit:
                            return
            if len(batch_seqs) < SCAN_AT_ONCE:
                return

    def _with_revisions(self, instrument_id: int, trades: list[TradeTick]) -> list[TradeTick]:
        if not trades:
            return trades
        trade_ids = [tick.trade.trade_id for tick in trades]
        revisions = self._history.revisions(instrument_id, trade_ids[-1], trade_ids[0])
        if not revisions:
            return trades
        return [tick._replace(revision=revisions.get(tick.trade.trade_id)) for tick in trades]

    def forget(self, reader: TradeSubscription) -> None:
        """Remove a subscription. Called by its `close`."""
        self._readers.discard(reader.instrument_id, reader)

    def close(self) -> None:
        """End all subscriptions (the node stops)."""
        self._readers.close()

    @property
    def subscriber_count(self) -> int:
        return self._readers.count


def ticks(excerpt: Excerpt) -> list[TradeTick]:
    """The trades in an excerpt, and what was busted or corrected."""
    return [
        TradeTick(seq, excerpt.ts_ns, event)
        for seq, _, event in excerpt.records
        if isinstance(event, Print)
    ]


def _trades_before(
    batch: EventBatch, instrument_id: int, before_trade_id: int
) -> Iterator[TradeTick | None]:
    """The trades of an instrument with trade_id < the bound, newest first; None for others."""
    for seq, _, event in newest_first(batch, _TRADES):
        if (
            isinstance(event, Trade)
            and event.instrument_id == instrument_id
            and event.trade_id < before_trade_id
        ):
            yield TradeTick(seq, batch.head.ts_ns, event)
        else:
            yield None
