"""The first bytes of an HTTP/2 connection with one call, as no library would write them."""

from __future__ import annotations

import struct

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes((0, 0, 0, 4, 0, 0, 0, 0, 0))
DATA, END_STREAM = 0, 1
HEADERS, END_HEADERS, FIRST_STREAM = 1, 4, 1
METHOD_POST, SCHEME_HTTP = b"\x83", b"\x86"
GET_ORDER = b"/exchange.api.v1.OrderService/GetOrder"


def raw_call(path: bytes = GET_ORDER, *more: tuple[bytes, bytes]) -> bytes:
    """A call of `path` with further headers; its message does not come."""
    named = [(b":path", path), (b":authority", b"x"), (b"te", b"trailers")]
    block = METHOD_POST + SCHEME_HTTP
    for name, value in [*named, (b"content-type", b"application/grpc"), *more]:
        block += b"\x00" + bytes([len(name)]) + name + bytes([len(value)]) + value
    return PREFACE + _frame(HEADERS, END_HEADERS, block)


def raw_message(body: bytes) -> bytes:
    """The only message of that call."""
    return _frame(DATA, END_STREAM, b"\x00" + struct.pack(">I", len(body)) + body)


def _frame(kind: int, flags: int, payload: bytes) -> bytes:
    head = struct.pack(">I", len(payload))[1:] + bytes([kind, flags])
    return head + struct.pack(">I", FIRST_STREAM) + payload
