"""Indications of interest and crossing sessions of the dark books.

Folded from anonymous `DarkIndication` events. A slow reader is disconnected and resubscribes.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.port import Engine
from exchange.feeds.readers.subscription import EVERY, LiveQueue, Subscribers
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.market.dark import DarkCrossed, DarkIndication

_PUBLISHED_KINDS = kinds_of(DarkIndication, DarkCrossed)

QUEUE_BOUND = 4_096
"""How many events a subscriber may fall behind before it is disconnected."""


class DarkBookEvent(NamedTuple):
    """An indication of interest or a dark cross, with its sequence number and time."""

    seq: int
    ts_ns: int
    event: DarkIndication | DarkCrossed


class IndicationSubscription:
    """One subscription to the dark book events of an instrument, or of all instruments (0).

    `standing` holds the indications that were active when it began.
    """

    def __init__(self, feed: IndicationFeed, instrument_id: int) -> None:
        self.instrument_id = instrument_id
        self.standing = feed.standing(instrument_id)
        self._feed = feed
        self._live = LiveQueue[DarkBookEvent](QUEUE_BOUND)

    def put(self, news: DarkBookEvent) -> None:
        self._live.put(news, news.seq)

    async def live(self) -> list[DarkBookEvent]:
        """Wait for events. Returns [] once closed; raises SlowReader after an overflow."""
        return await self._live.get()

    def close(self) -> None:
        self._live.close()
        self._feed.forget(self)


class IndicationFeed:
    """The feed of the dark books' indications of interest. Event loop thread only."""

    def __init__(self) -> None:
        self._standing: dict[tuple[int, int], DarkIndication] = {}
        self._readers = Subscribers[IndicationSubscription]()

    def load(self, engine: Engine) -> None:
        """Copy the engine's active indications. Called once, at start."""
        for view in engine.instruments():
            dark = engine.dark(view.instrument.instrument_id)
            for event in dark.indications if dark else ():
                self._standing[event.instrument_id, event.side] = event

    def on_batch(self, batch: EventBatch) -> None:
        """Apply one batch and publish its events to the subscribers."""
        for seq, _, event in batch.of_kinds(_PUBLISHED_KINDS):
            if type(event) is DarkIndication:
                key = (event.instrument_id, event.side)
                if event.qty:
                    self._standing[key] = event
                else:
                    self._standing.pop(key, None)
            elif type(event) is not DarkCrossed:
                continue
            news = DarkBookEvent(seq, batch.head.ts_ns, event)
            for followed_id in (EVERY, event.instrument_id):
                for reader in self._readers.of(followed_id):
                    reader.put(news)

    def standing(self, instrument_id: int) -> list[DarkIndication]:
        """The active indications of an instrument (0 = all), sorted by instrument and side."""
        return [
            event
            for (event_instrument_id, _), event in sorted(self._standing.items())
            if instrument_id in (EVERY, event_instrument_id)
        ]

    def subscribe(self, instrument_id: int) -> IndicationSubscription:
        """Follow an instrument, or every one (0); close the subscription when done."""
        reader = IndicationSubscription(self, instrument_id)
        self._readers.add(instrument_id, reader)
        return reader

    def forget(self, reader: IndicationSubscription) -> None:
        """Remove a subscription. Called by its `close`."""
        self._readers.discard(reader.instrument_id, reader)

    def close(self) -> None:
        """End all subscriptions (the node stops)."""
        self._readers.close()

    @property
    def subscriber_count(self) -> int:
        return self._readers.count
