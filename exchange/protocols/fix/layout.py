"""Tables for natively writing FIX fields from a serialized protobuf message or a record.

A layout covers the ordinary cases only. It gives None for a message with a field that it neither
writes nor ignores, for a code that it lacks and for text beyond printable ASCII. The caller's own
Python code, which is the specification, then writes the message.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from enum import IntEnum
from functools import partial
from typing import NamedTuple

import msgspec

from exchange.native.topics import FIX as NATIVE

Writer = Callable[..., str | None]
"""Takes the message, price decimals, price offset, quantity decimals, then any arguments."""


class TemplateFieldKind(IntEnum):
    """The type of a field in a native FIX encoding template.

    All after ARGUMENT read a field of the message.
    """

    LITERAL = 0
    ARGUMENT = 1
    NUMBER = 2
    TEXT = 3
    CODE = 4
    QUANTITY = 5
    PRICE = 6
    TIME = 7


class TemplateField(NamedTuple):
    """One field or literal of a template by which native code encodes a FIX message.

    Attributes:
        form: its text, with `{}` for the value and `|` for the delimiter.
        source: the name of the field, or the position of the argument.
        absent: written instead if the field is zero or empty; None gives up.
        codes: the value for each number of a CODE.
    """

    form: str
    kind: TemplateFieldKind = TemplateFieldKind.LITERAL
    source: str | int = 0
    absent: str | None = None
    codes: Mapping[int, str] = {}


def writer(
    steps: Iterable[TemplateField],
    numbers: Mapping[str, int],
    ignored: Iterable[str],
    record: type[msgspec.Struct],
) -> Writer:
    """Compile a layout for messages and records whose fields have these numbers.

    A record's fields are integers and texts, and its times nanoseconds. It needs the extension.
    """
    rows, written, skipped = [], set(), {numbers[name] for name in ignored}
    for form, kind, source, absent, codes in steps:
        before, _, after = form.replace("|", "\x01").partition("{}")
        if isinstance(source, str):
            written.add(numbers[source])
        field = numbers[source] if isinstance(source, str) else source
        instead = absent and absent.replace("|", "\x01")
        rows.append((kind, field, before, after, instead, dict(codes)))
    known, unread = sum(1 << field for field in written | skipped), skipped - written
    slots = {x: numbers[x] for x in record.__struct_fields__ if numbers[x] not in unread}
    return partial(NATIVE.write, NATIVE.compile(tuple(rows), known, record, slots))
