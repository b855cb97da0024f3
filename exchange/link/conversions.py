"""Commands that were built as messages, as fixed records where those can express them."""

from __future__ import annotations

from operator import attrgetter

from exchange.api.v1 import order_service_pb2 as pb
from exchange.link.commands import PlainOrder, PlainReplace

_order_fields = attrgetter(*PlainOrder.__struct_fields__)
_replace_fields = attrgetter(*PlainReplace.__struct_fields__[:-1], "terms.price_scaled")


def compact_order(order: pb.NewOrder) -> PlainOrder | pb.NewOrder:
    """The message itself if it has terms, a book or an expiry time."""
    if order.book or order.HasField("terms") or order.HasField("expire_time"):
        return order
    return PlainOrder(*_order_fields(order))


def compact_replace(replace: pb.ReplaceOrder) -> PlainReplace | pb.ReplaceOrder:
    """The message itself if it changes more than quantity and price."""
    if any(field.name != "price_scaled" for field, _ in replace.terms.ListFields()):
        return replace
    return PlainReplace(*_replace_fields(replace))
