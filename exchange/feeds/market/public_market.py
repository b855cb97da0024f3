"""Everything public about the market at one event, folded outside a node and saved as an image."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec

from exchange.engine.port import Engine
from exchange.feeds.market.order_books import OrderBooks
from exchange.feeds.market.order_queues import OrderQueues, saved_queues
from exchange.feeds.market.reopening_calls import ReopeningCalls
from exchange.feeds.market.status_feed import StatusFeed
from exchange.feeds.market.trading_states import TradingState, TradingStates
from exchange.feeds.readers.cadence import PublishThrottle
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch, having
from exchange.model.batches.event_scan import NATIVE_SCAN, kinds_of
from exchange.model.enums import Side
from exchange.model.event import (
    Accepted,
    AccountChanged,
    BboChanged,
    Canceled,
    CancelRejected,
    Event,
    InstrumentChanged,
    KillSwitchChanged,
    LevelChanged,
    MemberChanged,
    PhaseChanged,
    Rejected,
    Replaced,
    Requeued,
    Trade,
)
from exchange.model.money.perpetual import PerpetualChanged
from exchange.model.money.risk_event import TradeFees
from exchange.model.orders.retirement import TradesRetired
from exchange.model.versions.rules_version import RulesActivated
from exchange.model.wire.codec import encode_batch, encode_event
from exchange.model.wire.records import EVENT_KIND

_TRADING = {
    Accepted,
    Rejected,
    Replaced,
    Requeued,
    Canceled,
    CancelRejected,
    Trade,
    TradeFees,
    TradesRetired,
    LevelChanged,
    BboChanged,
}
ORDER_FLOW = kinds_of(*_TRADING)
"""Events that change no reference data, status or notice."""

NOT_TRADING = kinds_of(*(event_type for event_type in EVENT_KIND if event_type not in _TRADING))
"""A batch without any of these changes only the books."""

_REFERENCE = (
    InstrumentChanged,
    MemberChanged,
    PhaseChanged,
    KillSwitchChanged,
    PerpetualChanged,
    RulesActivated,
)
_WITH_ACCOUNTS = kinds_of(AccountChanged, *_REFERENCE)
_WITHOUT_ACCOUNTS = kinds_of(*_REFERENCE)


class MarketImage(msgspec.Struct, frozen=True):
    """A saved copy of the public market state. The default is the state before the first event.

    Attributes:
        events: encoded events that recreate instruments, names, phases, levels and call lengths.
        queues: the level 3 books; None if they were not kept.
    """

    seq: int = 0
    ts_ns: int = 0
    events: list[bytes] = []
    states: list[TradingState] = []
    queues: tuple[int, bytes] | None = (0, b"")

    @classmethod
    def of(cls, engine: Engine) -> MarketImage:
        """The image of an engine's state."""
        directory = Directory()
        books = OrderBooks()
        states = TradingStates()
        for projection in (directory, books, states):
            projection.load(engine)
        events = _recreating_events(directory, books, states.calls)
        seq = engine.next_event_seq - 1
        return cls(seq, engine.now_ns, events, _stored_states(states.every()), saved_queues(engine))


class PublicMarket:
    """A service's live copy of the public market: reference data, trading status and books.

    It has the books at levels 2 and 3. Its directory has no records, and has accounts only
    `with_accounts`.
    """

    def __init__(
        self,
        image: MarketImage,
        cadence: PublishThrottle | None = None,
        *,
        with_levels: bool = True,
        with_accounts: bool = True,
    ) -> None:
        self._with_levels = with_levels
        self._kinds = _WITH_ACCOUNTS if with_accounts else _WITHOUT_ACCOUNTS
        self.directory = Directory()
        self.books = OrderBooks(cadence)
        self.trading_status = StatusFeed()
        self.queues: OrderQueues | None = None
        if NATIVE_SCAN and image.queues is not None:
            self.queues = OrderQueues()
            self.queues.restore(image.queues)
        first_seq = max(image.seq + 1 - len(image.events), 0)
        self.apply([EventBatch(encode_batch(0, image.ts_ns, first_seq, image.events))])
        self.trading_status.restore([TradingState(*state) for state in image.states])
        self.seq = image.seq
        self.ts_ns = image.ts_ns
        self.log_index = 0

    def apply(self, batches: Sequence[EventBatch], *, with_changes: bool = True) -> bytes:
        """Fold the next batches and return their packed level 3 changes, if those are wanted."""
        if not batches:
            return b""
        self.note_position(batches[-1])
        for batch in having(batches, NOT_TRADING):
            self.directory.on_batch(batch, self._kinds)
            self.trading_status.on_batch(batch)
        if self._with_levels:
            self.books.on_batches(batches)
        if self.queues is None:
            return b""
        return self.queues.apply_all(batches, with_changes=with_changes)

    def note_position(self, last: EventBatch) -> None:
        """Set `seq`, `ts_ns` and `log_index` to the end of a batch."""
        head = last.head
        self.seq = head.last_seq
        self.ts_ns = head.ts_ns
        self.log_index = head.log_index

    def image(self) -> MarketImage:
        return self._image(self.books, self.queues.save() if self.queues else None)

    def image_without_books(self, last_reference: int) -> MarketImage:
        """The image with neither levels nor orders, for a caller that saves those in parts."""
        return self._image(OrderBooks(), (last_reference, b""))

    def _image(self, books: OrderBooks, queues: tuple[int, bytes] | None) -> MarketImage:
        states = [
            self.trading_status.of(instrument.instrument_id)
            for instrument in self.directory.instruments()
        ]
        events = _recreating_events(self.directory, books, self.trading_status.calls)
        return MarketImage(self.seq, self.ts_ns, events, _stored_states(states), queues)


def _stored_states(states: list[TradingState]) -> list[Any]:
    """Omit the fields of rules version 10 where they are unused, so that 0.2.0 can read them."""
    old_field_count = TradingState._fields.index("limit_down")
    return [state if any(state[old_field_count:]) else state[:old_field_count] for state in states]


def _recreating_events(
    directory: Directory, books: OrderBooks, calls: ReopeningCalls
) -> list[bytes]:
    events: list[Event] = [MemberChanged(1, member) for member in directory.members()]
    events += [AccountChanged(1, account) for account in directory.accounts(0)]
    for instrument in directory.instruments():
        instrument_id = instrument.instrument_id
        events.append(InstrumentChanged(1, instrument))
        events.append(PhaseChanged(instrument_id, directory.phase(instrument_id), 0, "", ""))
        for side, levels in zip(Side, books.depth(instrument_id), strict=True):
            events += [LevelChanged(instrument_id, side, *level) for level in levels]
    return [encode_event(event, 0) for event in events + calls.events()]
