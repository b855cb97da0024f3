"""Read a snapshot row by row for comparison. Undecodable rows are returned as bytes."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Any, NamedTuple

from exchange.engine.reference.snapshot.canonical import HEAD_SIZE, rules_of_snapshot
from exchange.engine.reference.snapshot.sections import sections_of
from exchange.model.layout import CodecError

_COUNT = struct.Struct("<Q")
_LENGTH = struct.Struct("<H")


class SnapshotRow(NamedTuple):
    """One row of an engine snapshot, for comparison: its section, place, bytes and value."""

    section_no: int
    section: str
    row_no: int
    raw: bytes
    value: Any


def snapshot_rows(data: bytes) -> Iterator[SnapshotRow]:
    """The rows in order. Raises CodecError where the bytes end or begin wrongly."""
    at = HEAD_SIZE
    try:
        for section_no, section in enumerate(sections_of(rules_of_snapshot(data))):
            (count,) = _COUNT.unpack_from(data, at)
            at += _COUNT.size
            for row_no in range(count):
                (length,) = _LENGTH.unpack_from(data, at)
                at += _LENGTH.size
                raw = data[at : at + length]
                at += length
                name = section.layout.record.__name__
                yield SnapshotRow(section_no, name, row_no, raw, _value(section.layout, raw))
    except struct.error as error:
        raise CodecError(f"the snapshot is cut off near byte {at}") from error


def _value(layout: Any, raw: bytes) -> Any:
    try:
        return layout.decode(raw)
    except CodecError:
        return raw
