"""Store the index keys of many small batches in few records.

With one order per entry, a record per key costs more than matching the order. So the keys of one
kind and owner (`index_keys.py`) that are written together share a record:

| key                                                     | value, for each key, oldest first  |
|---------------------------------------------------------|------------------------------------|
| the kind in lower case, the owner, the last key's number| u64 number, u64 first_seq of its   |
|                                                         | batch, u32 length, its value       |

The newest of these batches owns the record. A key that is alone keeps its own record, and so does
every "D" key, and every "R" key, since a later one replaces it. Releases before rules version 10
do not read groups.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Any

from exchange.feeds.index.index_keys import KEY, KEY_OWNER_BYTES, index_keys, rare_keys
from exchange.feeds.index.ports import EventStore, IndexKeys
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.native.topics import SCAN

GROUP_BYTES = 1900
"""Most bytes of a group. LMDB gives a longer value pages of its own."""

_GROUPS_READ = 4
_ROW = struct.Struct(">QQI")

Stored = tuple[int, bytes, bytes]
"""The place of the batch that owns a record, its key and its value."""


def grouped(batches: Sequence[EventBatch], group_bytes: int) -> list[Stored]:
    """The index records of consecutive batches; with `group_bytes` 0, one for each key."""
    raws = tuple(batch.raw for batch in batches)
    found = SCAN.index_rows(raws, group_bytes) if NATIVE_SCAN else None
    if found is None:
        return grouped_plain(batches, group_bytes)
    return found + [
        (place, *row) for place, batch in enumerate(batches) for row in rare_keys(batch)
    ]


def grouped_plain(
    batches: Iterable[EventBatch],
    group_bytes: int,
    keys_of: Callable[[EventBatch], IndexKeys] = index_keys,
) -> list[Stored]:
    """As `grouped`, without the native scanner."""
    groups: list[list[tuple[int, bytes, bytes]]] = []
    newest: dict[bytes, tuple[list[tuple[int, bytes, bytes]], int]] = {}
    for place, batch in enumerate(batches):
        for key, value in keys_of(batch):
            row = _ROW.pack(KEY.unpack(key)[2], batch.head.first_seq, len(value)) + value
            group, size = newest.get(key[:KEY_OWNER_BYTES], ([], 0))
            follows = bool(group) and key > group[-1][1] and key[:1] not in b"RD"
            if not follows or size + len(row) > group_bytes:
                group, size = [], 0
                groups.append(group)
            group.append((place, key, row))
            newest[key[:KEY_OWNER_BYTES]] = group, size + len(row)
    return list(map(_record_of, groups))


def _record_of(group: list[tuple[int, bytes, bytes]]) -> Stored:
    place, key, row = group[-1]
    if len(group) == 1:
        return place, key, row[_ROW.size :]
    return place, _group_key(key), b"".join(row for _, _, row in group)


def scan(store: EventStore[Any], first: bytes, limit: int, *, reverse: bool) -> dict[bytes, bytes]:
    """The stored keys of one kind and owner from `first` on: at least the nearest `limit`."""
    prefix = first[:KEY_OWNER_BYTES]
    found = dict(store.scan_index(prefix, start=first, limit=limit, reverse=reverse))
    start = KEY.unpack(first)[2]
    rows = (
        (prefix + number.to_bytes(8), value)
        for group in _groups(store, _group_key(first), reverse=reverse)
        for number, first_seq, value in _rows(group)[:: -1 if reverse else 1]
        if (number <= start if reverse else number >= start) and first_seq >= store.first_seq
    )
    found.update(islice(rows, limit))
    return found


def _groups(store: EventStore[Any], start: bytes, *, reverse: bool) -> Iterator[bytes]:
    prefix, seen = start[:KEY_OWNER_BYTES], b""
    if reverse:  # the next group may begin at or before the start
        for seen, value in store.scan_index(prefix, start=start, limit=1):
            start = seen
            yield value
    while True:
        page = store.scan_index(prefix, start=start, limit=_GROUPS_READ, reverse=reverse)
        yield from (value for key, value in page if key != seen)
        if len(page) < _GROUPS_READ:
            return
        start = seen = page[-1][0]


def _rows(group: bytes) -> list[tuple[int, int, bytes]]:
    rows, at = [], 0
    while at < len(group):
        number, first_seq, size = _ROW.unpack_from(group, at)
        at += _ROW.size + size
        rows.append((number, first_seq, group[at - size : at]))
    return rows


def _group_key(key: bytes) -> bytes:
    return key[:1].lower() + key[1:]
