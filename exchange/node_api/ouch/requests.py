"""Inbound OUCH messages as command records, without I/O.

A value that the exchange does not support becomes one that the engine rejects. Every reply thus
comes from the log, and any node can replay it.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable
from typing import NamedTuple

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.command import (
    CancelOrder,
    NewOrder,
    NewOrderWithTerms,
    ReplaceOrder,
    ReplaceOrderWithTerms,
)
from exchange.model.enums import OrderFlag, OrdType, TimeInForce
from exchange.model.notation.nasdaq_limits import PRICE_UNIT, price_refusal
from exchange.model.orders.terms import NOTHING_CHANGED, ChangedTerms, OrderTerms
from exchange.model.units import NS_PER_S
from exchange.model.venue.editions import default_of
from exchange.model.wire.codec import encode_command
from exchange.native.topics import CODEC
from exchange.node_api.ouch.changes import OuchRefusal, Shape, is_invalid, shape_of, time_in_force
from exchange.node_api.ouch.shared_tokens import SHARED
from exchange.node_api.ouch.templates import Templates
from exchange.protocols import ouch as m
from exchange.protocols.soupbintcp import SoupError, quoted

UNSUPPORTED = int(OrderFlag.TRIGGER_ON_MARK | OrderFlag.TRIGGER_ON_INDEX)
"""Flags that every rules version rejects, so that an unknown display gets a numbered answer."""

_UNUSUAL: Shape = (0, 0)
"""No Replace repeats this shape, so each is compared with its order."""


class Reduction(NamedTuple):
    """An OUCH partial cancel or modify, which needs the order's present state."""

    token: bytes
    shares: int
    reply: str


class OuchRequestDecoder:
    """Translates one session's inbound OUCH messages into engine commands.

    Args:
        renamed: the present ids of reduced orders, by token.
        on_wrong_shard: gets the name and endpoints of the shard of an order that will be rejected.

    Attributes:
        template: the record of an Enter Order; clear it when reference data changes.
        is_strict: as `ouch.strict`; set it before the first message.
        shapes: of the orders that it has translated and that may rest.
        cancels: so far; it numbers their request ids, which start with `cancel_prefix`.
    """

    def __init__(
        self,
        port: m.OuchPort,
        session_id: int,
        directory: Directory,
        renamed: dict[bytes, str],
        *,
        native: bool,
        on_wrong_shard: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._on_wrong_shard = on_wrong_shard
        self._port, self.session_id, self._directory = port, session_id, directory
        self._renamed = renamed
        self.is_strict = False
        self.shapes: set[Shape] = set()
        self.cancels, self.cancel_prefix = 0, f"{m.CANCEL_PREFIX}{session_id}-"
        self.template = Templates(self._template)
        self._native = CODEC.ouch_orders if native else None

    def orders(self, data: bytes | bytearray, limit: int) -> tuple[int, bytes, int]:
        """Natively frame the plain limit orders that `data` starts with: bytes, records, count."""
        if self._native is None:
            return 0, b"", 0
        return self._native(data, limit, self._port.prefix, self.template)

    def translate(
        self,
        message: bytes,
        now_ns: int,
        order_id: int = 0,
        changed: ChangedTerms = NOTHING_CHANGED,
    ) -> bytes | Reduction:
        """Any one message. Raises SoupError if it is malformed.

        `order_id` names an order that another interface has renamed. `changed` is what a
        Replace changes besides shares and price.
        """
        kind, port, session_id = message[:1], self._port, self.session_id
        if kind not in m.SIZES:
            raise SoupError(f"unknown OUCH 4.2 message type {quoted(kind)}; expected O, U, X or M")
        if len(message) not in m.SIZES[kind]:
            raise SoupError(
                f"message {quoted(kind)} has {len(message)} bytes, not {m.SIZES[kind][0]}"
            )
        if kind == b"O":
            return encode_command(self._enter(message, now_ns), session_id)
        target = self.present_id(message[1 : 1 + m.TOKEN_BYTES])
        if kind == b"U":
            _, token, shares, price, *_ = m.REPLACE.unpack(message)
            units = -1 if price in {0, m.MARKET_PRICE} else price * PRICE_UNIT  # 0 would keep it
            units *= changed.ord_type != OrdType.MARKET
            change = ReplaceOrder(
                port.member_id, order_id, shares or -1, units, port.id_of(token), target
            )
            if changed == NOTHING_CHANGED:
                return encode_command(change, session_id)
            self.shapes.add(_UNUSUAL)
            return encode_command(ReplaceOrderWithTerms(change, changed), session_id)
        token, *_, shares = (m.CANCEL if kind == b"X" else m.MODIFY).unpack(message)
        if shares:
            return Reduction(token, shares, "C" if kind == b"X" else "M")
        return self.cancel(order_id, target)

    def cancel(self, order_id: int, target: str = "") -> bytes:
        """The record that cancels an order, named by its id or its client order id."""
        self.cancels += 1
        request_id = f"{self.cancel_prefix}{self.cancels}"
        command = CancelOrder(self._port.member_id, order_id, request_id, target)
        return encode_command(command, self.session_id)

    def present_id(self, token: bytes) -> str:
        """The client order id under which the engine knows a token."""
        return self._renamed.get(token) or self._port.id_of(token)

    def reduce(self, wanted: Reduction, order_qty: int, order_id: int = 0) -> bytes:
        """The record that reduces an order from its present quantity."""
        port, target = self._port, self.present_id(wanted.token)
        new_id = port.reduced_id(wanted.token, wanted.reply, order_qty)
        change = ReplaceOrder(port.member_id, order_id, wanted.shares, 0, new_id, target)
        return encode_command(change, self.session_id)

    def refuse(self, message: bytes, refusal: OuchRefusal, order_id: int = 0) -> bytes:
        """The record of a replace that the engine rejects, and whose id says what to answer.

        Under `nasdaq_replace` an invalid Replace keeps its plain id, so the engine cancels.
        """
        port, token = self._port, message[1 : 1 + m.TOKEN_BYTES]
        if message[:1] == b"U":
            new_token = m.REPLACE.unpack(message)[1]
            new_id = f"{port.prefix}{new_token.decode()}J{refusal.code}"
            cancels = refusal.text != SHARED and is_invalid(message)
            if cancels and default_of(self._directory.edition, "nasdaq_replace"):
                new_id = port.id_of(new_token)
        else:
            new_id = port.reduced_id(token, "I", zlib.crc32(message))
        change = ReplaceOrder(port.member_id, order_id, -1, 0, new_id, self.present_id(token))
        return encode_command(change, self.session_id)

    def _template(self, message: bytes) -> bytes:
        return encode_command(self._enter(message, 0), self.session_id)

    def _enter(self, message: bytes, now_ns: int) -> NewOrder | NewOrderWithTerms:
        fields = m.ENTER.unpack_from(message)
        token, side, shares, stock, price, seconds, firm, display, capacity, min_qty, cross = fields
        member_id, is_market = self._port.member_id, price == m.MARKET_PRICE
        symbol, shards = stock.decode("latin-1").strip(" \0"), self._directory.shards
        listed = self._directory.instrument_by_symbol(symbol)
        try:
            shards.refuse_elsewhere(symbol)
        except ClientFault as fault:
            self._on_wrong_shard(fault.message)
        account = self._directory.account_by_name(member_id, firm.decode("latin-1").strip(" \0"))
        direction, mark = m.SIDES.get(side, (0, 0))
        tif = time_in_force(seconds) if cross in b"N " else m.CROSSES.get(cross, 0)
        if self.is_strict and cross in m.CROSSES and seconds != m.IMMEDIATE:
            tif = 0  # its remainder would have to join the continuous book
        order = NewOrder(
            member_id=member_id,
            account_id=account.account_id if account else 0,
            instrument_id=listed.instrument_id if listed and not price_refusal(listed) else 0,
            side=direction,
            ord_type=OrdType.MARKET if is_market else OrdType.LIMIT,
            time_in_force=tif,
            stp=0,
            flags=mark + m.DISPLAYS.get(display, UNSUPPORTED) + m.CAPACITIES.get(capacity, 0),
            order_qty=shares,
            price=0 if is_market else price * PRICE_UNIT,
            expire_ts_ns=now_ns + seconds * NS_PER_S if tif == TimeInForce.GTD else 0,
            cl_ord_id=self._port.id_of(token),
        )
        if tif not in {0, TimeInForce.IOC}:
            self.shapes.add(_UNUSUAL if is_market else shape_of(order.flags, tif))
        return NewOrderWithTerms(order, OrderTerms(min_qty=min_qty)) if min_qty else order


def has_time_to_live(message: bytes) -> bool:
    """Whether it is an Enter Order whose command depends on when it arrives."""
    seconds = m.ENTER.unpack_from(message)[5] if message[:1] == b"O" else m.IMMEDIATE
    return time_in_force(seconds) == TimeInForce.GTD


def is_full_cancel(message: bytes) -> bool:
    """Whether it is a Cancel or Modify that leaves no shares."""
    layout = {b"X": m.CANCEL, b"M": m.MODIFY}.get(message[:1])
    return layout is not None and not layout.unpack(message)[-1]
