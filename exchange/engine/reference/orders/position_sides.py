"""R18.13: the position side of a new order must fit its account's position mode."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.state import State
from exchange.model.command import NewOrder
from exchange.model.enums import OrderFlag, PositionSide
from exchange.model.orders.position_side import closes
from exchange.model.orders.terms import OrderTerms


def with_closing_flag(order: NewOrder, terms: OrderTerms) -> NewOrder:
    """An order that closes a side is reduce-only, whether or not it says so."""
    if not closes(order.side, terms.position_side):
        return order
    return replace(order, flags=order.flags | OrderFlag.REDUCE_ONLY.value)


def has_wrong_side(state: State, order: NewOrder, terms: OrderTerms) -> bool:
    """Whether an order is refused for it. The rejection's detail says why."""
    side = terms.position_side
    if not state.is_hedged(order.account_id, order.instrument_id):
        if not side:
            return False
        problem = "only the perpetuals of an account in hedge mode take a position side"
    elif not PositionSide.LONG <= side <= PositionSide.SHORT:
        problem = "the account is in hedge mode; give the position side LONG or SHORT"
    elif order.flags & OrderFlag.REDUCE_ONLY and not closes(order.side, side):
        problem = "a reduce-only order sells the LONG or buys the SHORT"
    else:
        return False
    state.perpetuals.refusal = problem
    return True
