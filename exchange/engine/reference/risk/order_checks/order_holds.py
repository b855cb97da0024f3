"""R16.10: a waiting stop that stands in for an order at another venue."""

from __future__ import annotations

import re

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.state import State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.reject import RejectReason as R

FROZEN_DETAIL = "the account is frozen until its order at another venue is booked"
_HOLD_NAME = re.compile(r"hold:([0-9]{1,18}):")


def held_order_id(name: str) -> int:
    """The order id in an obligation's name of the form hold:ID:TEXT, else 0."""
    found = _HOLD_NAME.match(name)
    return int(found[1]) if found else 0


def held_order(state: State, account_id: int, name: str) -> Order | None:
    """The account's open order that a name holds, if any."""
    order = state.orders.get(held_order_id(name))
    return order if order and order.leaves_qty and order.account_id == account_id else None


def is_held(state: State, order: Order) -> bool:
    """Whether an obligation holds the order."""
    return any(held is order for held in _held_orders(state, order.account_id))


def is_frozen(state: State, account_id: int) -> bool:
    """Whether a held order is gone, so that nothing counts the order that it stood for."""
    return None in _held_orders(state, account_id)


def has_holds_in(state: State, instrument_id: int) -> bool:
    """Whether a hold is in the instrument, or may be because its order is gone."""
    return any(
        held is None or held.instrument_id == instrument_id
        for account_id in state.risk.obligations
        for held in _held_orders(state, account_id)
    )


def frozen_reason(limits: AccountLimits, side: int) -> R:
    """A frozen account is rejected as one without funds."""
    if limits.account_type == AccountType.CASH:
        return R.INSUFFICIENT_CASH if side == Side.BUY else R.INSUFFICIENT_POSITION
    return R.INSUFFICIENT_MARGIN if limits.account_type else R.CREDIT_LIMIT_EXCEEDED


def _held_orders(state: State, account_id: int) -> list[Order | None]:
    owed = state.risk.obligations.get(account_id, ())
    return [held_order(state, account_id, name) for name, _ in owed if held_order_id(name)]
