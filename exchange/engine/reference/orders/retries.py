"""R10.1: answer a retried member command, or record a new one."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.book.order import IdKey, order_state
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.idempotency import RememberedOrder
from exchange.engine.reference.orders.identity import key_of
from exchange.engine.reference.origin import Origin
from exchange.engine.reference.state import State
from exchange.model.command import CancelOrder, MassCancel, NewOrder, ReplaceOrder
from exchange.model.enums import OrdStatus
from exchange.model.event import EventKind, OrderState, Repeated
from exchange.model.orders.retirement import RetiredRetry
from exchange.model.reject import RejectReason

NEVER_REMEMBERED = frozenset(
    {
        RejectReason.UNKNOWN_MEMBER,
        RejectReason.INVALID_CL_ORD_ID,
        RejectReason.DUPLICATE_CL_ORD_ID,
        RejectReason.SYMBOL_MOVED,
    }
)


def answer_repeat(
    state: State,
    out: Emitter,
    command: NewOrder | CancelOrder | ReplaceOrder | MassCancel,
    origin: Origin,
) -> bool:
    """Answer a retry with its original outcome; False if the command is no retry.

    The event has the order as it is now, the rejected order as it was, or, where no order is known,
    a state with only member and cl_ord_id.
    """
    key = member_id, cl_ord_id, _ = key_of(command)
    if known := state.remembered_orders.get(key):
        if known.fingerprint != origin.fingerprint:
            return False
        outcome, reason, order_id, refused = (
            known.outcome,
            known.reason,
            known.order_id,
            known.refused,
        )
    else:
        record = state.retired_id(*key)
        if record is None or record.fingerprint != origin.fingerprint & 0xFFFFFFFF:
            return False
        outcome, reason, order_id, refused = record.outcome, record.reason, record.ref, None
        if outcome == EventKind.REJECTED:
            if not isinstance(command, NewOrder):
                return False
            order_id, refused = 0, order_state(command, origin.session_id, OrdStatus.REJECTED.value)
    orig = getattr(command, "orig_cl_ord_id", "")
    order = state.orders.get(order_id)
    shown = order.state() if order else refused or _nameless(*key)
    if order or not order_id:
        out.emit(Repeated(outcome, reason, shown, cl_ord_id, orig))
        return True
    shown = replace(shown, order_id=order_id)
    if final := state.retired.order(member_id, order_id):
        shown = replace(shown, ord_status=final.ord_status, instrument_id=final.instrument_id)
    out.emit(RetiredRetry(outcome, reason, shown, cl_ord_id, orig))
    return True


def remember(
    state: State,
    key: IdKey,
    origin: Origin,
    outcome: tuple[EventKind, int],
    *,
    order_id: int = 0,
    orig_cl_ord_id: str = "",
    refused: OrderState | None = None,
) -> None:
    """Keep what became of a command under its client order id.

    Args:
        state: where it is kept.
        key: the client order id of the command.
        origin: whose fingerprint identifies a repeat.
        outcome: kind of the acknowledgement, and the reject or cancel reason or 0.
        order_id: the order it was about.
        orig_cl_ord_id: as the command gave it.
        refused: the refused new order.
    """
    kind, reason = outcome
    refusal = kind in {EventKind.REJECTED, EventKind.CANCEL_REJECTED}
    if refusal and (reason in NEVER_REMEMBERED or not key[1] or state.knows_id(*key)):
        return
    known = RememberedOrder(
        origin.fingerprint,
        kind.value,
        reason,
        order_id,
        orig_cl_ord_id,
        state.now_ns,
        refused,
    )
    state.put_id(key, known)
    if kind not in {EventKind.ACCEPTED, EventKind.REPLACED}:
        state.queue_id(key)


def _nameless(member_id: int, cl_ord_id: str, scope: int) -> OrderState:
    return OrderState(0, member_id, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, cl_ord_id, scope)
