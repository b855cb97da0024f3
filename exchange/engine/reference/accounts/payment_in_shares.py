"""R16.7: a covered writer that lacks the cash for a call's value sells shares to its holder."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.account_value.valuation import held_qty, value_account
from exchange.engine.reference.risk.margin_requirements.offsets import (
    delivery_weight,
    underlying_weight,
)
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import POSITION_MAX, AccountType
from exchange.model.versions.rules_version import RULES_12


class Assignment(NamedTuple):
    """Option contracts that were assigned and settled in cash, and what their writer has paid."""

    holder_id: int
    writer_id: int
    qty: int
    paid: int


class Sale(NamedTuple):
    """A covered call writer's sale of shares to the holder, in place of cash that it lacks.

    It has base units of the underlying, their price, and what the holder pays for them.
    """

    qty: int
    price: int
    amount: int


def sale_after(
    state: State, option: Listing, underlying: Listing, assignment: Assignment
) -> Sale | None:
    """The sale of one of the option's shares that ends a writer's overdraft, if it needs one.

    It is rounded up to a base unit. If the holder is a cash account that cannot pay for that, it is
    rounded down, and the holder forgoes the rest.
    """
    holder_id, writer_id, assigned, paid = assignment
    currency = option.instrument.currency
    if state.rules_version < RULES_12 or not option.is_call:
        return None
    if underlying.is_future or not underlying.is_active or underlying.is_expired(state.now_ns):
        return None
    price = valuation_price(underlying)
    value = price * underlying.scale
    if not (value and underlying.instrument.currency == currency and _is_cash(state, writer_id)):
        return None
    freed = -(-assigned * delivery_weight(option, underlying) // underlying_weight(underlying))
    cover = min(freed, held_qty(state, writer_id, underlying), POSITION_MAX)
    funds = cover * value
    if _is_cash(state, holder_id):
        funds = min(funds, _free_cash(state, holder_id, currency))
    lacking = min(-_free_cash(state, writer_id, currency), paid, funds)
    if lacking <= 0:
        return None
    qty = min(-(-lacking // value), funds // value)
    return Sale(qty, price, max(qty * value, lacking))


def _is_cash(state: State, account_id: int) -> bool:
    limits = state.risk.account_limits.get(account_id)
    return limits is not None and limits.account_type == AccountType.CASH


def _free_cash(state: State, account_id: int, currency: str) -> int:
    """What neither payables nor written puts need. Open orders give way."""
    worth = value_account(state, account_id, currency)
    _, payable = state.risk.owed(account_id, currency)
    return worth.cash - worth.secured - payable
