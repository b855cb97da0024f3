"""ITCH 5.0 files, from Nasdaq or `exctl itch listen --out`: each message follows its length."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from datetime import time

from exchange.backtest import messages as m
from exchange.backtest.readers.source import CHUNK_BYTES, Reader
from exchange.model.units import DAY_NS
from exchange.schedule.moments import local_moment, zone_of

_PRICE_UNIT = m.ONE // 10_000
_HEAD = 11
_DIRECTORY_GAP = 200_000
"""The list of symbols ends where so many messages have added none."""
_BODIES = {
    kind.encode(): struct.Struct(f">{_HEAD}x{layout}")
    for kind, layout in {
        "R": "8scxI14x",
        "H": "8xc5x",
        "A": "QcI8xI",
        "F": "QcI8xI4x",
        "E": "QI8x",
        "C": "QI8xcI",
        "X": "QI",
        "D": "Q",
        "U": "QQII",
        "P": "9xI8xI8x",
        "Q": "Q8xI9x",
    }.items()
}
STARTS = (b"\x00\x0cS", b"\x00\x27R")


class Itch(Reader):
    """Reader of ITCH 5.0 market data files.

    Lockstep's own feed has no market category, counts base units and keeps UTC.
    """

    unit = "message"
    coarsest_tick = m.ONE // 100

    def symbols(self) -> list[str]:
        """The symbols of the file's stock directory."""
        found, last = {}, 0
        for number, message in self._frames():
            if message[:1] == b"R":
                found[_stock(message)] = last = number
            elif number > last + _DIRECTORY_GAP:
                break
        return list(found)

    def messages(self) -> Iterator[m.Message]:
        """Follow the instrument by its stock locate."""
        self._orders: dict[int, tuple[int, int, int]] = {}
        self.fresh_day = self.day()
        locate, midnight_ns, last_ns = b"", 0, 0
        for number, message in self._frames():
            kind = message[:1]
            if kind == b"R" and _stock(message) == self.selection.symbol:
                locate = message[1:3]
            if message[1:3] != locate or (body := _BODIES.get(kind)) is None:
                continue
            if len(message) != body.size:
                cause = f"type {kind.decode()} has {len(message)} bytes; ITCH 5.0 has {body.size}"
                raise self.error(number, cause)
            if kind == b"R":
                _, category, round_lot = body.unpack(message)
                is_own = category == b" "
                self._share = m.ONE // round_lot if is_own and round_lot else m.ONE
                zone = zone_of("UTC" if is_own else "America/New_York")
                midnight_ns = midnight_ns or local_moment(self.day(), time(), zone)
                continue
            of_day_ns = int.from_bytes(message[5:_HEAD])
            midnight_ns += DAY_NS * (of_day_ns < last_ns - DAY_NS // 2)
            last_ns = of_day_ns
            try:
                for what, reference, side, price, shares in self._convert(kind, message):
                    amounts = price * _PRICE_UNIT, shares * self._share
                    yield midnight_ns + of_day_ns, what, reference, side, *amounts, number
            except KeyError as error:
                cause = f"order {error} was never added: messages are missing or out of order"
                raise self.error(number, cause) from None

    def _convert(self, kind: bytes, message: bytes) -> Iterator[tuple[int, int, int, int, int]]:
        fields, orders = _BODIES[kind].unpack(message), self._orders
        if kind in {b"A", b"F"}:
            reference, letter, shares, price = fields
            orders[reference] = m.BID if letter == b"B" else m.ASK, price, shares
            yield m.ADD, reference, *orders[reference]
        elif kind in {b"D", b"U"}:
            old = orders.pop(fields[0])
            yield m.REDUCE, fields[0], *old
            if kind == b"U":
                _, reference, shares, price = fields
                orders[reference] = old[0], price, shares
                yield m.ADD, reference, *orders[reference]
        elif kind in {b"E", b"C", b"X"}:
            reference, shares = fields[:2]
            side, price, left = orders.pop(reference)
            if left > shares:
                orders[reference] = side, price, left - shares
            yield m.EXECUTE if kind == b"E" else m.REDUCE, reference, side, price, shares
            if kind == b"C" and fields[2] == b"Y":
                yield m.HIDDEN, 0, side, fields[3], shares
        elif kind == b"H":
            yield m.RESUME if fields[0] == b"T" else m.HALT, 0, 0, 0, 0
        elif fields[0]:
            yield m.HIDDEN, 0, 0, fields[1], fields[0]

    def _frames(self) -> Iterator[tuple[int, bytes]]:
        number, data = 0, b""
        with self.file.open() as stream:
            while chunk := stream.read(CHUNK_BYTES):
                data += chunk
                at, size = 0, len(data)
                while at + 2 <= size and (end := at + 2 + (data[at] << 8 | data[at + 1])) <= size:
                    number += 1
                    yield number, data[at + 2 : end]
                    at = end
                data = data[at:]
        if data:
            raise self.error(number + 1, f"the file is truncated after {len(data)} bytes of it")


def _stock(directory_message: bytes) -> str:
    return directory_message[_HEAD : _HEAD + 8].decode("ascii", "replace").rstrip()
