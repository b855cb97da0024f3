"""The earlier states of the orders that a transaction changed, for a rewind after a fork."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from struct import Struct

from exchange.services.orders import records
from exchange.services.orders.records import StoredOrder

Change = tuple[int, int, StoredOrder | None]
"""An event's sequence number, an order's key, and its state before; None if it was new."""

_HEAD = Struct("<QqH")  # the last is the length of the document that follows


def encode(changes: Iterable[Change]) -> bytes:
    """The column `undo` of PAGES."""
    docs = ((seq, key, records.encode(key, old) if old else b"") for seq, key, old in changes)
    return b"".join(_HEAD.pack(seq, key, len(doc)) + doc for seq, key, doc in docs)


def decode(data: bytes) -> Iterator[Change]:
    """The reverse of `encode`."""
    at = 0
    while at < len(data):
        seq, key, size = _HEAD.unpack_from(data, at)
        at += _HEAD.size + size
        yield seq, key, records.decode(data[at - size : at]) if size else None
