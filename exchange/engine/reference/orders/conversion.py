"""R4.11: the part of a replace that changes an order's type, time in force or expiry.

The order as it would be is a `NewOrder`, so that the checks of new orders apply to it.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.stop_index import IF_TOUCHED, TRIGGER_FLAGS
from exchange.engine.reference.control.order_entry import refuse_in_session
from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.orders.contingent import is_contingent
from exchange.engine.reference.orders.reduce_only import (
    AWAITS_POSITION,
    awaits_position,
    is_sized_at_release,
    reducible,
)
from exchange.engine.reference.orders.stops import STOPS, TRAILING
from exchange.engine.reference.orders.terms_validation import is_excluded, refuse_dark_request
from exchange.engine.reference.orders.validation import PRICED, is_notional_too_large, valued_at
from exchange.engine.reference.risk.order_checks.limit_details import note_reducible
from exchange.engine.reference.risk.order_checks.pre_trade import (
    is_outside_collar,
    is_over_account_notional,
    is_over_account_qty,
)
from exchange.engine.reference.risk.order_checks.static_band_and_collar import breaks_static_band
from exchange.engine.reference.state import State
from exchange.model.command import NewOrder, ReplaceOrder
from exchange.model.enums import OrderFlag, OrdType, TimeInForce, is_number_of
from exchange.model.orders.terms import NO_TERMS, ChangedTerms, OrderTerms
from exchange.model.reject import RejectReason as R
from exchange.model.units import TIMESTAMP_MAX_NS

_RESTING = frozenset({TimeInForce.DAY, TimeInForce.GTC, TimeInForce.GTD})


def converted(order: Order, command: ReplaceOrder, changed: ChangedTerms) -> NewOrder | None:
    """The order after a replace; None if its type, time in force and expiry stay."""
    ord_type, tif = changed.ord_type or order.ord_type, changed.time_in_force or order.time_in_force
    expire_ts_ns = changed.expire_ts_ns or (order.expire_ts_ns if tif == TimeInForce.GTD else 0)
    if (ord_type, tif, expire_ts_ns) == (order.ord_type, order.time_in_force, order.expire_ts_ns):
        return None
    keeps_price = ord_type in PRICED or ord_type == order.ord_type != OrdType.PEGGED
    return NewOrder(
        *(order.member_id, order.account_id, order.instrument_id, order.side),
        *(ord_type, tif, order.stp),
        order.flags if ord_type in STOPS else order.flags & ~TRIGGER_FLAGS,
        command.order_qty or order.order_qty,
        (command.price or order.price) if keeps_price else 0,
        expire_ts_ns,
        command.cl_ord_id,
    )


def retyped_terms(order: Order, terms: OrderTerms, changed: ChangedTerms) -> OrderTerms:
    """Drop the terms that the new type does not take, or that would mean something else."""
    is_stop = changed.ord_type in STOPS
    turns = (changed.ord_type in IF_TOUCHED) != (order.ord_type in IF_TOUCHED)
    if turns or terms.activation_price or not is_stop:
        terms = replace(terms, stop_price=changed.stop_price)
    terms = replace(terms, trail=changed.trail, trail_unit=0, activation_price=0)
    if not is_stop:
        terms = replace(terms, trigger_protect_bp=0, more_flags=terms.more_flags & ~AWAITS_POSITION)
    return terms if terms != NO_TERMS else NO_TERMS


def refuse_conversion(state: State, order: Order, new: NewOrder, terms: OrderTerms) -> int:
    """Why the new type, time in force and expiry do not fit the order or the phase, or 0."""
    listing, tif = state.listings[order.instrument_id], new.time_in_force
    is_retyped = new.ord_type != order.ord_type
    if not is_number_of(TimeInForce, tif):
        return R.TIME_IN_FORCE_NOT_SUPPORTED
    reason = _refuse_type(order, new, terms) if is_retyped else 0
    flags = new.flags if is_retyped else 0
    if reason := reason or refuse_in_session(state, listing, new, terms, flags):
        return reason
    is_ahead = state.now_ns < new.expire_ts_ns <= TIMESTAMP_MAX_NS
    if not is_ahead if tif == TimeInForce.GTD else new.expire_ts_ns:
        return R.INVALID_EXPIRE_TIME
    rests = tif in _RESTING and new.ord_type != OrdType.MARKET
    if terms.parent_cl_ord_id and not rests:
        return R.INVALID_BRACKET
    if (
        is_excluded(new, replace(terms, oco_cl_ord_id=new.cl_ord_id if order.linked_id else ""))
        or (new.flags & OrderFlag.QUOTE and not rests)
        or (listing.perpetual and tif == TimeInForce.AT_THE_CLOSE)
    ):
        return R.INVALID_COMBINATION
    return refuse_dark_request(state, listing, new)


def _refuse_type(order: Order, new: NewOrder, terms: OrderTerms) -> int:
    waits = order.is_waiting or (order.is_suspended and order.terms.stop_price)
    allowed = {OrdType.LIMIT, OrdType.MARKET, *(STOPS - TRAILING if waits else ())}
    if order.ord_type == OrdType.PEGGED or new.ord_type not in allowed:
        return R.ORD_TYPE_NOT_CHANGEABLE
    if new.ord_type in PRICED and not new.price:
        return R.PRICE_REQUIRED
    if (new.ord_type in STOPS) != bool(terms.stop_price):
        return R.STOP_PRICE_NOT_ALLOWED if terms.stop_price else R.STOP_PRICE_REQUIRED
    return R.TRAIL_NOT_ALLOWED if terms.trail else 0


def refuse_converted_size(state: State, order: Order, new: NewOrder, terms: OrderTerms) -> int:
    """R8.6 and R8.7 for the whole order, which may now trade where it could not before."""
    listing = state.listings[order.instrument_id]
    if is_sized_at_release(listing, new, terms):
        return 0
    if new.flags & OrderFlag.REDUCE_ONLY and not (
        order.is_suspended or awaits_position(state, new, terms)
    ):
        room = reducible(state, order.account_id, order.instrument_id, order.side)
        if new.order_qty - order.cum_qty > room:
            note_reducible(state, listing, room, new.order_qty - order.cum_qty)
            return R.REDUCE_ONLY_WOULD_INCREASE
    case = (state, listing, new, terms)
    if new.order_qty > listing.instrument.max_order_qty or is_over_account_qty(*case):
        return R.ABOVE_MAX_ORDER_QTY
    price = valued_at(listing, new.side, new.price, terms.stop_price)
    if is_notional_too_large(listing, price, new.order_qty) or is_over_account_notional(*case):
        return R.ABOVE_MAX_ORDER_NOTIONAL
    if new.price and breaks_static_band(state, listing, new.price):
        return R.PRICE_OUT_OF_BAND
    return R.PRICE_OUTSIDE_COLLAR if is_outside_collar(*case) else 0


def convert(state: State, order: Order, new: NewOrder) -> None:
    """Change a withdrawn order. `State.keep` then sets its timer."""
    state.timers.discard(order.expire_ts_ns, TimerKind.GOOD_TILL_DATE, order.order_id)
    if order.ord_type in STOPS and not is_contingent(new.ord_type, new.flags, order.terms):
        state.unwatch(order)
    if new.ord_type != order.ord_type:
        order.worst_price = order.cap_price = 0
    order.ord_type, order.time_in_force = new.ord_type, new.time_in_force
    order.flags, order.expire_ts_ns = new.flags, new.expire_ts_ns
    order.is_waiting &= new.ord_type in STOPS
