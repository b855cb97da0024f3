"""A copy of one displayed order book, kept by a client from the book stream.

Applies snapshots and level updates, in the order of the stream. Sans I/O. Invariant: after each
message it equals the displayed book of the exchange at `seq`.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.api.v1.market_data_service_pb2 import OrderBook, SubscribeOrderBookResponse
from exchange.model.enums import Phase, Side


class Level(NamedTuple):
    """A price level: its price and visible quantity in API units, and its number of orders."""

    price: int
    qty: int
    order_count: int


class BookGapError(Exception):
    """A book update does not follow the previous one; subscribe again."""


class LocalBook:
    """The displayed book of one instrument; updated in place.

    Attributes:
        symbol: instrument.
        seq: sequence number of the last event that the book includes.
        phase: trading phase; None before the first message.
        conflated: whether the newest message skipped intermediate updates.
        loads: how many snapshots it has taken; each after the first follows an interruption.
        changed: set it to a set, and the (side, price) of each updated level is added.
    """

    def __init__(self, symbol: str) -> None:
        self.symbol = symbol
        self.seq = 0
        self.phase: Phase | None = None
        self.conflated = False
        self._levels: dict[int, dict[int, Level]] = {Side.BUY: {}, Side.SELL: {}}
        self.loads = 0
        self.changed: set[tuple[int, int]] | None = None

    def apply(self, message: SubscribeOrderBookResponse) -> bool:
        """Apply a stream message; return whether the book or its phase changed.

        Raises BookGapError if a snapshot is missing or the sequence goes back.
        """
        if message.snapshot:
            self._load(message.book)
        elif not self.loads or message.seq < self.seq:
            raise BookGapError(
                f"{self.symbol}: message of seq {message.seq} after {self.seq}"
                + ("" if self.loads else ", before any snapshot")
            )
        for update in message.updates:
            side = self._levels[update.side]
            if update.qty:
                side[update.price] = Level(update.price, update.qty, update.order_count)
            else:
                side.pop(update.price, None)
        if self.changed is not None:
            self.changed.update((update.side, update.price) for update in message.updates)
        phase = Phase(message.phase) if message.phase else self.phase
        changed = message.snapshot or bool(message.updates) or phase != self.phase
        self.seq, self.phase, self.conflated = message.seq, phase, message.conflated
        return changed

    def bids(self, depth: int | None = None) -> list[Level]:
        """Buy levels, highest first; the best `depth` of them. O(n log n) in the levels."""
        return sorted(self._levels[Side.BUY].values(), reverse=True)[:depth]

    def asks(self, depth: int | None = None) -> list[Level]:
        """Sell levels, lowest first; the best `depth` of them. O(n log n) in the levels."""
        return sorted(self._levels[Side.SELL].values())[:depth]

    @property
    def best_bid(self) -> Level | None:
        """Highest buy level; None = there is none. O(n) in the levels."""
        return max(self._levels[Side.BUY].values(), default=None)

    @property
    def best_ask(self) -> Level | None:
        """Lowest sell level; None = there is none. O(n) in the levels."""
        return min(self._levels[Side.SELL].values(), default=None)

    def _load(self, book: OrderBook) -> None:
        self._levels = {
            Side.BUY: {row.price: Level(row.price, row.qty, row.order_count) for row in book.bids},
            Side.SELL: {row.price: Level(row.price, row.qty, row.order_count) for row in book.asks},
        }
        self.loads += 1
