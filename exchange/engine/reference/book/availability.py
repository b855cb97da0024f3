"""R4.3, R4.8: how much of an incoming order would execute now.

A trial that changes nothing, for what must execute whole or not at all: fill-or-kill, all-or-none,
minimum quantity. It walks the book as `matching.py` does, no further than needed, and counts only
what would really trade:

- an own order ends the walk, or is skipped where the mode cancels it (R5);
- an all-or-none order counts if what is still needed fills it whole, at a price that is in reach
  (`Approach`);
- hidden quantity counts, also an iceberg's, in the order in which it would be met (R4.5);
- an order whose OCO partner was counted does not count: it would be canceled by then (R3.3);
- a price outside the dynamic band does not count (R7.2): the order is then refused or canceled
  without an interruption, as no trade was about to print;
- a reduce-only order counts up to what is left of its account's position (R3.3);
- the walk meets so many orders at most: what lies behind them does not count. An order that fits
  nobody costs its member nothing, however often it comes.
"""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.order_book import Level
from exchange.engine.reference.book.self_trade import is_prevented, passes_own
from exchange.engine.reference.control.bands import dynamic_band
from exchange.engine.reference.orders.reduce_only import reducible
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import OrderFlag, Side
from exchange.model.market.band import Band

MET_MAX = 1_000
"""Against so many orders at most something executes whole (R4.3)."""

_BUY = Side.BUY.value
_ALL_OR_NONE = OrderFlag.ALL_OR_NONE.value
_REDUCE_ONLY = OrderFlag.REDUCE_ONLY.value


def is_in_reach(side: int, price: int, resting_price: int) -> bool:
    """Whether an incoming order trades at a resting price; its own price 0 = at any."""
    if not price:
        return True
    return resting_price <= price if side == _BUY else resting_price >= price


def bound_of(listing: Listing, incoming: Order) -> int:
    """The worst price at which an incoming order executes in continuous trading.

    That is its limit. Without one it is its reach (R8.7), and never beyond the static band: an
    order that rests since the band was elsewhere may stand outside (R7.1).
    """
    if incoming.price:
        return incoming.price
    band = listing.static_band()
    if incoming.side == _BUY:
        bound = min(incoming.cap_price or band.high, band.high)
    else:
        bound = max(incoming.cap_price, band.low)
    return listing.matching.within_band(incoming.side, bound)


class Approach(NamedTuple):
    """What an incoming order finds when it comes in: how it trades with all-or-none orders (R4.8).

    Those may wait with a limit that reaches through the displayed market. They trade at the best
    price displayed there: nobody pays more than he is asked for, and no two can print a price far
    from the market. Where that is outside the dynamic band they are passed over: what nobody sees
    interrupts no trading.

    Attributes:
        side: of the incoming order.
        bound: the worst price that it takes, 0 = any.
        displayed: the best price displayed on its own side, 0 = none.
        band: the dynamic band.
    """

    side: int
    bound: int
    displayed: int
    band: Band

    def price_of(self, resting: Order) -> int:
        """The price of a trade with a resting order."""
        if not self.displayed or not resting.flags & _ALL_OR_NONE:
            return resting.price
        best = max if self.side == _BUY else min
        return best(resting.price, self.displayed)

    def admits(self, whole: Order) -> bool:
        """Whether it trades with an all-or-none order, if it can fill that."""
        price = self.price_of(whole)
        return self.band.holds(price) and is_in_reach(self.side, self.bound, price)


def approach_of(state: State, listing: Listing, side: int, bound: int) -> Approach:
    """The approach of an order of this side that is not in the book."""
    displayed = listing.book.side(side).best_price()
    return Approach(side, bound, displayed, dynamic_band(state, listing))


def price_taken(state: State, listing: Listing, side: int, price: int, qty: int) -> int:
    """Price of the order that an incoming one of these terms would take first; 0 if none.

    Whose orders stand there does not matter: STP acts only when orders meet.
    """
    approach = approach_of(state, listing, side, price)
    resting = listing.book.opposite(side).next_resting(qty, approach.admits)
    if resting is None or not is_in_reach(side, price, resting.price):
        return 0
    return approach.price_of(resting)


def executable_qty(state: State, listing: Listing, incoming: Order, met_max: int = MET_MAX) -> int:
    """What a live incoming order that is not in the book would execute now, 0 .. leaves_qty."""
    bound = bound_of(listing, incoming)
    approach = approach_of(state, listing, incoming.side, bound)
    trial = _Trial(state, incoming, approach, met_max)
    for level in listing.book.opposite(incoming.side).best_first():
        if trial.is_over or not is_in_reach(incoming.side, bound, level.price):
            break
        is_printed = level.queue or len(level.dark) > level.whole_count
        if is_printed and not approach.band.holds(level.price):
            break
        trial.walk(level)
    return incoming.leaves_qty - trial.need


def _position_of(order: Order) -> tuple[int, int]:
    return order.account_id, order.terms.position_side


class _Trial:
    """One walk; `need` is what the incoming order still lacks."""

    def __init__(self, state: State, incoming: Order, approach: Approach, met_max: int) -> None:
        self.need = incoming.leaves_qty
        self.is_over = False
        self._state = state
        self._to_meet = met_max
        self._incoming = incoming
        self._approach = approach
        self._gone: set[int] = set()
        self._moved: Counter[tuple[int, int]] = Counter()

    def walk(self, level: Level) -> None:
        """Take what one price has, in the order of R4.1 and R4.5."""
        reserves = []
        for resting in level.queue.values():
            self._meet(resting, resting.meets_qty())
            if self.is_over:
                return
            if resting.leaves_qty > resting.meets_qty():
                reserves.append(resting)
        for resting in reserves:
            self._meet(resting, resting.leaves_qty - resting.meets_qty())
            if self.is_over:
                return
        for resting in level.dark.values():
            self._meet(resting, resting.leaves_qty)
            if self.is_over:
                return

    def _meet(self, resting: Order, qty: int) -> None:
        if not self._to_meet:
            self.is_over = True
            return
        self._to_meet -= 1
        if resting.order_id in self._gone:
            return
        if resting.flags & _REDUCE_ONLY:
            qty = min(qty, self._reducible(resting))
        if resting.flags & _ALL_OR_NONE and (qty > self.need or not self._approach.admits(resting)):
            return
        if is_prevented(self._incoming, resting):
            self.is_over = not passes_own(self._incoming)
            return
        qty = min(qty, self.need)
        if not qty:
            return
        self.need -= qty
        self.is_over = not self.need
        self._gone.add(resting.linked_id)
        self._gone.add(self._incoming.linked_id)
        if self._state.reduce_only:
            sign = 1 if resting.side == _BUY else -1
            self._moved[_position_of(resting)] += sign * qty
            self._moved[_position_of(self._incoming)] -= sign * qty

    def _reducible(self, resting: Order) -> int:
        account_id, moved = resting.account_id, self._moved[_position_of(resting)]
        return reducible(self._state, account_id, resting.instrument_id, resting.side, moved)
