"""The engine's mutable order record: one object from acceptance until the order is retired.

It knows no book and no index. Code that changes an order keeps those in step through `state.py`.
Invariant (R11.2): `order_qty == cum_qty + leaves_qty` while the order is live, and
`leaves_qty == 0` exactly when it is not.
"""

from __future__ import annotations

from typing import Any

import msgspec

from exchange.errors import InvariantViolation
from exchange.model.command import NewOrder
from exchange.model.enums import OrderFlag, OrdStatus, OrdType, PegType, Side
from exchange.model.event import OrderState
from exchange.model.orders.terms import NO_TERMS, OrderTerms

_PARTIALLY_FILLED = OrdStatus.PARTIALLY_FILLED.value
_FILLED = OrdStatus.FILLED.value
_SUSPENDED = OrdStatus.SUSPENDED.value
_DARK_FLAGS = OrderFlag.HIDDEN.value | OrderFlag.ALL_OR_NONE.value | OrderFlag.DARK_BOOK.value
_ALL_OR_NONE = OrderFlag.ALL_OR_NONE.value
_MIDPOINT = PegType.MIDPOINT.value
_PEGGED = OrdType.PEGGED.value
_BUY = Side.BUY.value

IdKey = tuple[int, str, int]
"""The key of a client order id: the member id, the id's text and its scope."""


class Order(msgspec.Struct, gc=False, eq=False):
    """An accepted order in the engine: the fields of `OrderState`, and its internal state.

    Attributes:
        entry_ts_ns: time of acceptance.
        last_ts_ns: time of its last change.
        is_resting: whether it is in a queue of the book.
        terms: its special terms, or `NO_TERMS`. They are immutable, and replaced as a whole.
        shown_qty: what is left of the tranche that an iceberg displays (R4.5), else 0.
        linked_id: the id of the other live order of its OCO (R3.3), else 0.
        is_waiting: whether it is a stop that was not released yet (R4.7).
        worst_price: the price at which funds are reserved for a peg, or for an order without a
            limit (R8.11).
        cap_price: the protection price: how far an order without a limit may execute, and a peg
            may move; 0 = no bound (R8.7).
        is_day_trade: whether one of its executions today counted as a day trade (`day_trades.py`).
        held_qty, held_value: the quantity and value reserved for it now (`reservations.py`).
        budget: the most that `cum_notional` of a market buy may reach, 0 = no limit. An order with
            a budget never rests.
        parent_id: the entry whose fills this bracket exit still follows, else 0.
        is_independent: whether its account is independent. It is kept current while it is open.
    """

    order_id: int
    member_id: int
    account_id: int
    instrument_id: int
    session_id: int
    side: int
    ord_type: int
    time_in_force: int
    stp: int
    ord_status: int
    flags: int
    order_qty: int
    cum_qty: int
    leaves_qty: int
    price: int
    expire_ts_ns: int
    cum_notional: int
    cl_ord_id: str
    id_scope: int
    first_order_id: int
    source: str
    tags: str
    entry_ts_ns: int
    last_ts_ns: int
    is_resting: bool = False
    terms: OrderTerms = NO_TERMS
    shown_qty: int = 0
    linked_id: int = 0
    is_waiting: bool = False
    worst_price: int = 0
    cap_price: int = 0
    is_day_trade: bool = False
    held_qty: int = 0
    held_value: int = 0
    budget: int = 0
    parent_id: int = 0
    is_independent: bool = False

    @property
    def id_key(self) -> IdKey:
        """The key of its present client order id."""
        return self.member_id, self.cl_ord_id, self.id_scope

    @property
    def owner(self) -> tuple[int, int]:
        """Its owner for self-trade prevention: the member, and the account if independent."""
        return self.member_id, self.account_id if self.is_independent else 0

    @property
    def is_suspended(self) -> bool:
        """Whether it is a bracket exit whose entry has not executed yet."""
        return self.ord_status == _SUSPENDED

    def is_dark(self) -> bool:
        """Whether it is not displayed: hidden, all-or-none, midpoint peg, or in the dark book."""
        return bool(self.flags & _DARK_FLAGS) or self.terms.peg == _MIDPOINT

    def is_auctioned(self) -> bool:
        """Whether it takes part in an uncross (R6.3): all but all-or-none and midpoint pegs."""
        return not self.flags & _ALL_OR_NONE and self.terms.peg != _MIDPOINT

    def meets_qty(self) -> int:
        """The quantity that can trade at its place in the queue; for an iceberg, the tranche."""
        return self.shown_qty if self.terms.display_qty else self.leaves_qty

    def state(self) -> OrderState:
        """The order as events show it."""
        leaves = self.leaves_qty
        if leaves and self.order_qty != self.cum_qty + leaves:
            raise InvariantViolation("order_qty_is_cum_plus_leaves", order_id=self.order_id)
        return OrderState(
            self.order_id,
            self.member_id,
            self.account_id,
            self.instrument_id,
            self.session_id,
            self.side,
            self.ord_type,
            self.time_in_force,
            self.stp,
            self.ord_status,
            self.flags,
            self.order_qty,
            self.cum_qty,
            leaves,
            self.price,
            self.expire_ts_ns,
            self.cum_notional,
            self.cl_ord_id,
            self.id_scope,
            self.first_order_id,
            self.source,
            self.tags,
        )

    def limit(self) -> int:
        """The worst price at which it executes: its limit, or else its cap; 0 = any price."""
        return self.price or self.cap_price

    def reserved_price(self) -> int:
        """The price that its open quantity is reserved at (R8.11).

        A pegged buy keeps its whole reservation while its price is lower, as it may rise again.
        """
        if self.ord_type == _PEGGED and self.side == _BUY:
            return max(self.price, self.worst_price)
        return self.price or self.worst_price

    def open_value(self) -> int:
        """Its open quantity at the price that it is reserved at, in price units."""
        return self.leaves_qty * self.reserved_price()

    def fill(self, price: int, qty: int, now_ns: int) -> None:
        """Record an execution of `qty`, which is between 1 and `leaves_qty`, at `price`."""
        self.cum_qty += qty
        self.cum_notional += price * qty
        self.leaves_qty -= qty
        self.ord_status = _PARTIALLY_FILLED if self.leaves_qty else _FILLED
        self.last_ts_ns = now_ns


def order_state(command: NewOrder, session_id: int, ord_status: int) -> OrderState:
    """The `OrderState` of a command that became no order, such as a rejected one. Its id is 0."""
    return OrderState(
        order_id=0,
        member_id=command.member_id,
        account_id=command.account_id,
        instrument_id=command.instrument_id,
        session_id=session_id,
        side=command.side,
        ord_type=command.ord_type,
        time_in_force=command.time_in_force,
        stp=command.stp,
        ord_status=ord_status,
        flags=command.flags,
        order_qty=command.order_qty,
        cum_qty=0,
        leaves_qty=0,
        price=command.price,
        expire_ts_ns=command.expire_ts_ns,
        cum_notional=0,
        cl_ord_id=command.cl_ord_id,
        id_scope=command.id_scope,
        source=command.source,
        tags=command.tags,
    )


def order_from(state: OrderState, entry_ts_ns: int, last_ts_ns: int) -> Order:
    values: tuple[Any, ...] = *msgspec.structs.astuple(state), entry_ts_ns, last_ts_ns
    return Order(*values)
