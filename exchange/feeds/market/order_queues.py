"""The level 3 book: displayed orders in their queues, folded by the native scanner."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import IntEnum
from struct import Struct
from typing import NamedTuple

from exchange.engine.port import Engine
from exchange.engine.reference.snapshot.canonical import decode_state
from exchange.model.batches.batch import EventBatch, raws_of
from exchange.model.enums import OrdStatus
from exchange.model.layout import CodecError
from exchange.native.topics import SCAN

NEEDS_NATIVE = "needs the native extension: install a C++20 compiler and rebuild Lockstep"

CHANGE = Struct("<13q")
_ORDER = Struct("<10q")
_POSITION = Struct("<7q")

# Bits that say why an open order is not displayed.
_STOP = 2
_PARKED = 4
_SUSPENDED = 8


class BookAction(IntEnum):
    """The kind of a level 3 book change. The last three touch no displayed order."""

    ADD = 1
    EXECUTE = 2
    CANCEL = 3
    CROSS_EXECUTE = 4
    PRINT = 5
    CROSS = 6
    BUST = 7


class BookChange(NamedTuple):
    """One public change to a level 3 (order by order) book.

    `reference` names a displayed order, or is 0. `order_id` links an iceberg's tranches, so an
    anonymous feed must leave it out.
    """

    seq: int
    ts_ns: int
    instrument_id: int
    action: int
    reference: int
    side: int
    price: int
    qty: int
    remaining: int
    trade_id: int
    trade_price: int
    phase: int
    order_id: int


class QueuePosition(NamedTuple):
    """A displayed order's place, from 1, in the queue at its price."""

    instrument_id: int
    account_id: int
    reference: int
    price: int
    qty: int
    position: int
    qty_ahead: int


def unpack_changes(changes: bytes) -> Iterator[BookChange]:
    """The rows of `OrderQueues.apply` or `displayed`."""
    return map(BookChange._make, CHANGE.iter_unpack(changes))


class OrderQueues:
    """The level 3 (order by order) books of all instruments. Requires `NATIVE_SCAN`."""

    def __init__(self) -> None:
        self._native = SCAN.Queues()

    def apply(self, batch: EventBatch) -> bytes:
        """Fold a batch and return its packed changes."""
        changes = self._native.apply(batch.raw)
        if changes is None:
            raise CodecError(f"the event batch of entry {batch.head.log_index} is damaged")
        return changes

    def apply_all(self, batches: Sequence[EventBatch], *, with_changes: bool = True) -> bytes:
        """Fold several batches and return their packed changes, if those are wanted."""
        count, changes = self._native.apply_all(raws_of(batches), with_changes)
        if count < len(batches):
            raise CodecError(f"the event batch of entry {batches[count].head.log_index} is damaged")
        return changes

    def displayed(self, instrument_id: int, ts_ns: int = 0) -> bytes:
        """A book as packed additions: bids, then asks, each in priority order."""
        return self._native.displayed(instrument_id, ts_ns)

    def position(self, order_id: int) -> QueuePosition | None:
        """Where an order stands; None unless it is displayed."""
        row = self._native.position(order_id)
        return QueuePosition(*_POSITION.unpack(row)) if row else None

    def save(self) -> tuple[int, bytes]:
        """The state, without the trading phases."""
        return self._native.save()

    @property
    def order_count(self) -> int:
        """How many open orders the books have."""
        return self._native.order_count()

    def save_in_parts(self, orders_per_part: int) -> tuple[int, Iterator[bytes]]:
        """As `save`, for the state now. Batches may be applied while the parts are read."""
        last_reference = self._native.begin_copy()
        return last_reference, iter(lambda: self._native.copy_some(orders_per_part), None)

    def restore(self, saved: tuple[int, bytes]) -> None:
        """Fill empty books from `save` or `saved_queues`."""
        self._native.restore(*saved)


def saved_queues(engine: Engine) -> tuple[int, bytes]:
    """An engine's open orders in the form of `OrderQueues.save`."""
    state = decode_state(engine.snapshot())
    references: dict[int, int] = {}
    rows = []
    for instrument_id, listing in state.listings.items():
        for level in (*listing.book.bids.best_first(), *listing.book.asks.best_first()):
            for order_id in level.queue:
                references[order_id] = len(references) + 1
        for order in state.open_orders.select(instrument_id=instrument_id):
            if order.is_dark():
                continue
            holds = _STOP * order.is_waiting
            holds |= _PARKED * (order.order_id in listing.book.parked)
            holds |= _SUSPENDED * (order.ord_status == OrdStatus.SUSPENDED)
            row = _ORDER.pack(
                instrument_id,
                order.order_id,
                order.account_id,
                order.side,
                order.price,
                order.leaves_qty,
                order.terms.display_qty,
                order.meets_qty(),
                holds,
                references.get(order.order_id, 0),
            )
            rows.append(row)
    return len(references), b"".join(rows)
