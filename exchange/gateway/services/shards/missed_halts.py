"""R15.4: put the halts that a symbol missed between shards into its parcel.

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
from exchange.engine.reference.shards.parcel import PARCEL_LAYOUTS, MovedSymbol
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import HaltScope, InstrumentStatus, Phase
from exchange.model.layout import CodecError
from exchange.model.store.namespaces import CONTROLS, PARCELS, SELF
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.store.shard_transfer import ImportSymbol
from exchange.model.store.shards import HALTED_KEY, HALTS, Control

_BEFORE_HEAD = struct.Struct("<QH")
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
    data, at = bytearray().join(parts.values()), _BEFORE_HEAD.size
    body = memoryview(data)[:-_DIGEST_BYTES]
    if xxhash.xxh3_128_digest(body) != data[-_DIGEST_BYTES:]:
        return []
    try:
        row = bytes(body[at : at + _BEFORE_HEAD.unpack_from(body)[1]])
        head = PARCEL_LAYOUTS[0].decode(row, 0, len(row))
    except (struct.error, CodecError):
        return []
    holds = head.holds | _missed(directory, head, known_halts)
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


def _missed(directory: Directory, head: MovedSymbol, known_halts: Collection[str]) -> int:
    """The HaltScope bits of the halts that stand here and never reached the symbol."""
    records = directory.records
    scopes = {
        f"{HALTS}0": HaltScope.MARKET.value,
        f"{HALTS}{head.instrument.asset_class}": HaltScope.ASSET_CLASS.value,
    }
    halted_ns, holds = records.decoded(SELF, HALTED_KEY, int) or 0, 0
    is_empty = all(one.status != InstrumentStatus.ACTIVE for one in directory.instruments())
    if halted_ns and (is_empty or halted_ns > head.exported_ns):
        holds = HaltScope.MARKET.value
    for key in sorted(scopes, key=lambda key: records.version(CONTROLS, key)):
        if (control := records.decoded(CONTROLS, key, Control)) is None:
            continue
        if control.rpc == "HaltTrading" and control.request_id not in known_halts:
            holds |= scopes[key]
        elif control.rpc == "ResumeTrading" and control.ts_ns > halted_ns:
            holds &= ~(scopes[key] | HaltScope.MARKET.value)  # R7.4: its own scope and wider ones
    return holds
