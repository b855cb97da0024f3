"""Convert a snapshot of format 1 (rules versions 3 to 5) to format 2 (versions 6 to 8).

| row                    | new field, the last of the fixed ones | which says                    |
|------------------------|---------------------------------------|-------------------------------|
| `SessionStateRow`      | `rules.min_closing_qty`               | 0: any volume gives the price |
| `RememberedRequestRow` | `ts_ns`, which nobody had noted       | the time of the snapshot      |

All other rows are the same. Whether it is a snapshot at all is for `Engine.restore` to say.
"""

from __future__ import annotations

import struct
from typing import Any, Final

from exchange.engine.reference.snapshot.canonical import MAGIC, snapshot_head
from exchange.engine.reference.snapshot.rows import HEAD_ROW, REMEMBERED_REQUEST_ROW
from exchange.engine.reference.snapshot.sections import sections_of
from exchange.engine.reference.snapshot.session_sections import SESSION_STATE_ROW
from exchange.model.layout import CodecError, Layout
from exchange.model.versions.rules_version import RULES_8
from exchange.model.wire.records import TRADING_RULES

FORMER_FORMAT: Final = 1

_COUNT = struct.Struct("<Q")
_LENGTH = struct.Struct("<H")
_FIELD = struct.Struct("<Q")
_RULES_END = SESSION_STATE_ROW.fixed_size + TRADING_RULES.fixed_size


def in_this_format(snapshot: bytes) -> bytes:
    """Convert a snapshot of the former format to this one. Any other is returned unchanged.

    Raises CodecError where it is cut off.
    """
    head = MAGIC + FORMER_FORMAT.to_bytes(2, "little")
    if snapshot[: len(head)] != head:
        return snapshot
    parts = [snapshot_head(RULES_8)]
    at = len(head)
    try:
        new_fields = _new_fields(_now_ns(snapshot, at))
        for section in sections_of(RULES_8):
            end = _end_of_section(snapshot, at)
            if section.layout in new_fields:
                parts += _grown(snapshot[at:end], *new_fields[section.layout])
            else:
                parts.append(snapshot[at:end])
            at = end
    except struct.error as error:
        raise CodecError(f"the snapshot is cut off near byte {at}") from error
    return b"".join((*parts, snapshot[at:]))


def _new_fields(now_ns: int) -> dict[Layout[Any], tuple[int, bytes]]:
    """By row: where its new field begins, and the bytes of that."""
    return {
        SESSION_STATE_ROW: (_RULES_END - _FIELD.size, _FIELD.pack(0)),
        REMEMBERED_REQUEST_ROW: (
            REMEMBERED_REQUEST_ROW.fixed_size - _FIELD.size,
            _FIELD.pack(now_ns),
        ),
    }


def _now_ns(snapshot: bytes, at: int) -> int:
    """The time of the state; its head is the only row of the first section."""
    start = at + _COUNT.size + _LENGTH.size
    return HEAD_ROW.decode(snapshot, start, _end_of_section(snapshot, at)).now_ns


def _end_of_section(snapshot: bytes, at: int) -> int:
    (count,) = _COUNT.unpack_from(snapshot, at)
    at += _COUNT.size
    for _ in range(count):
        at += _LENGTH.size + _LENGTH.unpack_from(snapshot, at)[0]
    return at


def _grown(section: bytes, place: int, field: bytes) -> list[bytes]:
    """The parts of a section whose rows have a further field from byte `place` on."""
    parts = [section[: _COUNT.size]]
    at = _COUNT.size
    while at < len(section):
        (length,) = _LENGTH.unpack_from(section, at)
        start = at + _LENGTH.size
        at = start + length
        middle = start + place
        parts += (_LENGTH.pack(length + len(field)), section[start:middle], field)
        parts.append(section[middle:at])
    return parts
