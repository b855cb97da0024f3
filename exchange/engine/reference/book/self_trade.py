"""R5: self-trade prevention.

It acts when an incoming order is about to trade with a resting order of the same owner. The
incoming order's mode decides what happens:

| mode                 | what happens                                                           |
|----------------------|------------------------------------------------------------------------|
| ALLOW                | they trade                                                             |
| CANCEL_INCOMING      | the rest of the incoming order is canceled; matching ends              |
| CANCEL_RESTING       | the resting order is canceled; matching goes on                        |
| CANCEL_BOTH          | the resting order, then the rest of the incoming one are canceled      |
| DECREMENT_AND_CANCEL | the smaller is canceled, then the larger is restated: order_qty and    |
|                      | leaves less by as much, place kept; equal: both canceled, resting first |

The owner is an independent account, or else the member with its other accounts. If the incoming
order names an `stp_group`, only that owner's orders in the same group count. A group never includes
another member's orders, because each member chooses its own numbers.

The two orders of an OCO never trade with each other, whatever their mode. Between them, ALLOW acts
as CANCEL_RESTING.
"""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.state import State
from exchange.model.enums import CancelReason, StpMode
from exchange.model.event import Restated

_ALLOW = StpMode.ALLOW.value
_STP = CancelReason.SELF_TRADE_PREVENTION


def is_prevented(incoming: Order, resting: Order) -> bool:
    """Whether self-trade prevention keeps these two orders from trading with each other."""
    if incoming.owner != resting.owner:
        return False
    if incoming.linked_id == resting.order_id:
        return True
    if incoming.stp == _ALLOW:
        return False
    group = incoming.terms.stp_group
    return not group or group == resting.terms.stp_group


def passes_own(incoming: Order) -> bool:
    """Whether a prevented self-trade cancels only the resting order, so that matching goes on."""
    return incoming.stp in (_ALLOW, StpMode.CANCEL_RESTING)


def prevent_self_trade(state: State, out: Emitter, incoming: Order, resting: Order) -> None:
    """Cancel or decrement the two orders, as the incoming order's mode says."""
    match incoming.stp:
        case StpMode.CANCEL_INCOMING:
            cancel(state, out, incoming, _STP)
        case StpMode.ALLOW | StpMode.CANCEL_RESTING:
            cancel(state, out, resting, _STP)
        case StpMode.CANCEL_BOTH:
            cancel(state, out, resting, _STP)
            cancel(state, out, incoming, _STP)
        case _:
            _decrement(state, out, incoming, resting)


def _decrement(state: State, out: Emitter, incoming: Order, resting: Order) -> None:
    """Cancel the smaller order, and reduce the larger one by its quantity."""
    surplus = incoming.leaves_qty - resting.leaves_qty
    if not surplus:
        cancel(state, out, resting, _STP)
        cancel(state, out, incoming, _STP)
        return
    smaller, larger = (resting, incoming) if surplus > 0 else (incoming, resting)
    qty = smaller.leaves_qty
    cancel(state, out, smaller, _STP)
    state.lower(larger, qty)
    out.emit(Restated(_STP.value, larger.state()))
