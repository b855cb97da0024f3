"""Byte layouts as tables: how one record becomes bytes and back.

The machinery; the tables themselves are `exchange.model.wire.records`. All numbers are
little-endian and unaligned. The bytes of a record are, each group in the order of its class: the
fixed fields, the nested records, the lists of nested records, the strings.

| type      | bytes  | meaning                                                          |
|-----------|--------|------------------------------------------------------------------|
| u8..u64   | 1..8   | unsigned integer                                                 |
| i64       | 8      | signed integer, two's complement                                 |
| u128      | 16     | unsigned integer                                                 |
| i256      | 32     | signed integer, two's complement: sums of money never leave it   |
| id        | 1 + n  | length, then n <= 36 bytes of printable ASCII                    |
| name      | 1 + n  | the same, n <= 32                                                |
| text      | 1 + n  | length, then n <= 200 bytes of UTF-8                             |
| blob      | 2 + n  | length, then n <= 16,384 bytes; ordered among the strings        |
| list      | 2 + n  | number of nested records, then each; a tuple in the class        |

Fields after a `|` in a table are its *extension*, added by a later rules version. While all have
their defaults they take no bytes, so older records decode unchanged. Otherwise the record is
followed by the byte 0xFF and the extension. An extended record may therefore be followed only by
a string, whose length is never 0xFF, or by nothing. A further `|` extends the extension.

Fields after a `||` are an *inner extension* of numbers and strings, from rules version 10. It
stands with the same mark before the record's own strings, so anything may follow the record.

Decoding is strict: what does not decode to the last byte is a `CodecError`, never a guess.
"""

from __future__ import annotations

import struct
from operator import itemgetter
from typing import Any

import msgspec

from exchange.model.store.record_store import VALUE_BYTES_MAX
from exchange.model.units import CL_ORD_ID_MAX, NAME_MAX, TEXT_MAX
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_9, RULES_10

FIXED_CODES = {
    "u8": "B",
    "u16": "H",
    "u32": "I",
    "u64": "Q",
    "i64": "q",
    "u128": "16s",
    "i256": "32s",
}
WIDE_CODES = {"u128": (16, False), "i256": (32, True)}
EXTENSION_MARK = b"\xff"
LIST_MAX = 3_000
"""Records of a list; with the widest of them a log record still fits its 16-bit length."""

STRING_MAX = {"id": CL_ORD_ID_MAX, "name": NAME_MAX, "text": TEXT_MAX, "blob": VALUE_BYTES_MAX}


class CodecError(ValueError):
    """Bytes that are not a record, or a value that has no bytes; the message names the field."""


class Layout[R: msgspec.Struct]:
    """The binary layout of one command, event or record class, which encodes and decodes it.

    Args:
        record: the msgspec class; its fields are named by `fields` in the same order.
        fields: "name type, name type, ..." with the types of the module docstring.
        nested: the layouts of the fields of type `record`, then of those of type `list`, each in
            the order in which they stand.
        since: the rules version that added the extension, or one for each if there are several.
    """

    def __init__(
        self, record: type[R], fields: str, *nested: Layout[Any], since: int | list[int] = RULES_9
    ) -> None:
        self.since, *later = [since] if isinstance(since, int) else since
        fields, _, inside = fields.partition("||")
        fields, _, added = fields.partition("|")
        pairs = [(item.split()[0], item.split()[1]) for item in fields.split(",")]
        declared = list(record.__struct_fields__)
        defaults = record.__struct_defaults__
        self.inner: Layout[Any] | None = None
        self.inner_defaults: tuple[Any, ...] = ()
        if inside:
            count = inside.count(",") + 1
            self.inner = Layout(msgspec.defstruct(record.__name__, declared[-count:]), inside)
            self.inner_defaults = defaults[-count:]
            declared, defaults = declared[:-count], defaults[:-count]
        self._inner_from = len(declared)
        optional = self._inner_from - len(pairs)
        self.defaults = defaults[-optional:] if optional else ()
        self.extension: Layout[Any] | None = None
        if added:
            own = sum(kind in {"record", "list"} for _, kind in pairs)
            rows = zip(declared[len(pairs) :], [Any] * optional, self.defaults, strict=True)
            extra = msgspec.defstruct(record.__name__, list(rows))
            self.extension = Layout(extra, added, *nested[own:], since=later or self.since)
            declared, nested = declared[: len(pairs)], nested[:own]
        if [name for name, _ in pairs] != declared:
            raise TypeError(f"layout of {record.__name__} does not list its fields: {declared}")
        fixed = [i for i, (_, kind) in enumerate(pairs) if kind in FIXED_CODES]
        records = [i for i, (_, kind) in enumerate(pairs) if kind == "record"]
        lists = [i for i, (_, kind) in enumerate(pairs) if kind == "list"]
        strings = [i for i, (_, kind) in enumerate(pairs) if kind in STRING_MAX]
        order = fixed + records + lists + strings
        if len(order) != len(pairs) or len(records) + len(lists) != len(nested):
            raise TypeError(f"layout of {record.__name__}: unknown type or missing nested layout")
        # Between the order of the class and that of the bytes; None where the two agree.
        is_sorted = order == sorted(order)
        self._to_byte_order = None if is_sorted else itemgetter(*order)
        self._to_class_order = None if is_sorted else itemgetter(*map(order.index, sorted(order)))
        self.record = record
        self.pairs = pairs
        self.nested = nested
        self._records = nested[: len(records)]
        self._lists = nested[len(records) :]
        self._strings = tuple(pairs[i] for i in strings)
        self._struct = struct.Struct("<" + "".join(FIXED_CODES[pairs[i][1]] for i in fixed))
        self._fixed_count = len(fixed)
        self._wide = tuple(
            (at, *WIDE_CODES[pairs[i][1]])
            for at, i in enumerate(fixed)
            if pairs[i][1] in WIDE_CODES
        )

    @property
    def fixed_size(self) -> int:
        """Bytes of the fixed fields."""
        return self._struct.size

    @property
    def extended_since(self) -> int:
        """The last rules version that extended this record or one nested in it; 0 = none did."""
        own = [self.since, self.extension.extended_since] if self.extension else []
        return max([0, *own, *(part.extended_since for part in self.nested)])

    @property
    def inner_at(self) -> int | None:
        """Where its own inner extension, or that of its first nested record, would begin."""
        if self.inner is not None:
            return None if self.nested else self.fixed_size
        first = self._records[0].inner_at if self._records else None
        return None if first is None else self.fixed_size + first

    def encode(self, value: R) -> bytes:
        """The bytes of `value`.

        Raises:
            CodecError: a number does not fit its field or a string is too long.
        """
        values = msgspec.structs.astuple(value)
        added, inside = values[len(self.pairs) : self._inner_from], values[self._inner_from :]
        if self._to_byte_order is not None:
            values = self._to_byte_order(values)
        fixed: list[Any] | tuple[Any, ...] = values[: self._fixed_count]
        try:
            if self._wide:
                fixed = list(fixed)
                for i, size, signed in self._wide:
                    fixed[i] = fixed[i].to_bytes(size, "little", signed=signed)
            parts = [self._struct.pack(*fixed)]
        except (struct.error, OverflowError) as error:
            raise CodecError(f"{self.record.__name__}: {error} in {values}") from error
        at = self._fixed_count
        for layout in self._records:
            parts.append(layout.encode(values[at]))
            at += 1
        for layout in self._lists:
            parts.append(_encode_list(values[at], layout))
            at += 1
        if self.inner is not None and inside != self.inner_defaults:
            parts += (EXTENSION_MARK, self.inner.encode(self.inner.record(*inside)))
        for name, kind in self._strings:
            parts.append(_encode_string(values[at], kind, name))
            at += 1
        if self.extension is not None and added != self.defaults:
            parts += (EXTENSION_MARK, self.extension.encode(self.extension.record(*added)))
        return b"".join(parts)

    def decode(
        self, data: bytes, start: int = 0, end: int | None = None, rules: int = NEWEST_RULES
    ) -> R:
        """The record that fills `data[start:end]` exactly, as that rules version reads it.

        Raises:
            CodecError: too short, too long, or a string that is not what its type says.
        """
        stop = len(data) if end is None else end
        value, at = self.decode_at(data, start, stop, rules)
        if at != stop:
            raise CodecError(f"{self.record.__name__}: {stop - at} bytes left over")
        return value

    def decode_at(
        self, data: bytes, start: int, stop: int, rules: int = NEWEST_RULES
    ) -> tuple[R, int]:
        """The record that begins at `start` and ends before `stop`, and where it ends."""
        at = start + self._struct.size
        if at > stop:
            raise CodecError(f"{self.record.__name__}: {stop - start} bytes are too few")
        values = list(self._struct.unpack_from(data, start))
        for i, _, signed in self._wide:
            values[i] = int.from_bytes(values[i], "little", signed=signed)
        for layout in self._records:
            nested, at = layout.decode_at(data, at, stop, rules)
            values.append(nested)
        for layout in self._lists:
            several, at = _decode_list(data, at, stop, layout)
            values.append(several)
        inside = None
        if self.inner and at < stop and data[at] == EXTENSION_MARK[0] and rules >= RULES_10:
            inside, at = self.inner.decode_added(data, at, stop, self.inner_defaults, rules)
        for name, kind in self._strings:
            text, at = _decode_string(data, at, stop, kind, name)
            values.append(text)
        if self._to_class_order is not None:
            values = list(self._to_class_order(values))
        if self.extension and at < stop and data[at] == EXTENSION_MARK[0] and rules >= self.since:
            added, at = self.extension.decode_added(data, at, stop, self.defaults, rules)
            values += added
        elif inside:
            values += self.defaults
        return self.record(*values, *inside) if inside else self.record(*values), at

    def decode_added(
        self, data: bytes, mark: int, stop: int, defaults: tuple[Any, ...], rules: int
    ) -> tuple[tuple[Any, ...], int]:
        """The values of this extension, whose mark is at `mark`, and where it ends."""
        extra, at = self.decode_at(data, mark + 1, stop, rules)
        added = msgspec.structs.astuple(extra)
        if added == defaults:
            raise CodecError(f"{self.record.__name__}: an empty extension")
        return added, at


def _encode_list(values: tuple[Any, ...], layout: Layout[Any]) -> bytes:
    if len(values) > LIST_MAX:
        raise CodecError(f"list of {len(values)} records, at most {LIST_MAX} fit")
    return len(values).to_bytes(2, "little") + b"".join(layout.encode(item) for item in values)


def _decode_list(
    data: bytes, at: int, stop: int, layout: Layout[Any]
) -> tuple[tuple[Any, ...], int]:
    start = at + 2
    if start > stop:
        raise CodecError(f"list of {layout.record.__name__}: missing")
    values = []
    count = int.from_bytes(data[at:start], "little")
    at = start
    if count > LIST_MAX:
        raise CodecError(f"list of {count} records, at most {LIST_MAX} fit")
    for _ in range(count):
        item, at = layout.decode_at(data, at, stop)
        values.append(item)
    return tuple(values), at


def _encode_string(value: str | bytes, kind: str, name: str) -> bytes:
    if isinstance(value, bytes):
        if kind != "blob" or len(value) > VALUE_BYTES_MAX:
            raise CodecError(f"{name}: {len(value)} raw bytes do not fit")
        return len(value).to_bytes(2, "little") + value
    try:
        raw = value.encode("utf-8")
    except UnicodeEncodeError as error:
        raise CodecError(f"{name}: {error.reason}") from error
    if len(raw) > STRING_MAX[kind]:
        raise CodecError(f"{name}: {len(raw)} bytes, at most {STRING_MAX[kind]} fit")
    if kind != "text" and not (value.isascii() and value.isprintable()):
        raise CodecError(f"{name}: only printable ASCII characters are allowed")
    return bytes((len(raw),)) + raw


def _decode_string(
    data: bytes, at: int, stop: int, kind: str, name: str
) -> tuple[str | bytes, int]:
    if kind == "blob":
        size = int.from_bytes(data[at : at + 2], "little")
        if at + 2 + size > stop or size > VALUE_BYTES_MAX:
            raise CodecError(f"{name}: its length does not fit")
        return bytes(data[at + 2 : at + 2 + size]), at + 2 + size
    if at >= stop:
        raise CodecError(f"{name}: missing")
    size = data[at]
    end = at + 1 + size
    if end > stop or size > STRING_MAX[kind]:
        raise CodecError(f"{name}: a length of {size} bytes does not fit")
    try:
        value = str(data[at + 1 : end], "utf-8")
    except UnicodeDecodeError as error:
        raise CodecError(f"{name}: not UTF-8") from error
    if kind != "text" and not (value.isascii() and value.isprintable()):
        raise CodecError(f"{name}: not printable ASCII")
    return value, end
