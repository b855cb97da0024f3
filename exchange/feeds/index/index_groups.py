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
from typing import Any

import msgspec

from exchange.feeds.index.index_keys import KEY_OWNER_BYTES, index_keys, number_in, rare_keys
from exchange.feeds.index.ports import EventStore, IndexKeys
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.native.topics import SCAN

GROUP_BYTES = 1900
"""The largest group, in bytes. LMDB would put a longer value on overflow pages."""

_GROUPS_READ = 4
_ROW = struct.Struct(">QQI")

Stored = tuple[int, bytes, bytes]
"""An index record: the place of the batch that owns it, its key and its value.

It is a plain tuple, because the native scanner makes them.
"""


class _KeyInGroup(msgspec.Struct, gc=False):
    """One index key on its way into a group: its batch's place, the key, and its encoded row."""

    place: int
    key: bytes
    row: bytes


class _GroupRow(msgspec.Struct, gc=False):
    """One index key as read from a group: its number, its batch's first seq, and its value."""

    number: int
    first_seq: int
    value: bytes


def grouped(batches: Sequence[EventBatch], group_bytes: int) -> list[Stored]:
    """The index records of consecutive batches; with `group_bytes` 0, one for each key."""
    raws = tuple(batch.raw for batch in batches)
    records = SCAN.index_rows(raws, group_bytes) if NATIVE_SCAN else None
    if records is None:
        return grouped_plain(batches, group_bytes)
    rare_records = [
        (place, key, value)
        for place, batch in enumerate(batches)
        for key, value in rare_keys(batch)
    ]
    return records + rare_records


def grouped_plain(
    batches: Iterable[EventBatch],
    group_bytes: int,
    keys_of: Callable[[EventBatch], IndexKeys] = index_keys,
) -> list[Stored]:
    """The index records of consecutive batches, computed without the native scanner."""
    groups: list[list[_KeyInGroup]] = []
    # By kind and owner, the group that is being filled and its size in bytes.
    open_groups: dict[bytes, tuple[list[_KeyInGroup], int]] = {}
    for place, batch in enumerate(batches):
        for key, value in keys_of(batch):
            row = _ROW.pack(number_in(key), batch.head.first_seq, len(value)) + value
            prefix = key[:KEY_OWNER_BYTES]
            group, size = open_groups.get(prefix, ([], 0))
            can_join = bool(group) and key > group[-1].key and key[:1] not in b"RD"
            if not can_join or size + len(row) > group_bytes:
                group = []
                size = 0
                groups.append(group)
            group.append(_KeyInGroup(place, key, row))
            open_groups[prefix] = group, size + len(row)
    return [_record_of(group) for group in groups]


def _record_of(group: list[_KeyInGroup]) -> Stored:
    newest = group[-1]
    if len(group) == 1:
        return newest.place, newest.key, newest.row[_ROW.size :]
    return newest.place, _group_key(newest.key), b"".join(member.row for member in group)


def scan(store: EventStore[Any], first: bytes, limit: int, *, reverse: bool) -> dict[bytes, bytes]:
    """The stored keys of one kind and owner from `first` on: at least the nearest `limit`."""
    prefix = first[:KEY_OWNER_BYTES]
    values_by_key = dict(store.scan_index(prefix, start=first, limit=limit, reverse=reverse))
    # Two groups can share keys, if batches were pruned and then copied from a peer.
    in_groups: dict[bytes, bytes] = {}
    for key, value in _grouped_keys(store, first, reverse=reverse):
        in_groups[key] = value
        if len(in_groups) == limit:
            break
    return values_by_key | in_groups


def _grouped_keys(
    store: EventStore[Any], first: bytes, *, reverse: bool
) -> Iterator[tuple[bytes, bytes]]:
    """The keys and values in the groups of one kind and owner, from `first` on."""
    prefix = first[:KEY_OWNER_BYTES]
    start = number_in(first)
    for group in _groups(store, _group_key(first), reverse=reverse):
        rows = _rows(group)
        for row in reversed(rows) if reverse else rows:
            is_in_range = row.number <= start if reverse else row.number >= start
            # A group belongs to its newest batch, so it outlives the pruning of its older ones.
            if is_in_range and row.first_seq >= store.first_seq:
                yield prefix + row.number.to_bytes(8), row.value


def _groups(store: EventStore[Any], start: bytes, *, reverse: bool) -> Iterator[bytes]:
    """The values of the groups of one kind and owner, from the key `start` on."""
    prefix = start[:KEY_OWNER_BYTES]
    last_key = b""
    if reverse:
        # A group has the number of its last key, so the next higher one may hold the start.
        for last_key, value in store.scan_index(prefix, start=start, limit=1):
            start = last_key
            yield value
    while True:
        page = store.scan_index(prefix, start=start, limit=_GROUPS_READ, reverse=reverse)
        yield from (value for key, value in page if key != last_key)
        if len(page) < _GROUPS_READ:
            return
        last_key, _ = page[-1]
        start = last_key


def _rows(group: bytes) -> list[_GroupRow]:
    rows = []
    offset = 0
    while offset < len(group):
        number, first_seq, size = _ROW.unpack_from(group, offset)
        value_start = offset + _ROW.size
        offset = value_start + size
        rows.append(_GroupRow(number, first_seq, group[value_start:offset]))
    return rows


def _group_key(key: bytes) -> bytes:
    return key[:1].lower() + key[1:]
