"""R4.3, R4.8: a dry run of matching, which says how much of an incoming order would execute now.

Fill-or-kill, all-or-none and minimum quantity need it, because they execute enough or not at all.
It changes nothing. It walks the book as `matching.py` does, and counts only what would trade:

- An order of the same owner ends the walk, or is skipped if self-trade prevention cancels it (R5).
- A resting all-or-none order counts if the quantity still needed fills it whole, at a price that
  the incoming order accepts (`Approach`).
- Hidden quantity counts, also an iceberg's reserve, in the order in which it would trade (R4.5).
- An order whose OCO partner has counted does not count, as it would be canceled by then (R3.3).
- A price outside the dynamic band does not count (R7.2). The incoming order is then rejected or
  canceled without a volatility interruption, since no trade was about to print.
- A reduce-only order counts up to what is left of its account's position (R3.3).
- The walk examines a bounded number of orders, and those behind them do not count. An order that
  cannot fill costs its member nothing, so it could otherwise keep the engine busy for free.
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
"""An order that must fill whole executes against at most this many orders (R4.3)."""

_BUY = Side.BUY.value
_ALL_OR_NONE = OrderFlag.ALL_OR_NONE.value
_REDUCE_ONLY = OrderFlag.REDUCE_ONLY.value


def is_in_reach(side: int, price: int, resting_price: int) -> bool:
    """Whether an incoming order with the limit `price` accepts `resting_price`; 0 accepts any."""
    if not price:
        return True
    return resting_price <= price if side == _BUY else resting_price >= price


def bound_of(listing: Listing, incoming: Order) -> int:
    """The worst price at which an incoming order executes in continuous trading.

    That is its limit, or else its protection price (R8.7) within the static band. The band matters
    because an order that has rested since the band was elsewhere may be outside it now (R7.1).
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
    """The prices at which an incoming order can trade with resting all-or-none orders (R4.8).

    An all-or-none order may rest with a limit that crosses the displayed market. It then trades at
    the best displayed price, so that it pays no more than the market asks, and two such orders
    cannot print a price far from the market. If that price is outside the dynamic band, the order
    is skipped, because a hidden order must not interrupt trading.

    Attributes:
        side: of the incoming order.
        bound: the worst price that it accepts; 0 = any.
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
        if self.side == _BUY:
            return max(resting.price, self.displayed)
        return min(resting.price, self.displayed)

    def admits(self, whole: Order) -> bool:
        """Whether the price of a trade with this all-or-none order is acceptable."""
        price = self.price_of(whole)
        return self.band.holds(price) and is_in_reach(self.side, self.bound, price)


def approach_of(state: State, listing: Listing, side: int, bound: int) -> Approach:
    """The prices for an incoming order of this side, which must not be in the book."""
    displayed = listing.book.side(side).best_price()
    return Approach(side, bound, displayed, dynamic_band(state, listing))


def price_taken(state: State, listing: Listing, side: int, price: int, qty: int) -> int:
    """The price of the first trade that an incoming order would make; 0 if it would make none.

    Owners are ignored, because self-trade prevention acts only when two orders meet.
    """
    approach = approach_of(state, listing, side, price)
    resting = listing.book.opposite(side).next_resting(qty, approach.admits)
    if resting is None or not is_in_reach(side, price, resting.price):
        return 0
    return approach.price_of(resting)


def executable_qty(state: State, listing: Listing, incoming: Order, met_max: int = MET_MAX) -> int:
    """How much of an incoming order would execute now, against at most `met_max` orders.

    The order must be live and not in the book.
    """
    bound = bound_of(listing, incoming)
    approach = approach_of(state, listing, incoming.side, bound)
    dry_run = _DryRun(state, incoming, approach, met_max)
    for level in listing.book.opposite(incoming.side).best_first():
        if dry_run.is_over or not is_in_reach(incoming.side, bound, level.price):
            break
        # A level of only all-or-none orders may trade at another price, which `admits` checks.
        trades_at_its_price = level.queue or len(level.dark) > level.whole_count
        if trades_at_its_price and not approach.band.holds(level.price):
            break
        dry_run.walk(level)
    return incoming.leaves_qty - dry_run.unfilled_qty


def _position_of(order: Order) -> tuple[int, int]:
    """The key of the position that an order changes: its account and its side in hedge mode."""
    return order.account_id, order.terms.position_side


class _DryRun:
    """A dry run of matching one incoming order against the book, level by level."""

    def __init__(self, state: State, incoming: Order, approach: Approach, met_max: int) -> None:
        self.unfilled_qty = incoming.leaves_qty
        self.is_over = False
        self._state = state
        self._orders_left = met_max
        self._incoming = incoming
        self._approach = approach
        self._canceled_ids: set[int] = set()
        self._position_changes: Counter[tuple[int, int]] = Counter()

    def walk(self, level: Level) -> None:
        """Count a level's displayed quantity, then iceberg reserves, then hidden orders (R4.5)."""
        icebergs = []
        for resting in level.queue.values():
            self._count(resting, resting.meets_qty())
            if self.is_over:
                return
            if resting.leaves_qty > resting.meets_qty():
                icebergs.append(resting)
        for resting in icebergs:
            self._count(resting, resting.leaves_qty - resting.meets_qty())
            if self.is_over:
                return
        for resting in level.dark.values():
            self._count(resting, resting.leaves_qty)
            if self.is_over:
                return

    def _count(self, resting: Order, qty: int) -> None:
        """Count as much of `qty` of a resting order as would trade."""
        if not self._orders_left:
            self.is_over = True
            return
        self._orders_left -= 1
        if resting.order_id in self._canceled_ids:
            return
        if resting.flags & _REDUCE_ONLY:
            qty = min(qty, self._reducible(resting))
        if resting.flags & _ALL_OR_NONE and (
            qty > self.unfilled_qty or not self._approach.admits(resting)
        ):
            return
        if is_prevented(self._incoming, resting):
            self.is_over = not passes_own(self._incoming)
            return
        qty = min(qty, self.unfilled_qty)
        if not qty:
            return
        self.unfilled_qty -= qty
        self.is_over = not self.unfilled_qty
        self._canceled_ids.add(resting.linked_id)
        self._canceled_ids.add(self._incoming.linked_id)
        if self._state.reduce_only:
            sign = 1 if resting.side == _BUY else -1
            self._position_changes[_position_of(resting)] += sign * qty
            self._position_changes[_position_of(self._incoming)] -= sign * qty

    def _reducible(self, resting: Order) -> int:
        """How much a reduce-only order could still trade after the dry run's trades so far."""
        position_change = self._position_changes[_position_of(resting)]
        return reducible(
            self._state, resting.account_id, resting.instrument_id, resting.side, position_change
        )
