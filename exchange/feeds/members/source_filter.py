"""Leave out the events that cannot concern a gateway, whose orders' `source` has some prefix.

Events stay bytes. One is kept if the prefix occurs anywhere in it, so a few too many may be. A
gateway may also cancel or replace other orders, and no event says who asked for that. So all that
can answer such a request is kept too, and so are rare kinds such as busts, and whatever comes
with a forced order.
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
# Its record ends with `request_cl_ord_id`, so in a zero length if nobody asked for the cancel.
_RULES_BY_KIND[EVENT_KIND[Canceled]] = _KEEP_IF_REQUESTED
RULES = bytes(_RULES_BY_KIND.get(kind, _KEEP) for kind in range(256))
FORCED_MARKS = tuple(bytes([len(name)]) + name.encode() for name in FORCED_SOURCES)
_LIQUIDATION, _DELEVERAGING = FORCED_MARKS


def of_source(excerpt: Excerpt, prefix: bytes) -> Excerpt | None:
    """The events that may concern the gateway; None if there are none."""
    if _LIQUIDATION in excerpt.raw or _DELEVERAGING in excerpt.raw:
        return excerpt
    first, last, count, raw = (NATIVE.select if NATIVE else select_plain)(
        excerpt.raw, prefix, RULES
    )
    if not count:
        return None
    return Excerpt(excerpt.log_index, excerpt.ts_ns, excerpt.owner_id, first, last, count, raw)


def select_plain(raw: bytes, prefix: bytes, rules: bytes) -> tuple[int, int, int, bytes]:
    """The first and last seq, the count and the bytes of an excerpt's kept events."""
    kept, at = {}, 0
    while at < len(raw):
        seq, length, kind = _HEAD.unpack_from(raw, at)
        event, rule = raw[at : at + _SEQ_BYTES + length], rules[kind]
        if rule == _KEEP or (rule == _KEEP_IF_REQUESTED and event[-1]) or prefix in event:
            kept[seq] = event
        at += len(event)
    return min(kept, default=0), max(kept, default=0), len(kept), b"".join(kept.values())
