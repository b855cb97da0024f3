"""Before rules version 11 an import takes no halts, so they are written into its parcel.

The engine keeps a halt only on the instruments that it had then. A Halt after the import would not
do: a wide one also stops what was resumed singly, and a narrow one outlasts the market's resume.
"""

from __future__ import annotations

import secrets
import struct
from collections.abc import Collection
from itertools import takewhile

import xxhash

from exchange.engine.reference.control.phase_table import OPEN_PHASES
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import Phase
from exchange.model.store.namespaces import PARCELS
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.store.shard_transfer import ImportSymbol
from exchange.rpc.translate.missed_halts import BEFORE_HEAD, parcel_head, with_missed_halts

_HEAD_START = struct.Struct("<QBBB")
"""exported_ns, phase, halted_from, holds. Decoding a whole book would block the event loop."""
_DIGEST_BYTES = 16


def halting_writes(
    directory: Directory, command: ImportSymbol, known_halts: Collection[str]
) -> list[PutRecord]:
    """The writes to log in one entry with the import. None for a parcel that it will refuse."""
    prefix = command.parcel + "/"
    later = directory.records.items(PARCELS, prefix)
    parts = {key: x.value for key, x in takewhile(lambda row: row[0].startswith(prefix), later)}
    data, at = bytearray().join(parts.values()), BEFORE_HEAD.size
    body = memoryview(data)[:-_DIGEST_BYTES]
    if xxhash.xxh3_128_digest(body) != data[-_DIGEST_BYTES:]:
        return []
    if (head := parcel_head(directory, command)) is None:
        return []
    holds = head.holds | with_missed_halts(directory, command, known_halts).halts
    if holds == head.holds:
        return []
    is_open = head.phase in OPEN_PHASES
    phases = (Phase.HALTED, head.phase) if is_open else (head.phase, head.halted_from)
    _HEAD_START.pack_into(body, at, head.exported_ns, *phases, holds)
    data[-_DIGEST_BYTES:] = xxhash.xxh3_128_digest(body)
    writes, end = [], 0
    for key, old in parts.items():
        start, end = end, end + len(old)
        if (new := bytes(data[start:end])) != old:
            by = secrets.token_hex(12), command.operator
            writes.append(PutRecord(ANY_VERSION, PARCELS, key, new, *by))
    return writes
