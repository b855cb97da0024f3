"""Commands and events for orders, ids and trades that have left the engine (rules version 9).

The engine keeps its most recent finished work in full. Older work is retired: a client order id
shrinks to a `RetiredId`, and orders and trades live on in the event index only.
"""

from __future__ import annotations

from typing import Final

import msgspec

from exchange.model.orders.order_state import OrderState
from exchange.model.orders.terms import OrderTerms
from exchange.model.orders.trade_record import TradeRecord

HORIZON_S_MAX: Final = 86_400
RECENT_MAX: Final = 1_000_000


class IdWindow(msgspec.Struct, frozen=True, gc=False):
    """How many finished orders and client order ids the engine remembers, to detect retries.

    Attributes:
        ids_per_member: retired ids of one member beyond which the oldest expire.
        horizon_s: no id expires within this time of its last activity, also across a day end.
        recent: ids kept in full with their finished orders; a quarter as many trades.
    """

    ids_per_member: int
    horizon_s: int
    recent: int


DEFAULT_WINDOW: Final = IdWindow(ids_per_member=5_000_000, horizon_s=300, recent=32_768)


class SetIdWindow(msgspec.Struct, frozen=True, gc=False):
    """Command to set how many finished orders the engine remembers; 0 keeps a field's value."""

    window: IdWindow
    request_id: str
    operator: str


class RecallTrade(msgspec.Struct, frozen=True, gc=False):
    """Command: bring a retired trade back for a bust. Sent by the node; it has no events."""

    record: TradeRecord


class RecallOrder(msgspec.Struct, frozen=True, gc=False):
    """Command: bring a retired order back for a bust. Sent by the node; it has no events."""

    order: OrderState
    entry_ts_ns: int
    last_ts_ns: int
    terms: OrderTerms


class IdWindowChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: how many finished orders and client order ids the engine remembers has changed."""

    window: IdWindow


class RetiredRetry(msgspec.Struct, frozen=True, gc=False):
    """Event: a retried command names a finished order that has left the engine's memory.

    It is like `Repeated`, but `order` has only its ids and its status.

    The node answers the sender with a `Repeated` that it completes from the event index.
    """

    outcome: int
    reason: int
    order: OrderState
    cl_ord_id: str
    orig_cl_ord_id: str


class TradesRetired(msgspec.Struct, frozen=True, gc=False):
    """Event: consecutive trades leave the engine's memory. Nothing about them changes."""

    first_trade_id: int
    trades: tuple[TradeRecord, ...]


RetirementCommand = SetIdWindow | RecallTrade | RecallOrder
RetirementEvent = IdWindowChanged | RetiredRetry | TradesRetired
