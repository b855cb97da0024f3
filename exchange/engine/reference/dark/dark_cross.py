"""The dark book: periodic crossing sessions at the lit midpoint.

One session; when it is held is `dark_agenda.py`'s. A session is a timer of the log: it runs while
the instrument trades continuously and its dark book is open, the first one interval after both
began. Allocation:

- Orders whose limit reaches the midpoint take part. The largest open quantity comes first, then
  time (the place in the queue); all trades are at the midpoint and have no aggressor.
- As in an uncross (R6.3) own orders are not paired with each other unless neither would prevent it
  as the incoming one; the quantity goes to the next in rank, what finds no other side stays. An
  order skips OWN_PASSED_MAX own ones at most: they cost their owner nothing, and a session of many
  would hold up everybody.
- A minimum quantity is met by the sum of the session's executions. Where the sum would be smaller,
  the order takes no part: the lowest in rank goes first, and the rest is allocated again.

DarkCrossed ends a session, also one that executed nothing. Cost: O(n log n) to rank; the allocation
is linear but for own orders that are skipped, and one that is left out costs what was given out
from its first pair on.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.self_trade import is_prevented
from exchange.engine.reference.book.trade import NO_AGGRESSOR, MatchedTrade, execute
from exchange.engine.reference.dark.dark_agenda import set_next_crossing
from exchange.engine.reference.dark.dark_book import DarkBook, least_qty
from exchange.engine.reference.dark.dark_price import midpoint
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import Listing, State
from exchange.model.market.dark import DarkCrossed

OWN_PASSED_MAX: Final = 100


class CrossedPair(NamedTuple):
    """A buy and a sell order that a dark crossing session matches, and their quantity."""

    buy: Order
    sell: Order
    qty: int


def cross(state: State, out: Emitter, listing: Listing) -> None:
    """Hold the session that is due, and put the next on the agenda."""
    dark = listing.dark
    set_next_crossing(state, listing)
    price = midpoint(state, listing)
    volume = 0
    for buy, sell, qty in allocation(dark, price) if price else ():
        execute(state, out, MatchedTrade(buy, sell, price, qty, NO_AGGRESSOR))
        volume += qty
    out.emit(DarkCrossed(dark.instrument_id, price, volume))


def allocation(dark: DarkBook, price: int) -> list[CrossedPair]:
    """Who trades with whom in a session at a price, in the order of execution."""

    def rank(order: Order) -> tuple[int, int]:
        return -order.leaves_qty, dark.places[order.order_id]

    buys, sells = sorted(dark.bids.at(price), key=rank), sorted(dark.offers.at(price), key=rank)
    given = _Allocation(buys, sells)
    while short := given.short():
        given.leave_out(max(short, key=rank))
    return given.pairs


class _Allocation:
    """Allocates a dark crossing session's quantity to one side's orders by rank.

    When an order is left out, the quantity is allocated again from there on.
    """

    def __init__(self, buys: list[Order], sells: list[Order]) -> None:
        self.pairs: list[CrossedPair] = []
        self._buys, self._sells = buys, sells
        self._place = {o.order_id: at for side in (buys, sells) for at, o in enumerate(side)}
        self._left = {o.order_id: o.leaves_qty for o in (*buys, *sells)}
        self._first_pair: dict[int, int] = {}
        self._partial: dict[int, Order] = {}
        self._beyond: dict[int, int] = {}  # from a sell that has nothing left to one further on
        self._gave_up = False  # an order passed over too many of its own
        self._give_out(0)

    def short(self) -> list[Order]:
        """The orders that were allocated something, but less than their minimum quantity."""
        return [
            order
            for order in self._partial.values()
            if order.leaves_qty - self._left[order.order_id] < least_qty(order)
        ]

    def leave_out(self, order: Order) -> None:
        """Take everything back from its first pair on, and give it out without this order.

        Where an order gave up, everything from the beginning: it has one less to pass over now.
        """
        cut = 0 if self._gave_up else self._first_pair[order.order_id]
        taken, self.pairs = self.pairs[cut:], self.pairs[:cut]
        start = 0 if self._gave_up else self._place[taken[0].buy.order_id]
        self._beyond.clear()
        self._gave_up = False
        for buy, sell, qty in taken:
            self._move(buy, qty)
            self._move(sell, qty)
            for side in (buy, sell):
                if self._first_pair.get(side.order_id, -1) >= cut:
                    del self._first_pair[side.order_id]
        self._left[order.order_id] = 0
        self._partial.pop(order.order_id, None)
        self._give_out(start)

    def _give_out(self, start: int) -> None:
        for buy in self._buys[start:]:
            place, passed = self._open_from(0), 0
            if place == len(self._sells):
                return
            while place < len(self._sells) and self._left[buy.order_id]:
                sell = self._sells[place]
                if not (is_prevented(buy, sell) or is_prevented(sell, buy)):
                    qty = min(self._left[buy.order_id], self._left[sell.order_id])
                    self._pair(CrossedPair(buy, sell, qty))
                elif (passed := passed + 1) > OWN_PASSED_MAX:
                    self._gave_up = True
                    break
                place = self._open_from(place + 1)

    def _open_from(self, start: int) -> int:
        place = start
        while place < len(self._sells) and not self._left[self._sells[place].order_id]:
            place = self._beyond.get(place, place + 1)
        if place != start:
            self._beyond[start] = place
        return place

    def _pair(self, pair: CrossedPair) -> None:
        for side in (pair.buy, pair.sell):
            self._first_pair.setdefault(side.order_id, len(self.pairs))
            self._move(side, -pair.qty)
        self.pairs.append(pair)

    def _move(self, order: Order, qty: int) -> None:
        left = self._left[order.order_id] = self._left[order.order_id] + qty
        if 0 < left < order.leaves_qty:
            self._partial[order.order_id] = order
        else:
            self._partial.pop(order.order_id, None)
