"""Event fields as columns, for consumers that cannot afford an object per event.

The native scanner follows a plan made from the layout tables. Without it, and for fields that it
cannot locate, the events are decoded instead, with the same result.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache, reduce
from itertools import accumulate, pairwise
from struct import Struct, calcsize, iter_unpack
from typing import Any, NamedTuple

from exchange.model.batches import event_scan
from exchange.model.batches.batch import EventBatch, raws_of
from exchange.model.layout import FIXED_CODES, STRING_MAX, WIDE_CODES, Layout
from exchange.model.wire.records import EVENT_KIND, EVENTS
from exchange.native.topics import SCAN

HEAD = {"seq": "u64", "ts_ns": "u64", "log_index": "u64", "command_no": "u32", "kind": "u8"}
"""Columns that every event has."""

_STEP = Struct("<5H")  # kind, source, offset, size, column
_FIXED, _STRING, _HEAD, _ABSENT, _INNER, _INNER_END = range(6)
_MARKS = {"inner": _INNER, "inner end": _INNER_END}
_SKIP = 0xFFFF
_SHORT_STRINGS = ("id", "name", "text")


@dataclass(frozen=True, slots=True)
class Strings:
    """A column of UTF-8 strings, laid out as Arrow's `large_string`."""

    data: bytes
    offsets: memoryview

    def __len__(self) -> int:
        return len(self.offsets) - 1

    def __getitem__(self, row: int) -> str:
        row = range(len(self))[row]
        return self.data[self.offsets[row] : self.offsets[row + 1]].decode()

    def __iter__(self) -> Iterator[str]:
        return (self.data[start:end].decode() for start, end in pairwise(self.offsets))


@dataclass(frozen=True, slots=True)
class WideIntegers:
    """A column of little-endian integers of more than 64 bits."""

    data: bytes
    width: int
    signed: bool

    def __len__(self) -> int:
        return len(self.data) // self.width

    def __getitem__(self, row: int) -> int:
        at = range(len(self))[row] * self.width
        return int.from_bytes(self.data[at : at + self.width], "little", signed=self.signed)

    def __iter__(self) -> Iterator[int]:
        read, signed = int.from_bytes, self.signed
        cells = iter_unpack(f"{self.width}s", self.data)
        return (read(cell, "little", signed=signed) for (cell,) in cells)


class _ScanPlan(NamedTuple):
    """The instructions by which the native scanner extracts event fields as columns."""

    types: list[str]
    widths: bytes
    steps: bytes | None


def columns(
    batches: Sequence[EventBatch], events: type | tuple[type, ...], *names: str
) -> dict[str, Any]:
    """The named fields of all events of some classes, in sequence order.

    A name is one of HEAD or a field, nested ones with dots: `buy.account_id`. A class that lacks
    the field gives 0 or "". A column is a typed memoryview, `Strings` or `WideIntegers`.

    Raises:
        ValueError: none of the classes has such a field, or a batch is damaged (CodecError).
    """
    classes = events if isinstance(events, tuple) else (events,)
    plan = _plan(classes, names)
    buffers = None
    if event_scan.NATIVE_SCAN and plan.steps is not None:
        buffers = SCAN.columns(raws_of(batches), plan.steps, plan.widths)
    if buffers is None:
        buffers = _decoded(batches, classes, names, plan.types)
    return {
        name: _column(kind, *buffer)
        for name, kind, buffer in zip(names, plan.types, buffers, strict=True)
    }


def rows(
    batches: Sequence[EventBatch], events: type | tuple[type, ...], *names: str
) -> Iterator[tuple[Any, ...]]:
    """The named fields of all events of some classes, one tuple per event."""
    return zip(*columns(batches, events, *names).values(), strict=True)


def fields(layout: Layout[Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    """Name and type of each field of a layout, nested ones included, in byte order."""
    pairs = [(prefix + name, kind) for name, kind in layout.pairs]
    yield from (pair for pair in pairs if pair[1] in FIXED_CODES)
    records = (name for name, kind in pairs if kind == "record")
    for name, nested in zip(records, layout.nested, strict=False):
        yield from fields(nested, f"{name}.")
    yield from (pair for pair in pairs if pair[1] == "list")
    if layout.inner is not None:
        yield f"{prefix}<", "inner"
        yield from fields(layout.inner, prefix)
        yield f"{prefix}>", "inner end"
    yield from (pair for pair in pairs if pair[1] in STRING_MAX)
    if layout.extension is not None:
        yield f"{prefix}|", "extension"  # optional, so what follows has no fixed place
        yield from fields(layout.extension, prefix)


def _width(kind: str) -> int:
    return calcsize("<" + FIXED_CODES[kind]) if kind in FIXED_CODES else 0


@cache
def _plan(classes: tuple[type, ...], names: tuple[str, ...]) -> _ScanPlan:
    known = {EVENT_KIND[one]: dict(fields(EVENTS[EVENT_KIND[one]])) for one in classes}
    types = []
    for name in names:
        found = [HEAD[name]] if name in HEAD else [of[name] for of in known.values() if name in of]
        usable = all(k in FIXED_CODES for k in found) or all(k in _SHORT_STRINGS for k in found)
        if not found or not usable or names.count(name) > 1:
            owners = ", ".join(one.__name__ for one in classes)
            raise ValueError(f"{name!r} must be a number or string field of {owners}, named once")
        types.append(max(found, key=_width))
    widths = bytes(map(_width, types))
    steps = []
    for kind, own in known.items():
        wanted = {}
        for column, name in enumerate(names):
            if name in HEAD:
                steps.append((kind, _HEAD, 8 * list(HEAD).index(name), widths[column], column))
            elif name in own:
                wanted[name] = column
            else:
                steps.append((kind, _ABSENT, 0, 0, column))
        offset = 0
        for name, field in own.items():
            if not wanted:
                break
            column = wanted.pop(name, _SKIP)
            if field in _SHORT_STRINGS or field in _MARKS:
                steps.append((kind, _MARKS.get(field, _STRING), offset, 0, column))
                offset = 0
            elif field not in FIXED_CODES:
                return _ScanPlan(types, widths, None)
            elif column != _SKIP:
                if field == "i64" != types[column]:  # would need sign extension
                    return _ScanPlan(types, widths, None)
                steps.append((kind, _FIXED, offset, _width(field), column))
            offset += _width(field)
    return _ScanPlan(types, widths, b"".join(_STEP.pack(*step) for step in steps))


def _column(kind: str, data: bytes, offsets: bytes) -> Any:
    if kind in WIDE_CODES:
        return WideIntegers(data, *WIDE_CODES[kind])
    if kind in _SHORT_STRINGS:
        return Strings(data, memoryview(offsets).cast("q"))
    code: Any = FIXED_CODES[kind]
    return memoryview(data).cast(code)


def _decoded(
    batches: Sequence[EventBatch], classes: tuple[type, ...], names: Sequence[str], types: list[str]
) -> list[tuple[bytes, bytes]]:
    cells: list[list[bytes]] = [[] for _ in names]
    wanted = event_scan.kinds_of(*classes)
    for batch in batches:
        for seq, command_no, event in event_scan.select(batch, wanted):
            place = seq, batch.head.ts_ns, batch.head.log_index, command_no, EVENT_KIND[type(event)]
            head = dict(zip(HEAD, place, strict=True))
            for name, kind, column in zip(names, types, cells, strict=True):
                value: Any = head[name] if name in head else reduce(_field, name.split("."), event)
                if kind in _SHORT_STRINGS:
                    column.append((value or "").encode())
                else:
                    column.append((value or 0).to_bytes(_width(kind), "little", signed="i" in kind))
    return [
        (b"".join(one), Struct(f"<{len(one) + 1}q").pack(0, *accumulate(map(len, one))))
        for one in cells
    ]


def _field(record: Any, name: str) -> Any:
    return getattr(record, name, None)
