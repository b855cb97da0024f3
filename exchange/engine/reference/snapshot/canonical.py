"""Snapshot and restore: the whole state as canonical bytes (R11.4).

Equal states give equal bytes, whatever their history: every section is sorted, every number has a
fixed width, nothing depends on the order of a dict. Little-endian.

| part     | bytes | meaning                                                              |
|----------|-------|----------------------------------------------------------------------|
| magic    | 4     | b"LSNP"                                                              |
| format   | 2     | that of the rules version, in `RULES_VERSIONS`                       |
| sections | ...   | those of `SECTIONS`, in that order                                   |
| section  | 8 + n | u64 count of its records, then each as u16 length + bytes            |

Records are the tables of `rows.py`. A price level's queue is not stored as such: section
`queue` lists the resting orders by instrument, side, price and place, which is all there is to
know of it; levels, indexes and sums are rebuilt. `restore` proves itself: what it rebuilt must
encode to the very bytes it was given.
"""

from __future__ import annotations

import struct

from exchange.engine.reference.control.deliverables import link_extras
from exchange.engine.reference.risk.account_limits.limits_in_force import derive_all_limits
from exchange.engine.reference.snapshot.sections import index_open_orders, sections_of
from exchange.engine.reference.state import State
from exchange.errors import InvariantViolation
from exchange.model.layout import CodecError
from exchange.model.versions.rules_version import RULES_VERSIONS

MAGIC = b"LSNP"
SNAPSHOT_FORMATS = {row.number: row.snapshot_format for row in RULES_VERSIONS.values()}
HEAD_SIZE = len(MAGIC) + 2

_COUNT = struct.Struct("<Q")
_LENGTH = struct.Struct("<H")


def snapshot_head(rules_version: int) -> bytes:
    """The first bytes of a snapshot under a rules version."""
    return MAGIC + SNAPSHOT_FORMATS[rules_version].to_bytes(2, "little")


def rules_of_snapshot(data: bytes) -> int:
    """The rules version of a snapshot; CodecError if this build does not know its format."""
    for rules_version in SNAPSHOT_FORMATS:
        if data[:HEAD_SIZE] == snapshot_head(rules_version):
            return rules_version
    raise CodecError(f"not a snapshot of format {' or '.join(map(str, SNAPSHOT_FORMATS.values()))}")


def encode_state(state: State) -> bytes:
    """The canonical bytes of a state."""
    parts = [snapshot_head(state.rules_version)]
    for section in sections_of(state.rules_version):
        encode = section.layout.encode
        records = [encode(row) for row in section.rows(state)]
        parts.append(_COUNT.pack(len(records)))
        for record in records:
            parts.append(_LENGTH.pack(len(record)))
            parts.append(record)
    return b"".join(parts)


def decode_state(data: bytes) -> State:
    """The state whose canonical bytes these are; CodecError if they are not that."""
    state = State()
    state.rules_version = rules_of_snapshot(data)
    at = HEAD_SIZE
    try:
        for section in sections_of(state.rules_version):
            (count,) = _COUNT.unpack_from(data, at)
            at += _COUNT.size
            for _ in range(count):
                (length,) = _LENGTH.unpack_from(data, at)
                at += _LENGTH.size
                if at + length > len(data):
                    raise CodecError("a record is cut off")
                section.load(state, section.layout.decode(data, at, at + length))
                at += length
        index_open_orders(state)
        _settle(state)
        again = encode_state(state)
    except (struct.error, KeyError, ValueError, InvariantViolation) as error:
        raise CodecError(f"snapshot is damaged near byte {at}: {error}") from error
    if again != data:
        raise CodecError("snapshot is not canonical: its content encodes to other bytes")
    return state


def _settle(state: State) -> None:
    # Filling the books noted every level as touched; no command did.
    for listing in state.listings.values():
        listing.book.changes()
    state.dirty.clear()
    state.dark_touched.clear()
    state.link_options()
    link_extras(state)
    derive_all_limits(state)
    state.halts_touched.clear()
