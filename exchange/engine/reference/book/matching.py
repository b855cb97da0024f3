"""R4.1, R4.2, R4.5: continuous matching.

Price, then displayed before dark, then time; executions happen at the resting order's price, best
level first, until the incoming order is done or no longer crosses; one without a price goes no
further than the static band (R7.1). It skips all-or-none orders that it cannot fill whole (R4.8).
Own orders are `self_trade.py` (R5).

What one execution changes is `trade.py`. Outside CONTINUOUS nothing matches (R2), and an
AT_THE_CLOSE order trades in the closing auction only. A trade outside the dynamic band does not
print and ends the matching (R7.2); the circuit breaker looks at the trades when the order has
finished (R7.3).
"""

from __future__ import annotations

from exchange.engine.reference.book.availability import (
    approach_of,
    bound_of,
    executable_qty,
    is_in_reach,
)
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.pro_rata import share_level
from exchange.engine.reference.book.self_trade import is_prevented, prevent_self_trade
from exchange.engine.reference.book.trade import Print, execute
from exchange.engine.reference.control.bands import interrupt, interrupts
from exchange.engine.reference.control.breaker import watch_decline
from exchange.engine.reference.control.trading_reference import call_edge
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.prices.marks import protection_price, quoted_mark
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Allocation, OrderFlag, OrdType, Phase, Side, TimeInForce
from exchange.model.versions.rules_version import RULES_12

_BUY = Side.BUY.value
_CONTINUOUS = Phase.CONTINUOUS.value
_AT_THE_CLOSE = TimeInForce.AT_THE_CLOSE.value
_ALL_OR_NONE = OrderFlag.ALL_OR_NONE.value


def match(state: State, out: Emitter, listing: Listing, incoming: Order) -> None:
    """Trade a live incoming order that is not in the book until it is done or does not cross.

    An all-or-none order trades whole or not at all (R3.3). Emits Trade, and Canceled and Restated
    of what follows, in the order in which they happen. What is left of the incoming order
    (leaves_qty > 0) is the caller's to rest or cancel.
    """
    if listing.phase != _CONTINUOUS or incoming.time_in_force == _AT_THE_CLOSE:
        return
    whole = incoming.flags & _ALL_OR_NONE
    if whole and executable_qty(state, listing, incoming) < incoming.leaves_qty:
        return
    opposite = listing.book.opposite(incoming.side)
    bound, buying = bound_of(listing, incoming), incoming.side == _BUY
    approach = approach_of(state, listing, incoming.side, bound)
    is_pro_rata = listing.instrument.allocation == Allocation.PRO_RATA
    lowest = shared_price = 0
    edge = _protection_edge(state, listing, incoming)
    while incoming.leaves_qty:
        resting = opposite.next_resting(incoming.leaves_qty, approach.admits)
        if resting is None or not is_in_reach(incoming.side, bound, resting.price):
            break
        if is_prevented(incoming, resting):
            prevent_self_trade(state, out, incoming, resting)
            continue
        price = approach.price_of(resting)
        qty = (
            _affordable_qty(listing, incoming, resting, price)
            if incoming.budget
            else incoming.leaves_qty
        )
        if not qty or interrupts(state, out, listing, price):
            break
        if not is_in_reach(incoming.side, edge, price):
            interrupt(state, out, listing, (price, quoted_mark(listing)), "price protection")
            break
        lowest = min(lowest or price, price)
        if is_pro_rata and resting.price != shared_price:
            shared_price = resting.price
            if share_level(state, out, incoming, opposite.levels[shared_price], qty):
                continue
        buy, sell = (incoming, resting) if buying else (resting, incoming)
        execute(state, out, Print(buy, sell, price, min(qty, resting.meets_qty()), incoming.side))
    if lowest:
        watch_decline(state, out, listing, lowest)


def _protection_edge(state: State, listing: Listing, incoming: Order) -> int:
    """R19.3: the price beyond which a limit order starts a call instead of trading; 0 = none."""
    if state.rules_version < RULES_12 or not incoming.price:
        return 0
    if incoming.flags & _ALL_OR_NONE or incoming.ord_type == OrdType.PEGGED:
        return 0
    edge = protection_price(listing, incoming.side)
    is_near = is_in_reach(incoming.side, edge, incoming.price)
    return 0 if is_near else call_edge(state, listing, incoming.side)


def _affordable_qty(listing: Listing, incoming: Order, resting: Order, price: int) -> int:
    lot = listing.instrument.lot_size
    qty = min(incoming.leaves_qty, (incoming.budget - incoming.cum_notional) // price // lot * lot)
    return 0 if resting.flags & _ALL_OR_NONE and qty < resting.leaves_qty else qty
