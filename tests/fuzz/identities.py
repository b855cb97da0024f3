"""Varies a course's order commands: id scopes, sources, earlier ids and independent accounts."""

from __future__ import annotations

import random
from collections import deque

from msgspec.structs import replace

from exchange.model.command import (
    CancelOrder,
    CreateAccount,
    MassCancel,
    NewOrder,
    NewOrderWithTerms,
    ReplaceOrder,
    ReplaceOrderWithTerms,
    UpdateAccount,
)
from exchange.model.layout import CodecError
from exchange.model.orders.identity import REUSE_ID, session_scope
from exchange.model.wire.codec import decode_command, decode_command_record, encode_command

SCOPES = (0, 0, 0, session_scope("A"), session_scope("B"))


class Identities:
    """Draws from a generator of its own, so the rest of a course stays as it is."""

    def __init__(self, seed: int) -> None:
        self._chance = random.Random(seed)
        self._names: deque[tuple[int, str, int]] = deque(maxlen=40)
        self._count = 0
        self._orders: deque[NewOrder] = deque(maxlen=40)

    def vary(self, records: list[bytes]) -> list[bytes]:
        """The records of an entry, some changed, now and then with a change of an account."""
        chance, varied = self._chance, [self._record(record) for record in records]
        self._count += 1
        by = (f"i{self._count}", "op")
        if chance.random() < 0.05:
            update = UpdateAccount(chance.randint(1, 8), 0, *by, chance.choice((1, 1, 1, 2, 3)))
            create = CreateAccount(chance.randint(1, 3), by[0], *by, *chance.choices((0, 1), k=2))
            varied.append(encode_command(chance.choice((update, update, update, create))))
        return varied

    def _record(self, record: bytes) -> bytes:
        try:
            head = decode_command_record(record)
            command = decode_command(head)
        except CodecError:
            return record
        match command:
            case NewOrderWithTerms():
                command = replace(command, order=self._new(command.order))
            case ReplaceOrderWithTerms():
                command = replace(command, replace=self._request(command.replace))
            case NewOrder():
                command = self._new(command)
            case CancelOrder() | ReplaceOrder():
                command = self._request(command)
            case MassCancel():
                command = replace(command, id_scope=self._chance.choice(SCOPES))
        return encode_command(command, head.session_id)

    def _new(self, order: NewOrder) -> NewOrder:
        chance = self._chance
        order = replace(order, id_scope=chance.choice(SCOPES))
        if chance.random() < 0.3:
            order = replace(
                order, source=chance.choice(("", "FIX")), tags="é" * chance.randint(0, 100)
            )
        if self._names and chance.random() < 0.15:
            order = replace(order, cl_ord_id=chance.choice(self._names)[1])
        if self._orders and chance.random() < 0.15:  # a retry, or other terms under its id
            old = chance.choice(self._orders)
            other = replace(old, order_qty=order.order_qty)
            order = replace(chance.choice((old, old, other)), flags=old.flags | REUSE_ID)
        self._orders.append(order)
        self._names.append((order.member_id, order.cl_ord_id, order.id_scope))
        return order

    def _request(self, request):
        chance = self._chance
        request = replace(request, id_scope=chance.choice(SCOPES))
        if self._names and chance.random() < 0.4:
            member_id, name, scope = chance.choice(self._names)
            request = replace(request, member_id=member_id, orig_cl_ord_id=name)
            if chance.random() < 0.8:
                request = replace(request, order_id=0, id_scope=chance.choice((scope, scope, 0)))
        if chance.random() < 0.15:
            field = chance.choice(("account_id", "instrument_id", "side"))
            request = replace(request, **{field: chance.randint(1, 3)})
        return request
