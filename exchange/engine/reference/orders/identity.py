"""R10.3, R10.4: the scope of a command's client order id, and the order that an id names."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.book.order import IdKey, Order
from exchange.engine.reference.origin import Origin
from exchange.engine.reference.state import State
from exchange.model.command import CancelOrder, MassCancel, NewOrder, ReplaceOrder
from exchange.model.event import EventKind
from exchange.model.orders.identity import AMBIGUOUS, former_id_key, id_key
from exchange.model.versions.rules_version import RULES_10


def key_of(command: NewOrder | CancelOrder | ReplaceOrder | MassCancel) -> IdKey:
    """A command's own client order id."""
    return command.member_id, command.cl_ord_id, command.id_scope


def scoped[Named: (NewOrder, CancelOrder, ReplaceOrder, MassCancel)](
    state: State, command: Named, origin: Origin
) -> Named:
    """The command in its independent account's scope, unless it names another.

    A retry of what was first sent before the account became independent stays a retry, and an id
    that the member has used up to withdraw an order in flight stays used.
    """
    account = state.accounts.get(command.account_id)
    if command.id_scope or not (account and account.independent):
        return command
    if account.member_id != command.member_id:
        return command
    if known := state.remembered_orders.get(key_of(command)):
        is_retry = (
            known.fingerprint == origin.fingerprint or known.orig_cl_ord_id == command.cl_ord_id
        )
    else:
        record = state.retired_id(*key_of(command))
        is_retry = record is not None and record.fingerprint == origin.fingerprint & 0xFFFFFFFF
    return command if is_retry else replace(command, id_scope=command.account_id)


def current(state: State, order_id: int) -> Order | None:
    """The order of an id; if it has moved here, as it last arrived."""
    order = state.orders.get(order_id)
    first = order.first_order_id if order and order.first_order_id else order_id
    if order and order.leaves_qty:
        return order
    arrived = (one for one in state.names.moved.get(first, ()) if one in state.orders)
    return state.orders.get(max(arrived, default=order_id))


def own_order_id(state: State, key: IdKey) -> int:
    """The order that an id is about within its own scope; 0 if there is none."""
    known = state.remembered_orders.get(key)
    if state.rules_version < RULES_10 or (known and known.order_id):
        return known.order_id if known else 0
    record = None if known else state.retired_id(*key)
    if record and record.ref and record.outcome != EventKind.REJECTED:
        return record.ref
    by_earlier = state.names.by_earlier  # a symbol that moved here may have brought former keys
    order = state.orders.get(by_earlier(id_key(*key)) or by_earlier(former_id_key(*key)))
    return order.order_id if order and order.member_id == key[0] else 0


def resolve(state: State, key: IdKey, account_id: int) -> int:
    """The order that an id names: an order id, 0 or AMBIGUOUS.

    An id that its own scope does not know is looked up among the member's, then in all other
    scopes. There it finds only orders that the engine holds, and of the account if one is given.
    """
    member_id, name, scope = key
    if not name:
        return 0
    if (order_id := own_order_id(state, key)) or state.knows_id(*key):
        return order_id

    def permitted(other: int) -> int:
        order = state.orders.get(own_order_id(state, (member_id, name, other)))
        return order.order_id if order and account_id in {0, order.account_id} else 0

    if scope and (order_id := permitted(0)):
        return order_id
    scopes = state.names.scopes.get((member_id, name), {})
    if len(scopes) > 1:
        return 0 if account_id else AMBIGUOUS
    return permitted(next(iter(scopes))) if scopes else 0


def linked_order(state: State, order: NewOrder | Order, name: str) -> Order | None:
    """The order that a new one names as its OCO partner or its bracket's entry."""
    order_id = resolve(state, (order.member_id, name, order.id_scope), order.account_id)
    return current(state, order_id) if order_id > 0 else None
