"""Trades per instrument: live, and from history page by page.

Members do not stand on it; the gateway shows price, quantity, time and the aggressor's side. A bust
or a correction (R9.4) is on the tape as what happened then; a page of trades shows each as it is
now.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from typing import Any, NamedTuple, get_args

from exchange.feeds.index.history import History
from exchange.feeds.index.index_keys import EXEC_TYPES, Revision
from exchange.feeds.readers.read_scheduler import Turns
from exchange.feeds.readers.subscription import HistoryGone, LiveQueue, Readers
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of, newest_first
from exchange.model.batches.excerpt import By, Excerpt, Print, excerpts
from exchange.model.event import Trade
from exchange.model.units import TIMESTAMP_MAX_NS

_PRINTS = kinds_of(*get_args(Print))
_TRADES = kinds_of(Trade)

QUEUE_BOUND = 65_536
"""Trades a reader may be behind before it is dropped."""

TRADE_ID_MAX = TIMESTAMP_MAX_NS

SCAN_AT_ONCE = 32
"""Batches looked up in the index together; nobody else has a turn meanwhile."""


class TradeTick(NamedTuple):
    """A trade with its place in the event sequence and its time.

    `revision` is what it became later; it is told by `TradeFeed.newest` only.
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
    """Trades of one instrument from `start_seq` on.

    Attributes:
        told_seq: how far `history` has come.
    """

    def __init__(
        self,
        feed: TradeFeed,
        history: History[Any],
        turns: Turns,
        instrument_id: int,
        start_seq: int,
    ) -> None:
        self.instrument_id = instrument_id
        self._turns = turns
        self._feed = feed
        self._history = history
        self._live = LiveQueue[Excerpt](QUEUE_BOUND)
        self._live_from = history.last_seq + 1
        self._start_seq = start_seq or self._live_from
        self.told_seq = self._start_seq - 1

    def put(self, excerpt: Excerpt) -> None:
        """Queue live trades."""
        self._live.put(excerpt, excerpt.first_seq, excerpt.count)

    async def history(self) -> AsyncIterator[list[Excerpt]]:
        """Trades from start_seq up to the moment of subscription, oldest first, in pages.

        A page without trades says that the search goes on: it passes over all other instruments.
        """
        if self._start_seq < self._live_from:
            async for page in self._turns.pages(self._past()):
                yield page

    def _past(self) -> Iterator[Excerpt | None]:
        """What `history` tells; None for each batch that is done."""
        seq = self._start_seq
        while seq < self._live_from:
            batches = self._history.batches_from(seq)
            if not batches:
                return
            for batch in batches:
                if batch.head.first_seq >= self._live_from:
                    return
                yield from excerpts(batch, By.INSTRUMENT, (self.instrument_id,), self._start_seq)
                self.told_seq = batch.head.last_seq
                seq = self.told_seq + 1
                yield None

    async def live(self) -> list[Excerpt]:
        """Trades that wait, at least one; [] when the feed is closed; SlowReader if cut."""
        return await self._live.get()

    def close(self) -> None:
        """Stop following."""
        self._live.close()
        self._feed.forget(self)


class TradeFeed:
    """All trades. Event loop thread only."""

    def __init__(self, history: History[Any], turns: Turns) -> None:
        self._history = history
        self._turns = turns
        self._readers = Readers[TradeSubscription]()

    def on_batch(self, batch: EventBatch) -> None:
        """Tell the readers; call it after `History.on_batch`."""
        if not self._readers or not batch.kinds & _PRINTS.mask:
            return
        for excerpt in excerpts(batch, By.INSTRUMENT, self._readers):
            for reader in self._readers.of(excerpt.owner_id):
                reader.put(excerpt)

    def subscribe(self, instrument_id: int, start_seq: int) -> TradeSubscription:
        """Follow an instrument from `start_seq` (inclusive; 0 = from now); or HistoryGone."""
        self._history.refuse_start(start_seq)
        reader = TradeSubscription(self, self._history, self._turns, instrument_id, start_seq)
        self._readers.add(instrument_id, reader)
        return reader

    async def newest(
        self, instrument_id: int, limit: int, before_trade_id: int = TRADE_ID_MAX
    ) -> list[TradeTick]:
        """At most `limit` trades with trade_id < `before_trade_id`, newest first."""
        found = await self._turns.read(self._newest_first(instrument_id, before_trade_id, limit))
        return self._as_they_are(instrument_id, found)

    def _newest_first(
        self, instrument_id: int, before_trade_id: int, limit: int
    ) -> Iterator[TradeTick | None]:
        """As `newest`; None for each trade that is another instrument's."""
        history = self._history
        done_from = history.last_seq + 1
        oldest = before_trade_id
        while True:
            starts = history.trade_starts(instrument_id, oldest, SCAN_AT_ONCE)
            for seq in starts:
                if seq >= done_from:
                    continue
                try:
                    batch = history.batch_at(seq)
                except HistoryGone:  # dropped meanwhile: the page ends here, as the next one would
                    return
                done_from = batch.head.first_seq
                for tick in _before(batch, instrument_id, before_trade_id):
                    yield tick
                    if tick is not None:
                        oldest = tick.trade.trade_id
                        limit -= 1
                        if not limit:
                            return
            if len(starts) < SCAN_AT_ONCE:
                return

    def _as_they_are(self, instrument_id: int, found: list[TradeTick]) -> list[TradeTick]:
        if not found:
            return found
        trade_ids = [tick.trade.trade_id for tick in found]
        revisions = self._history.revisions(instrument_id, trade_ids[-1], trade_ids[0])
        if not revisions:
            return found
        return [tick._replace(revision=revisions.get(tick.trade.trade_id)) for tick in found]

    def forget(self, reader: TradeSubscription) -> None:
        """Stop feeding a reader; used by its `close`."""
        self._readers.discard(reader.instrument_id, reader)

    def close(self) -> None:
        """End all subscriptions (the node stops)."""
        self._readers.close()

    @property
    def subscriber_count(self) -> int:
        """Readers now."""
        return self._readers.count


def ticks(excerpt: Excerpt) -> list[TradeTick]:
    """The trades in an excerpt, and what was busted or corrected."""
    return [
        TradeTick(seq, excerpt.ts_ns, event)
        for seq, _, event in excerpt.records
        if isinstance(event, Print)
    ]


def _before(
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
