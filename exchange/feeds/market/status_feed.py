"""Publish trading states and notices to subscribers.

States are conflated. Each reader keeps the newest NOTICES_MAX notices and is never disconnected.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable
from typing import NamedTuple, get_args

from msgspec.structs import replace

from exchange.engine.port import Engine
from exchange.feeds.market.trading_states import TradingState, TradingStates
from exchange.feeds.readers.subscription import EVERY, Subscribers
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import PhaseChanged
from exchange.model.market.auction_event import (
    AuctionExtended,
    BreakerTripped,
    ClosingPrice,
    Uncrossed,
    VolatilityInterrupted,
)
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.money.risk_event import TradeBusted, TradeCorrected

NOTICES_MAX = 1024
"""Notices that wait for one reader."""

PublicEvent = (
    PhaseChanged
    | Uncrossed
    | AuctionExtended
    | VolatilityInterrupted
    | BreakerTripped
    | ClosingPrice
    | TradeBusted
    | TradeCorrected
    | InstrumentSplit
)
"""Public events that a subscriber could not infer from the states alone."""

_NOTICE_KINDS = kinds_of(*get_args(PublicEvent))


class MarketNotice(NamedTuple):
    """A public market event, such as a halt or a bust, with its sequence number and time."""

    seq: int
    ts_ns: int
    event: PublicEvent


class StatusUpdate(NamedTuple):
    """One message of the trading status stream: instrument states and notices.

    In a `snapshot`, `states` covers every subscribed instrument; otherwise only those that changed.
    Notices are in sequence order. `conflated` means that states or notices were skipped.
    """

    snapshot: bool
    conflated: bool
    states: list[TradingState]
    notices: list[MarketNotice]


class StatusSubscription:
    """A subscription to trading status. It yields `StatusUpdate`s, starting with a snapshot.

    Args:
        instrument_ids: the instruments to follow; EVERY alone means all.
    """

    def __init__(self, feed: StatusFeed, instrument_ids: Iterable[int]) -> None:
        self.instrument_ids = frozenset(instrument_ids)
        self._feed = feed
        self._wake = asyncio.Event()
        self._wake.set()
        self._states: dict[int, TradingState] = {}
        self._notices: deque[MarketNotice] = deque()
        self._conflated = False
        self._needs_snapshot = True
        self._closed = False

    def put(self, states: Iterable[TradingState], notices: Iterable[MarketNotice]) -> None:
        """Add a batch's changes. A new state replaces an unread state of the same instrument."""
        for state in states:
            self._conflated |= state.instrument_id in self._states
            self._states[state.instrument_id] = state
        for notice in notices:
            if len(self._notices) == NOTICES_MAX:
                self._notices.popleft()
                self._conflated = True
            self._notices.append(notice)
        self._wake.set()

    def close(self) -> None:
        """End the iteration after what is pending."""
        self._closed = True
        self._wake.set()
        self._feed.forget(self)

    def __aiter__(self) -> StatusSubscription:
        return self

    async def __anext__(self) -> StatusUpdate:
        """The next update; waits for one. StopAsyncIteration after `close`."""
        await self._wake.wait()
        self._wake.clear()
        if self._closed:
            self._wake.set()
        states = [self._states[key] for key in sorted(self._states)]
        notices = list(self._notices)
        conflated = self._conflated
        self._states.clear()
        self._notices.clear()
        self._conflated = False
        if self._needs_snapshot:
            self._needs_snapshot = False
            return StatusUpdate(
                snapshot=True,
                conflated=conflated,
                states=self._feed.states_of(self.instrument_ids),
                notices=notices,
            )
        if not (states or notices):
            raise StopAsyncIteration
        return StatusUpdate(snapshot=False, conflated=conflated, states=states, notices=notices)


class StatusFeed:
    """The trading status feed: the state of every instrument, and the subscribers.

    Event loop thread only.
    """

    def __init__(self) -> None:
        self._states = TradingStates()
        self.calls = self._states.calls
        self._readers = Subscribers[StatusSubscription]()

    def load(self, engine: Engine) -> None:
        """Copy the engine's states. Called once, at start."""
        self._states.load(engine)

    def restore(self, states: list[TradingState]) -> None:
        """Load saved states. Called once, at start."""
        self._states.restore(states)

    def on_batch(self, batch: EventBatch) -> None:
        """Apply one batch and publish what it changed."""
        changed = self._states.on_batch(batch)
        if not self._readers:
            return
        notices = [
            self._notice(record.seq, batch.head.ts_ns, record.event)
            for record in batch.of_kinds(_NOTICE_KINDS)
            if isinstance(record.event, PublicEvent)
        ]
        if changed or notices:
            self._publish(changed, notices)

    def _notice(self, seq: int, ts_ns: int, event: PublicEvent) -> MarketNotice:
        if isinstance(event, BreakerTripped):  # the API reports when the reopening call starts
            start_ns = self.calls.start_ns(event.instrument_id, event.reopen_ts_ns, ts_ns)
            event = replace(event, reopen_ts_ns=start_ns)
        return MarketNotice(seq, ts_ns, event)

    def of(self, instrument_id: int) -> TradingState:
        return self._states.of(instrument_id)

    def states_of(self, instrument_ids: Iterable[int]) -> list[TradingState]:
        """The states of some instruments, or of all where EVERY is among them, by instrument."""
        sorted_ids = sorted(set(instrument_ids))
        if EVERY in sorted_ids:
            return self._states.every()
        return [self._states.of(instrument_id) for instrument_id in sorted_ids]

    def subscribe(self, instrument_ids: Iterable[int]) -> StatusSubscription:
        """Follow instruments; close the subscription when done."""
        reader = StatusSubscription(self, instrument_ids)
        for instrument_id in reader.instrument_ids:
            self._readers.add(instrument_id, reader)
        return reader

    def forget(self, reader: StatusSubscription) -> None:
        """Remove a subscription. Called by its `close`."""
        for instrument_id in reader.instrument_ids:
            self._readers.discard(instrument_id, reader)

    def close(self) -> None:
        """End all subscriptions (the node stops)."""
        self._readers.close()

    @property
    def subscriber_count(self) -> int:
        """Instruments followed, summed over the readers."""
        return self._readers.count

    def _publish(self, states: list[TradingState], notices: list[MarketNotice]) -> None:
        for reader in self._readers.of(EVERY):
            reader.put(states, notices)
        concerned = {state.instrument_id for state in states}
        concerned |= {notice.event.instrument_id for notice in notices}
        # Each subscriber is served once, so the notices of several instruments stay in order.
        readers = {
            id(reader): reader
            for instrument_id in sorted(concerned)
            for reader in self._readers.of(instrument_id)
        }
        for reader in readers.values():
            followed_ids = reader.instrument_ids
            reader.put(
                [state for state in states if state.instrument_id in followed_ids],
                [notice for notice in notices if notice.event.instrument_id in followed_ids],
            )
