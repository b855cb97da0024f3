"""Convert commands between messages and fixed records."""

from __future__ import annotations

from operator import attrgetter

from exchange.api.v1 import order_service_pb2 as pb
from exchange.protocols.gateway_link.commands import PlainOrder, PlainReplace

AnyOrder = PlainOrder | pb.NewOrder

_order_fields = attrgetter(*PlainOrder.__struct_fields__)
_replace_fields = attrgetter(*PlainReplace.__struct_fields__[:-1], "terms.price_scaled")


def order_message(order: AnyOrder) -> pb.NewOrder:
    """An order as a message, which has terms."""
    return order.message() if isinstance(order, PlainOrder) else order


def compact_order(order: AnyOrder) -> AnyOrder:
    """The message itself if it has terms, a book or an expiry time."""
    if isinstance(order, PlainOrder):
        return order
    if order.book or order.HasField("terms") or order.HasField("expire_time"):
        return order
    return PlainOrder(*_order_fields(order))


def compact_replace(replace: pb.ReplaceOrder) -> PlainReplace | pb.ReplaceOrder:
    """The message itself if it changes more than quantity and price."""
    if any(field.name != "price_scaled" for field, _ in replace.terms.ListFields()):
        return replace
    return PlainReplace(*_replace_fields(replace))
