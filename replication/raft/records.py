"""The disk format of the Raft journal: batches of records, each batch atomic.

Bytes <-> records, pure; no file. The rule for a damaged end is here.

Batch (little-endian), one for each `RaftJournal.sync`

    offset  size  type   field
    0       4     u32    length of the body, bytes
    4       4     u32    crc32c of the body
    8       4     u32    number of the batch in this file, from 0
    12      4     u32    crc32c of bytes 0 to 12
    16      n     bytes  body: records, one after the other

Record: u8 kind, then

| kind | name       | fields                                                                      |
|------|------------|-----------------------------------------------------------------------------|
| 1    | IDENTITY   | u64 store id, 16 bytes cluster hash, text node; first record of a file, once |
| 2    | HARD_STATE | u64 term, text name of the node voted for in it, "" = none                  |
| 3    | ENTRY      | u64 index, u64 term, u32 length, command                                    |
| 4    | TRUNCATE   | u64 index of the first entry removed                                        |
| 5    | PEER       | u64 store id, text node: the store that this peer showed; 0 = forget it     |
| 6    | PROBATION  | u8 1 = this store replaces one that peers remember, and has no vote; 2 = it  |
|      |            | was level since, and has                                                    |
| 7    | SEEN       | u64 term, u64 index, text node: newest that this peer told of its journal   |

Text: u16 length, UTF-8.

Damage. Only the last batch can be torn by a crash, and it was not relied on by anybody: nothing is
sent before `sync` returns. It counts as torn only if the file ends inside it, because a flush also
makes the file's length durable. Every other difference is damage, zeros at the end included: votes
and committed entries may have been there.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Final

from storage.format import crc32c

IDENTITY: Final = 1
HARD_STATE: Final = 2
ENTRY: Final = 3
TRUNCATE: Final = 4
PEER: Final = 5
PROBATION: Final = 6
SEEN: Final = 7

BATCH_BYTES_MAX: Final = 1 << 30
_BATCH_FIRST = struct.Struct("<III")
_U32 = struct.Struct("<I")
_U16 = struct.Struct("<H")
_U64 = struct.Struct("<Q")
_ENTRY = struct.Struct("<BQQI")
_HASH_BYTES: Final = 16
BATCH_HEADER_BYTES: Final = _BATCH_FIRST.size + _U32.size

Fields = tuple[int | bytes | str, ...]


class RecordError(Exception):
    """The Raft journal's bytes are corrupt or in another format."""


def pack_batch(number: int, records: bytes) -> bytes:
    """Frame the records of one sync."""
    first = _BATCH_FIRST.pack(len(records), crc32c(records), number)
    return first + _U32.pack(crc32c(first)) + records


def pack_identity(store_id: int, cluster: bytes, node: str) -> bytes:
    return bytes((IDENTITY,)) + _U64.pack(store_id) + cluster + _text(node)


def pack_hard_state(term: int, voted_for: str) -> bytes:
    return bytes((HARD_STATE,)) + _U64.pack(term) + _text(voted_for)


def pack_entry(index: int, term: int, command: bytes) -> bytes:
    return _ENTRY.pack(ENTRY, index, term, len(command)) + command


def pack_truncate(first_removed: int) -> bytes:
    return bytes((TRUNCATE,)) + _U64.pack(first_removed)


def pack_peer(store_id: int, node: str) -> bytes:
    return bytes((PEER,)) + _U64.pack(store_id) + _text(node)


def pack_probation(standing: int) -> bytes:
    return bytes((PROBATION, standing))


def pack_seen(term: int, index: int, node: str) -> bytes:
    return bytes((SEEN,)) + _U64.pack(term) + _U64.pack(index) + _text(node)


def batches(content: bytes) -> tuple[list[bytes], int]:
    """The record bytes of every whole batch, and where the torn end begins (or the file ends).

    Raises RecordError on corruption.
    """
    found: list[bytes] = []
    begin = 0
    while batch := _batch_at(content, begin, len(found)):
        found.append(batch[BATCH_HEADER_BYTES:])
        begin += len(batch)
    return found, begin


def repaired(content: bytes, mirror: bytes) -> tuple[bytes, str]:
    """The leading batches that either copy has, and the damage that ends them, if any.

    The mirror never proves where the journal ends: releases up to 0.4.0 do not keep it up to date.
    """
    whole, number = bytearray(), 0
    while True:
        own, damage = _batch_or_damage(content, len(whole), number)
        other, mirror_damage = _batch_or_damage(mirror, len(whole), number)
        if own and other and own != other:  # the mirror of an earlier file
            return repaired(content, b"")
        if not (own or other):
            is_cut_short = len(content) < max(len(whole), 1)
            return bytes(whole), mirror_damage if is_cut_short else damage
        whole += own or other
        number += 1


def _batch_or_damage(content: bytes, begin: int, number: int) -> tuple[bytes, str]:
    try:
        return _batch_at(content, begin, number), ""
    except RecordError as error:
        return b"", str(error)


def _batch_at(content: bytes, begin: int, expected: int) -> bytes:
    """A batch with its header; empty if the file ends before it does. Raises RecordError."""
    end = begin + BATCH_HEADER_BYTES
    if end <= len(content):
        length, crc, number = _BATCH_FIRST.unpack_from(content, begin)
        (header_crc,) = _U32.unpack_from(content, begin + _BATCH_FIRST.size)
        if header_crc != crc32c(content[begin : begin + _BATCH_FIRST.size]):
            raise RecordError(f"batch {expected} at byte {begin}: header checksum is wrong")
        if number != expected or length > BATCH_BYTES_MAX:
            raise RecordError(f"batch {expected} at byte {begin}: it says it is batch {number}")
        if end + length <= len(content):
            if crc32c(content[end : end + length]) != crc:
                raise RecordError(f"batch {number} at byte {begin}: checksum is wrong")
            return content[begin : end + length]
    if content and not expected:  # it is written atomically
        raise RecordError("the file ends inside its first batch")
    return b""


def records_of(body: bytes) -> Iterator[tuple[int, Fields]]:
    """Yield (kind, fields) of each record of a batch. Raises RecordError."""
    at = 0
    try:
        while at < len(body):
            kind = body[at]
            fields, at = _record(kind, body, at)
            yield kind, fields
    except (struct.error, IndexError, UnicodeDecodeError) as error:
        raise RecordError(f"record at byte {at} of its batch cannot be read: {error}") from error


def _record(kind: int, body: bytes, at: int) -> tuple[Fields, int]:
    if kind == ENTRY:
        _, index, term, length = _ENTRY.unpack_from(body, at)
        begin = at + _ENTRY.size
        if begin + length > len(body):
            raise IndexError("entry is cut off")
        return (index, term, body[begin : begin + length]), begin + length
    if kind == PROBATION:
        return (body[at + 1],), at + 2
    (number,) = _U64.unpack_from(body, at + 1)
    at += 1 + _U64.size
    if kind == TRUNCATE:
        return (number,), at
    if kind in {HARD_STATE, PEER}:
        text, at = _read_text(body, at)
        return (number, text), at
    if kind == SEEN:
        (index,) = _U64.unpack_from(body, at)
        text, end = _read_text(body, at + _U64.size)
        return (number, index, text), end
    if kind == IDENTITY:
        text, end = _read_text(body, at + _HASH_BYTES)
        return (number, body[at : at + _HASH_BYTES], text), end
    raise RecordError(f"record of unknown kind {kind}")


def _text(text: str) -> bytes:
    raw = text.encode()
    return _U16.pack(len(raw)) + raw


def _read_text(body: bytes, at: int) -> tuple[str, int]:
    (length,) = _U16.unpack_from(body, at)
    begin = at + _U16.size
    if begin + length > len(body):
        raise IndexError("text is cut off")
    return body[begin : begin + length].decode(), begin + length
