"""Read the redo log of release 0.4.0: two files of checksummed records, overwritten in turn.

Each pass over a file has a new random seed for its checksums, so what an earlier pass has left is
not valid.
"""

from __future__ import annotations

import re
import struct
from pathlib import Path

from xxhash import xxh3_64_intdigest

from exchange.model.versions.stored_format import check_format
from storage.presence import exists

_MAGIC, _VERSION = b"FIX redo", 2
_HEADER = struct.Struct("<8sIQ")  # magic, version, seed
_RECORD = struct.Struct("<IQ")  # size, checksum
_LIST_OF_CHANGES = re.compile(rb"(?=(?:[\x91-\x9f]|\xdc..)\x9d)", re.DOTALL)

SUPERSEDED = _HEADER.pack(_MAGIC, _VERSION, 0)
"""The content of a file whose records are in the write-ahead log. Release 0.4.0 refuses it."""


def read_file(path: Path) -> tuple[list[bytes], bool]:
    """The leading valid records, and whether damage follows them. Raises Unreadable."""
    data = path.read_bytes() if exists(path) else b""
    if len(data) < _HEADER.size:
        return [], False
    magic, version, seed = _HEADER.unpack_from(data)
    if magic == _MAGIC:
        check_format(f"the fix redo log {path}", version, _VERSION)
    records, at = [], _HEADER.size
    while record := _record_at(data, at, seed):
        records.append(record)
        at += _RECORD.size + len(record)
    if at + _RECORD.size > len(data):
        return records, False
    (size, checksum), rest = _RECORD.unpack_from(data, at), data[at + _RECORD.size :]
    # Leftovers are not zeros, not a file's first record, and only by rare chance exactly its last.
    is_last = size == len(rest) or checksum == xxh3_64_intdigest(rest, seed)
    if is_last or not (size or checksum) or (size < len(rest) and not records):
        return records, True
    later = _LIST_OF_CHANGES.finditer(data, at + _RECORD.size)
    return records, any(_record_at(data, one.start() - _RECORD.size, seed) for one in later)


def _record_at(data: bytes, at: int, seed: int) -> bytes:
    if (start := at + _RECORD.size) > len(data):
        return b""
    size, checksum = _RECORD.unpack_from(data, at)
    record = data[start : start + size] if start + size <= len(data) else b""
    return record if xxh3_64_intdigest(record, seed) == checksum else b""
