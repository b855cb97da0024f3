"""Held orders (R16.10): waiting stops that reserve funds for orders at another venue.

An obligation named hold:ORDER_ID:TEXT holds the stop. If the stop ends first, the account is frozen
until the obligation ends too.
"""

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
    match = _HOLD_NAME.match(name)
    return int(match[1]) if match else 0


def held_order(state: State, account_id: int, name: str) -> Order | None:
    """The account's open order that an obligation of this name holds, if any."""
    order = state.orders.get(held_order_id(name))
    return order if order and order.leaves_qty and order.account_id == account_id else None


def is_held(state: State, order: Order) -> bool:
    """Whether an obligation holds the order."""
    return any(held is order for held in _held_orders(state, order.account_id))


def is_frozen(state: State, account_id: int) -> bool:
    """Whether a held order has ended, so that nothing is reserved for the order it stood for."""
    return None in _held_orders(state, account_id)


def has_holds_in(state: State, instrument_id: int) -> bool:
    """Whether any account has a hold in an instrument, or may have because its order has ended."""
    return any(
        held is None or held.instrument_id == instrument_id
        for account_id in state.risk.obligations
        for held in _held_orders(state, account_id)
    )


def frozen_reason(limits: AccountLimits, side: int) -> R:
    """The reject reason for a frozen account: that of an account of its type without funds."""
    if limits.account_type == AccountType.CASH:
        return R.INSUFFICIENT_CASH if side == Side.BUY else R.INSUFFICIENT_POSITION
    return R.INSUFFICIENT_MARGIN if limits.account_type else R.CREDIT_LIMIT_EXCEEDED


def _held_orders(state: State, account_id: int) -> list[Order | None]:
    """The order of each of an account's holds, or None where that order has ended."""
    obligations = state.risk.obligations.get(account_id, ())
    return [held_order(state, account_id, name) for name, _ in obligations if held_order_id(name)]
