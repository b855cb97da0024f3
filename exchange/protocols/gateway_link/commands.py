"""Ordinary orders, cancels and replaces as fixed records.

They have the field names of the API's messages, and `message` gives those.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator

import msgspec
from msgspec.structs import asdict

from exchange.api.v1 import order_service_pb2 as pb

_HEAD = struct.Struct("<HBBBBBIIQqq")
"""Size, kind, side, type, time in force, STP mode, flags, id scope, order id, quantity and price.

Six texts follow, with NUL between them: id, former id, symbol, account, source and tags.
"""

_ORDER, _CANCEL, _REPLACE = 2, 3, 4  # as in OrderCommand
_SEPARATORS = 5


class PlainOrder(msgspec.Struct, gc=False):
    """A new order without terms or an expiry time, as a fixed record of the gateway link."""

    cl_ord_id: str
    symbol: str
    side: int
    ord_type: int
    time_in_force: int
    order_qty: int
    price: int
    account: str = ""
    stp_mode: int = 0
    flags: int = 0
    id_scope: int = 0
    source: str = ""
    tags: str = ""

    def message(self) -> pb.NewOrder:
        return pb.NewOrder(**asdict(self))

    def record(self) -> bytes:
        """Raises ValueError if a value does not fit."""
        return _pack(
            f"{self.cl_ord_id}\0\0{self.symbol}\0{self.account}\0{self.source}\0{self.tags}",
            *(_ORDER, self.side, self.ord_type, self.time_in_force, self.stp_mode),
            *(self.flags, self.id_scope, 0, self.order_qty, self.price),
        )


class PlainCancel(msgspec.Struct, gc=False):
    """A cancel request as a fixed record of the gateway link."""

    cl_ord_id: str
    orig_cl_ord_id: str = ""
    order_id: int = 0
    id_scope: int = 0
    account: str = ""
    symbol: str = ""
    side: int = 0

    def message(self) -> pb.CancelOrder:
        return pb.CancelOrder(**asdict(self))

    def record(self) -> bytes:
        """Raises ValueError if a value does not fit."""
        texts = f"{self.cl_ord_id}\0{self.orig_cl_ord_id}\0{self.symbol}\0{self.account}\0\0"
        return _pack(texts, _CANCEL, self.side, 0, 0, 0, 0, self.id_scope, self.order_id, 0, 0)


class PlainReplace(msgspec.Struct, gc=False):
    """A replace of quantity and price, as a fixed record of the gateway link.

    `price_scaled` is that of its `terms`.
    """

    cl_ord_id: str
    orig_cl_ord_id: str = ""
    order_id: int = 0
    id_scope: int = 0
    account: str = ""
    symbol: str = ""
    side: int = 0
    order_qty: int = 0
    price: int = 0
    price_scaled: bool = False

    def message(self) -> pb.ReplaceOrder:
        fields = asdict(self)
        if fields.pop("price_scaled"):
            fields["terms"] = {"price_scaled": True}
        return pb.ReplaceOrder(**fields)

    def record(self) -> bytes:
        """Raises ValueError if a value does not fit."""
        return _pack(
            f"{self.cl_ord_id}\0{self.orig_cl_ord_id}\0{self.symbol}\0{self.account}\0\0",
            *(_REPLACE, self.side, 0, 0, 0, self.price_scaled, self.id_scope),
            *(self.order_id, self.order_qty, self.price),
        )


PlainCommand = PlainOrder | PlainCancel | PlainReplace
AnyCommand = PlainCommand | pb.NewOrder | pb.CancelOrder | pb.ReplaceOrder | pb.MassCancel


def put_command(item: pb.OrderCommand, number: int, command: AnyCommand | pb.OrderCommand) -> None:
    """Fill in a command of a message."""
    item.request_no = number
    if isinstance(command, pb.NewOrder):
        item.submit.CopyFrom(command)
    elif isinstance(command, pb.CancelOrder):
        item.cancel.CopyFrom(command)
    elif isinstance(command, pb.ReplaceOrder):
        item.replace.CopyFrom(command)
    elif isinstance(command, PlainCommand):
        put_command(item, number, command.message())
    elif isinstance(command, pb.OrderCommand):
        item.CopyFrom(command)
    else:
        item.mass_cancel.CopyFrom(command)


def read_commands(records: bytes) -> Iterator[PlainCommand]:
    """Raises ValueError for bytes that are no records."""
    at = 0
    while at < len(records):
        if len(records) - at < _HEAD.size:
            raise ValueError("a command record is cut off")
        size, kind, side, ord_type, tif, stp, flags, scope, order_id, qty, price = (
            _HEAD.unpack_from(records, at)
        )
        if at + size > len(records):
            raise ValueError("a command record is cut off")
        texts = records[at + _HEAD.size : at + size].decode()
        key, former, symbol, account, source, tags = texts.split("\0")
        at += size
        if kind == _ORDER:
            terms = side, ord_type, tif, qty, price
            yield PlainOrder(key, symbol, *terms, account, stp, flags, scope, source, tags)
        elif kind == _CANCEL:
            yield PlainCancel(key, former, order_id, scope, account, symbol, side)
        elif kind == _REPLACE:
            target = former, order_id, scope, account, symbol, side
            yield PlainReplace(key, *target, qty, price, bool(flags))
        else:
            raise ValueError(f"no command record has the kind {kind}")


def _pack(texts: str, *numbers: int) -> bytes:
    if texts.count("\0") != _SEPARATORS:
        raise ValueError("a text has a NUL character")
    raw = texts.encode()
    try:
        return _HEAD.pack(_HEAD.size + len(raw), *numbers) + raw
    except struct.error as error:
        raise ValueError(str(error)) from None


def message_of(commands: Iterable[AnyCommand], first_no: int) -> bytes:
    """A serialized OrderSessionRequest."""
    message = pb.OrderSessionRequest()
    for number, command in enumerate(commands, first_no):
        put_command(message.commands.add(), number, command)
    return message.SerializeToString()
