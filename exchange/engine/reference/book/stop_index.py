"""R4.7: the index of one instrument's waiting stop orders, sorted by the prices that affect them.

A trade's price finds the stops that it triggers, and the trailing stops that it moves, in O(log n)
each. No other stop is examined. `orders/stops.py` decides what happens to them.

Invariant: each indexed stop is either listed under its stop price, or among the triggered ones.
"""

from __future__ import annotations

from collections import defaultdict
from typing import NamedTuple

from sortedcontainers import SortedList

from exchange.engine.reference.book.order import Order
from exchange.model.enums import OrderFlag, OrdType, Side, TrailUnit
from exchange.model.orders.order_limits import WHOLE_BP
from exchange.model.units import PRICE_MAX

_BUY = Side.BUY.value
_BASIS_POINTS = TrailUnit.BASIS_POINTS.value
IF_TOUCHED = frozenset({OrdType.MARKET_IF_TOUCHED.value, OrdType.LIMIT_IF_TOUCHED.value})
# The price that a stop watches, as the bits of its flags.
ON_TRADE = 0
ON_MARK = OrderFlag.TRIGGER_ON_MARK.value
ON_INDEX = OrderFlag.TRIGGER_ON_INDEX.value
TRIGGER_FLAGS = ON_MARK | ON_INDEX


def waits_for_rise(order: Order) -> bool:
    """Whether a price at or above its stop price triggers it; otherwise one at or below does."""
    return (order.side == _BUY) != (order.ord_type in IF_TOUCHED)


class TriggeredStop(NamedTuple):
    """A triggered stop order that waits for its release. These sort in release order (R4.7).

    `passed` is the distance by which the command's trades passed the stop price. It is negated, so
    that the greatest distance comes first.
    """

    passed: int
    order_id: int
    trigger_price: int


def trailed(side: int, tick_size: int, price: int, trail: int, unit: int) -> int:
    """A trailing stop's price: `trail` away from `price`, rounded to the tick further away."""
    if unit == _BASIS_POINTS:
        if side == _BUY:
            stop_price = -(-price * (WHOLE_BP + trail) // WHOLE_BP)
        else:
            stop_price = price * (WHOLE_BP - trail) // WHOLE_BP
    else:
        stop_price = price + trail if side == _BUY else price - trail
    if side == _BUY:
        return -(-stop_price // tick_size) * tick_size
    return stop_price // tick_size * tick_size


def moving_price(order: Order, tick_size: int) -> int:
    """The nearest trade price that activates a trailing stop, or moves it by a tick.

    Higher prices also move a sell, and lower ones a buy. For a buy, the result may be below 1.
    """
    terms = order.terms
    if terms.activation_price:
        return terms.activation_price
    if order.side == _BUY:
        target = terms.stop_price - tick_size
        if terms.trail_unit == _BASIS_POINTS:
            return target * WHOLE_BP // (WHOLE_BP + terms.trail)
        return target - terms.trail
    target = terms.stop_price + tick_size
    if terms.trail_unit == _BASIS_POINTS:
        return -(-target * WHOLE_BP // (WHOLE_BP - terms.trail))
    return target + terms.trail


def trigger_level(order: Order) -> int:
    """The price that triggers a stop; an unreachable one while it waits for its activation."""
    if order.terms.activation_price:
        return PRICE_MAX + 1 if order.side == _BUY else 0
    return order.terms.stop_price


class StopIndex:
    """One instrument's stop orders by stop price, and trailing ones by the price that moves them.

    Attributes:
        orders: the waiting and the triggered stops, by order id.
        triggered: the stops that wait only for their release, in release order.
    """

    __slots__ = ("_keys", "_trailing_buys", "_trailing_sells", "_waiting", "orders", "triggered")

    def __init__(self) -> None:
        self.orders: dict[int, Order] = {}
        self.triggered: SortedList = SortedList()
        # Pairs of stop price and order id, by the price source and by `waits_for_rise`.
        self._waiting: defaultdict[tuple[int, bool], SortedList] = defaultdict(SortedList)
        # Pairs of `moving_price` and order id.
        self._trailing_buys: SortedList = SortedList()
        self._trailing_sells: SortedList = SortedList()
        # Under which prices each stop is listed, so that it can be removed.
        self._keys: dict[int, tuple[int, int | None] | TriggeredStop] = {}

    def add(self, order: Order, tick_size: int) -> None:
        """Begin to watch a waiting stop."""
        order_id = order.order_id
        stop_price = trigger_level(order)
        moves_at = moving_price(order, tick_size) if order.terms.trail else None
        self.orders[order_id] = order
        self._keys[order_id] = (stop_price, moves_at)
        waiting = self._waiting[order.flags & TRIGGER_FLAGS, waits_for_rise(order)]
        waiting.add((stop_price, order_id))
        if moves_at is not None:
            trailing = self._trailing_buys if order.side == _BUY else self._trailing_sells
            trailing.add((moves_at, order_id))

    def add_triggered(self, order: Order, triggered: TriggeredStop) -> None:
        """Queue a triggered stop for its release."""
        self.orders[order.order_id] = order
        self._keys[order.order_id] = triggered
        self.triggered.add(triggered)

    def discard(self, order: Order) -> None:
        """Remove a stop. One that is not indexed is ignored."""
        order_id = order.order_id
        if self.orders.pop(order_id, None) is None:
            return
        key = self._keys.pop(order_id)
        if isinstance(key, TriggeredStop):
            self.triggered.remove(key)
            return
        stop_price, moves_at = key
        waiting = self._waiting[order.flags & TRIGGER_FLAGS, waits_for_rise(order)]
        waiting.remove((stop_price, order_id))
        if moves_at is not None:
            trailing = self._trailing_buys if order.side == _BUY else self._trailing_sells
            trailing.remove((moves_at, order_id))

    def is_triggered(self, order: Order) -> bool:
        """Whether a stop waits only for its release."""
        return isinstance(self._keys.get(order.order_id), TriggeredStop)

    def reached_by(self, price: int, source: int) -> list[Order]:
        """The waiting stops that a price from one source reaches."""
        reached_by_rise = self._waiting[source, True].irange(None, (price + 1, 0))
        reached_by_fall = self._waiting[source, False].irange((price, 0), None)
        stops = [self.orders[order_id] for _, order_id in reached_by_rise]
        stops += [self.orders[order_id] for _, order_id in reached_by_fall]
        return stops

    def take_triggered_by(self, price: int, source: int = ON_TRADE) -> list[Order]:
        """Stop watching, and return, the stops that a price from one source reaches."""
        stops = self.reached_by(price, source)
        for order in stops:
            self.discard(order)
        return stops

    def moved_by(self, price: int) -> list[Order]:
        """The trailing stops that a trade at `price` moves, by order_id."""
        ids = [order_id for _, order_id in self._trailing_buys.irange((price, 0), None)]
        ids += [order_id for _, order_id in self._trailing_sells.irange(None, (price + 1, 0))]
        return [self.orders[order_id] for order_id in sorted(ids)]
