"""Turn a recorded market into orders for a venue, simulated or running.

The mirror keeps the book as it was recorded and never reads the venue. A recorded execution
becomes an immediate-or-cancel order, so the engine decides whether a strategy's order is ahead.
native/auxiliary/replay/mirror.hpp does the same for a backtest.
"""

from __future__ import annotations

from decimal import Decimal
from itertools import count, takewhile
from typing import Any, Protocol

import msgspec

from exchange.backtest import messages as m
from exchange.backtest.messages import ADD, ASK, BID, EXECUTE, REDUCE

MAKER, TAKER = "replay-book", "replay-flow"
"""The members that own the recorded resting orders and the recorded aggressors."""
ORDERS_PER_ACCOUNT = 150
"""An account can have 200 orders in a perpetual, so a recorded book takes several."""
UNLIMITED = Decimal(10**15)
"""The margin of each of them."""
_NO_ASK = 1 << 200


class MirrorTarget(Protocol):
    """Where a book mirror sends the orders of one instrument: a simulated or running venue.

    Numbers are in the units of messages. A finished order may be named again.
    """

    def place(self, side: int, price: int, qty: int, flags: str | None = None) -> Any:
        """Enter a resting order, and return a handle for it."""

    def resize(self, handle: Any, total: int) -> Any:
        """Lower an order's total quantity, and return its handle."""

    def cancel(self, handle: Any) -> object:
        """Cancel an order."""

    def take(self, side: int, price: int, qty: int) -> None:
        """Trade against the orders of a side, up to a price."""

    def report(self, side: int, price: int, qty: int) -> None:
        """Note a recorded trade against a side."""

    def set_open(self, *, is_open: bool) -> None:
        """Halt or resume trading."""


class UserOrders(Protocol):
    """A book mirror's view of the users' own orders, which rest among the recorded ones."""

    def rest_at(self, side: int, price: int) -> bool:
        """Whether there are any at a price."""

    def requeue(self, side: int, price: int) -> None:
        """Move those at a price to the back of its queue."""


class _MirroredOrder(msgspec.Struct, gc=False):
    """A recorded order that the mirror has placed at the venue.

    `total` is the order quantity at the venue, which includes what has traded.
    """

    side: int
    price: int
    left: int
    total: int
    handle: Any = None


class BookMirror:
    """Reproduces one instrument's recorded order book and trades as orders at a venue.

    While the recording is halted or crossed, so is the venue, and new orders wait here.

    Attributes:
        unknown: how many messages named an order that the recording never showed.
        last_price: of the last recorded trade or bar.
    """

    def __init__(
        self, venue: MirrorTarget, contract: m.Contract, guests: UserOrders | None = None
    ) -> None:
        self._venue, self._tick = venue, int(contract.tick * m.ONE)
        self._orders: dict[int, _MirroredOrder] = {}
        self._levels: dict[int, dict[int, dict[int, _MirroredOrder]]] = {BID: {}, ASK: {}}
        self._best = {BID: 0, ASK: _NO_ASK}  # may be a level that has gone; see `best`
        self._guests = guests
        self._gone = {BID: 0, ASK: _NO_ASK}  # the level that was removed last
        self._anonymous = count(-1, -1)
        self._waiting: dict[int, _MirroredOrder] = {}
        self._fills: dict[int, int] = {}
        self._is_halted = False
        self.is_open = True
        self.unknown = self.last_price = 0
        self._lot = int(contract.lot * m.ONE)
        self._snapshot: list[m.Message] | None = None
        self._has_book = False

    def apply(self, message: m.Message) -> None:
        """Follow one message."""
        _, kind, reference, side, price, qty, _ = message
        order = self._orders.get(reference)
        if kind in m.TRADES and qty:
            self.last_price = price
            self._venue.report(side, price, qty)
        if self._snapshot is not None and kind in {ADD, m.LEVEL}:
            self._snapshot.append(message)
        elif kind == ADD:
            self._set_order(reference, side, price, qty)
        elif kind == REDUCE and order is not None:
            self._reduce(reference, order, qty)
        elif kind == EXECUTE and order is not None:
            self._execute(reference, order, qty)
        elif kind == m.FILL and order is not None:
            self._fills[reference] = self._fills.get(reference, 0) + qty
        else:
            self._apply_unnamed(kind, side, price, qty)
        if not self.is_open and not self._is_halted and self.best(BID) < self.best(ASK):
            self._reopen()

    def ignore_unsided_trades(self) -> None:
        """Let a trade without an aggressor fill no order, even if the data has no book."""
        self._has_book = True

    def best(self, side: int) -> int:
        """The best recorded price; beyond every price if the side is empty."""
        levels = self._levels[side]
        if self._best[side] not in levels:
            found = self._best[side] + (-self._tick if side == BID else self._tick)
            if found not in levels:
                found = max(levels, default=0) if side == BID else min(levels, default=_NO_ASK)
            self._best[side] = found
        return self._best[side]

    def midpoint(self) -> int:
        """Of the recorded book; 0 if it has none or does not trade."""
        bid, ask = self.best(BID), self.best(ASK)
        return (bid + ask) // 2 if self.is_open and bid and ask != _NO_ASK else 0

    def lone_price(self) -> int:
        """The best price of a book that has only one side; otherwise 0."""
        sides = [side for side, levels in self._levels.items() if levels]
        return self.best(sides[0]) if len(sides) == 1 else 0

    def _apply_unnamed(self, kind: int, side: int, price: int, qty: int) -> None:
        if kind == m.LEVEL:
            self._set_level(side, price, qty)
        elif kind == m.TRADE:
            self._clear(side, price + (1 if side == BID else -1))
            for reference, order in list(self._levels[side].get(price, {}).items()):
                if taken := min(qty, order.left):
                    qty -= taken
                    self._execute(reference, order, taken)
            self._trade_rest(side, price, qty)
        elif kind == m.HIDDEN:
            self._execute_fills(side, price)
            self._trade_undisplayed(side or BID * (not self._has_book), price, qty)
        elif kind == m.CLEAR:
            self._clear(BID, 0)
            self._clear(ASK, _NO_ASK)
        elif kind in {m.HALT, m.RESUME}:
            self._is_halted = kind == m.HALT
            if self._is_halted:
                self._close()
        elif kind == m.SNAPSHOT:
            self._snapshot = []
        elif kind == m.SNAPSHOT_END and self._snapshot is not None:
            rows, self._snapshot = self._snapshot, None
            self._apply_snapshot(rows)
        elif kind in m.BARS and side:  # only on a running venue; a backtest walks its bars
            self.last_price = price
            lots = -(qty // self._lot // -len(m.BARS))
            self._trade_undisplayed(side, price, lots * self._lot)
        elif kind in {REDUCE, EXECUTE, m.FILL}:
            self._apply_to_older(kind, side, price, qty)

    def _apply_to_older(self, kind: int, side: int, price: int, qty: int) -> None:
        """An order from before the recording is part of its level's first quantity."""
        level = self._levels.get(side, {}).get(price, {})
        older = list(takewhile(lambda pair: pair[0] < 0, level.items()))
        self.unknown += not older
        for reference, order in older:
            if taken := qty if order is older[-1][1] else min(qty, order.left):
                qty -= taken
                (self._execute if kind == EXECUTE else self._reduce)(reference, order, taken)

    def _apply_snapshot(self, rows: list[m.Message]) -> None:
        """Change only what differs, so that other orders keep their places in the queues."""
        kept = {(x[3], x[4], x[2] if x[1] == ADD else None) for x in rows if x[5]}
        for side, levels in self._levels.items():
            for price in sorted(levels, reverse=side == BID):
                level = levels[price]
                for reference, order in list(level.items()):
                    if (side, price, None) in kept:  # its id may be used again
                        del self._orders[reference], level[reference]
                        name = next(self._anonymous)
                        self._orders[name] = level[name] = order
                    elif (side, price, reference) not in kept:
                        self._reduce(reference, order, order.left)
        for _, kind, reference, side, price, qty, _ in rows:
            if kind == ADD:
                self._set_order(reference, side, price, qty)
            else:
                self._set_level(side, price, qty)

    def _set_order(self, reference: int, side: int, price: int, qty: int) -> None:
        if order := self._orders.get(reference):
            if order.price == price and order.side == side and qty <= order.left:
                self._reduce(reference, order, order.left - qty)
                return
            self._reduce(reference, order, order.left)
        if qty:
            self._add(reference, side, price, qty)

    def _add(self, reference: int, side: int, price: int, qty: int) -> None:
        self._has_book = True
        order = self._orders[reference] = _MirroredOrder(side, price, qty, qty)
        level = self._levels[side].get(price)
        if level is not None:
            level[reference] = order
        else:
            self._levels[side][price] = {reference: order}
            best = self._best
            best[side] = max(best[BID], price) if side == BID else min(best[ASK], price)
            if best[BID] >= best[ASK] and self.best(BID) >= self.best(ASK):
                self._close()
        if self.is_open:
            order.handle = self._venue.place(side, price, qty)
        else:
            self._waiting[id(order)] = order

    def _reduce(self, reference: int, order: _MirroredOrder, qty: int) -> None:
        if qty < order.left:
            order.left -= qty
            order.total -= qty
            if qty and order.handle is not None:
                order.handle = self._venue.resize(order.handle, order.total)
            return
        levels = self._levels[order.side]
        level = levels[order.price]
        del self._orders[reference], level[reference]
        if not level:
            del levels[order.price]
            self._gone[order.side] = order.price
        if order.handle is None:
            del self._waiting[id(order)]
        else:
            self._venue.cancel(order.handle)

    def _execute(self, reference: int, order: _MirroredOrder, qty: int) -> None:
        """What exceeds the order's displayed quantity came from its reserve."""
        if not qty:
            return
        side, price, shown = order.side, order.price, min(qty, order.left)
        is_next = price == self.best(side) and reference == next(iter(self._levels[side][price]))
        if not (self.is_open and is_next):
            self._trade_undisplayed(side, price, qty)
            self._reduce(reference, order, shown)
            return
        self._venue.take(side, price, shown)
        if shown < order.left:
            order.left -= shown
        else:
            self._reduce(reference, order, shown)
            self._trade_undisplayed(side, price, qty - shown)

    def _execute_fills(self, side: int, price: int) -> None:
        """In the order of the queue: CME, for one, lists an iceberg last."""
        fills, self._fills = self._fills, {}
        if len(fills) > 1:
            queue = self._levels.get(side, {}).get(price, ())
            fills = {x: fills[x] for x in queue if x in fills} | fills
        for reference, qty in fills.items():
            if order := self._orders.get(reference):
                self._execute(reference, order, qty)

    def _trade_rest(self, side: int, price: int, qty: int) -> None:
        """The part of a trade that its level did not show.

        A running venue has only its own trades on its tape. There, the opposite orders that a
        lagging book still has at that price step aside for it.
        """
        other, sign = BID + ASK - side, 1 if side == BID else -1
        is_blocked = sign * self.best(other) <= sign * price and not price % self._tick
        if self._guests or not (qty and is_blocked and self.is_open):
            self._trade_undisplayed(side, price, qty)
            return
        levels = (v for k, v in self._levels[other].items() if sign * k <= sign * price)
        aside = [order for level in levels for order in level.values()]
        for order in aside:
            self._venue.cancel(order.handle)
        self._cross(side, price, qty)
        for order in aside:
            order.handle, order.total = (
                self._venue.place(other, order.price, order.left),
                order.left,
            )

    def _cross(self, side: int, price: int, qty: int) -> None:
        handle = self._venue.place(side, price, qty, "hidden")
        self._venue.take(side, price, qty)
        self._venue.cancel(handle)

    def _trade_undisplayed(self, side: int, price: int, qty: int) -> None:
        """Offer a trade to those orders that are priced better than every recorded one."""
        if not (qty and side and self.is_open):
            return
        tick, bid, ask = self._tick, self.best(BID), self.best(ASK)
        guests = self._guests if not bid and ask == _NO_ASK else None
        if guests and (price % tick or guests.rest_at(BID, price) or guests.rest_at(ASK, price)):
            self._venue.take(BID, price - price % tick + tick, qty)  # the queue is unknown
            if limit := price + -price % tick - tick:
                self._venue.take(ASK, limit, qty)
        elif bid < price < ask and not price % tick:
            self._cross(side, price, qty)
        elif side == BID:
            self._venue.take(side, max(price + -price % tick, bid + tick), qty)
        elif limit := min(price - price % tick, ask - tick):
            self._venue.take(side, limit, qty)

    def _set_level(self, side: int, price: int, qty: int) -> None:
        """Quantity joins a level at its back, and leaves from its back."""
        level = self._levels[side].get(price, {})
        excess = sum(order.left for order in level.values()) - qty
        if excess < 0:
            if not level and self.is_open:  # feeds omit the removal of levels that were crossed
                self._clear(BID + ASK - side, price)
            self._add(next(self._anonymous), side, price, -excess)
            if not level and (price < self._gone[BID] if side == BID else price > self._gone[ASK]):
                self._reveal(side, price)
        while excess > 0:
            reference, order = next(reversed(level.items()))
            taken = min(excess, order.left)
            excess -= taken
            self._reduce(reference, order, taken)

    def _reveal(self, side: int, price: int) -> None:
        """A new deepest level may have been there all along, beyond the depth of the data."""
        guests, deepest = self._guests, min if side == BID else max
        if not (guests and self.is_open and guests.rest_at(side, price)):
            return
        if price == deepest(self._levels[side]):
            guests.requeue(side, price)

    def _clear(self, side: int, price: int) -> None:
        """Remove the levels at a price and better."""
        levels, sign = self._levels[side], 1 if side == BID else -1
        if sign * self.best(side) >= sign * price:
            prices = sorted((x for x in levels if sign * x >= sign * price), reverse=side == BID)
            for level in [levels[one] for one in prices]:
                for reference, order in list(level.items()):
                    self._reduce(reference, order, order.left)

    def _close(self) -> None:
        if self.is_open:
            self.is_open = False
            self._venue.set_open(is_open=False)

    def _reopen(self) -> None:
        self.is_open = True
        self._venue.set_open(is_open=True)
        for order in self._waiting.values():
            order.handle = self._venue.place(order.side, order.price, order.left)
        self._waiting.clear()
