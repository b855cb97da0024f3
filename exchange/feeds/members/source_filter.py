"""Filter an execution stream down to the events that may concern one gateway.

A gateway gives its orders a `source` with a prefix of its own. The filter does not decode events:
it keeps any event whose bytes contain the prefix, so it may keep a few too many. A gateway can also
cancel or replace other orders, and no event says who asked. The filter therefore also keeps every
possible answer to such a request, rare kinds such as busts, and all events beside a forced order.
"""

from __future__ import annotations

import struct

from exchange.model.batches.excerpt import Excerpt
from exchange.model.event import Accepted, Canceled, Expired, Trade, Triggered
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.wire.records import EVENT_KIND
from exchange.native.topics import FEEDS as NATIVE

_HEAD = struct.Struct("<QHB")
_SEQ_BYTES = 8
_KEEP, _DROP, _KEEP_IF_REQUESTED = range(3)
_RULES_BY_KIND = {int(EVENT_KIND[event]): _DROP for event in (Accepted, Trade, Expired, Triggered)}
# A Canceled record ends with `request_cl_ord_id`, so its last byte is 0 if nobody asked for it.
_RULES_BY_KIND[EVENT_KIND[Canceled]] = _KEEP_IF_REQUESTED
RULES = bytes(_RULES_BY_KIND.get(kind, _KEEP) for kind in range(256))
FORCED_MARKS = tuple(bytes([len(name)]) + name.encode() for name in FORCED_SOURCES)
_LIQUIDATION, _DELEVERAGING = FORCED_MARKS


def of_source(excerpt: Excerpt, prefix: bytes) -> Excerpt | None:
    """The events that may concern the gateway; None if there are none."""
    if _LIQUIDATION in excerpt.raw or _DELEVERAGING in excerpt.raw:
        return excerpt
    select = NATIVE.select if NATIVE else select_plain
    first_seq, last_seq, count, raw = select(excerpt.raw, prefix, RULES)
    if not count:
        return None
    return Excerpt(
        excerpt.log_index, excerpt.ts_ns, excerpt.owner_id, first_seq, last_seq, count, raw
    )


def select_plain(raw: bytes, prefix: bytes, rules: bytes) -> tuple[int, int, int, bytes]:
    """The first and last seq, the count and the bytes of an excerpt's kept events."""
    selected = {}
    offset = 0
    while offset < len(raw):
        seq, length, kind = _HEAD.unpack_from(raw, offset)
        event = raw[offset : offset + _SEQ_BYTES + length]
        rule = rules[kind]
        if rule == _KEEP or (rule == _KEEP_IF_REQUESTED and event[-1]) or prefix in event:
            selected[seq] = event
        offset += len(event)
    return (
        min(selected, default=0),
        max(selected, default=0),
        len(selected),
        b"".join(selected.values()),
    )
