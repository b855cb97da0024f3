"""Order conversion: a replace that changes an order's type, time in force or expiry."""

from __future__ import annotations

from copy import copy

from msgspec.structs import replace

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.protocols.fix.codec import FixMessage
from exchange.services.fix.application.fields.values import TRIGGER_SOURCES
from exchange.services.fix.application.translation.commands import LiveOrder, is_same_type


def conversion_terms(
    message: FixMessage, new: pb.NewOrder, order: LiveOrder, now: api.Order | None
) -> api.ChangedTerms:
    """The type, time in force and expiry that a replace changes; empty if it changes none.

    `new` is the request read as a new order, `order` is the cached order, and `now` is the full
    order if it was queried.
    """
    changed = api.ChangedTerms()
    is_untriggered = bool(now and now.is_waiting) or order.ord_status == api.ORD_STATUS_SUSPENDED
    if not is_same_type(order.ord_type, new.ord_type, waits=is_untriggered):
        changed.ord_type = new.ord_type
        changed.stop_price = new.terms.stop_price
    # In FIX 4.2, an on-close OrdType (40) states a time in force without TimeInForce (59).
    states_time_in_force = message.get(59) or new.time_in_force != api.TIME_IN_FORCE_DAY
    if states_time_in_force and new.time_in_force != order.time_in_force:
        changed.time_in_force = new.time_in_force
    if now and new.expire_time != now.expire_time:
        changed.expire_ts_ns = new.expire_time.ToNanoseconds()
    return changed


def apply_conversion(
    changed: api.ChangedTerms, order: LiveOrder, now: api.Order | None
) -> tuple[LiveOrder, api.Order | None]:
    """Copies of the order after a conversion, with which the rest of the replace is compared."""
    order = replace(
        order,
        ord_type=changed.ord_type or order.ord_type,
        time_in_force=changed.time_in_force or order.time_in_force,
    )
    now = copy(now)
    if now and changed.expire_ts_ns:
        now.expire_time.FromNanoseconds(changed.expire_ts_ns)
    if now and changed.ord_type:
        now.terms.activation_price = 0
    if now and changed.ord_type in {api.ORD_TYPE_LIMIT, api.ORD_TYPE_MARKET}:
        trigger_flags = sum(TRIGGER_SOURCES.values())
        order = replace(order, flags=order.flags & ~trigger_flags)
        now.terms.trigger_protect_bp = 0
    return order, now
