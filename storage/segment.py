"""Segment files, which preserve a range of entries removed from the log.

The suffix gives the kind. A quarantine segment is a truncated tail, kept for an operator to review
because an entry in it may have been acknowledged. An archive segment is a pruned prefix, compressed
with gzip.

    offset  size  type   field (little-endian)
    0       8     bytes  b"LSQUAR1" 0x00
    8       8     u64    first log_index
    16      8     u64    last log_index
    24      16    bytes  chain digest of the entry before the first one
    40      4     u32    length of the reason, bytes
    44      n     UTF-8  reason
    then for each entry, in order:
    0       4     u32    length of the log record, bytes
    4       m     bytes  log record (storage.format)
    at the end:
    0       4     u32    crc32c of everything before
"""

from __future__ import annotations

import gzip
import struct
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from storage.durable import PARTIAL, fsync_directory, new_file
from storage.encryption.cipher import Cipher
from storage.encryption.files import cipher_for, decrypted, encrypted, is_encrypted
from storage.errors import CorruptionError, DiskFaultError
from storage.format import (
    DIGEST_BYTES,
    crc32c,
    crc32c_extend,
    decode_log_record,
    next_chain_digest,
)
from storage.platform import flush_all
from storage.presence import exists

QUARANTINE: Final = ".quarantine"
"""Suffix of a truncated log tail."""

ARCHIVE: Final = ".gz"
"""Suffix of an old part of the log. Level 1 of gzip makes it 2 to 4 times smaller, at 75 to 120 MB
a second of one core; bzip2 and LZMA save another third and take ten times as long."""


_MAGIC: Final = b"LSQUAR1\0"
_HEADER = struct.Struct("<8sQQ16sI")
_U32 = struct.Struct("<I")
_ACTION: Final = "Refused. Keep the file for inspection; the node does not need it to run."


@dataclass(frozen=True, slots=True)
class SegmentHeader:
    """The header of a file of entries that were archived or quarantined from the log.

    It has their index range, the preceding digest and the reason.

    The range is inclusive.
    """

    first_index: int
    last_index: int
    previous_chain_digest: bytes
    reason: str


@dataclass(frozen=True, slots=True)
class Segment(SegmentHeader):
    """A file of archived or quarantined log entries, with the chain digest of the last one."""

    entries: tuple[tuple[int, bytes], ...]
    last_chain_digest: bytes

    def records(self) -> Iterator[tuple[int, bytes, bytes]]:
        """Each entry's index, its chain digest, and the entry."""
        digest = self.previous_chain_digest
        for index, entry in self.entries:
            digest = next_chain_digest(digest, entry)
            yield index, digest, entry


def check_removable(first_removed: int, first_index: int, committed: int) -> None:
    """Raise ValueError if `first_removed` is before the start of the log or is committed.

    Args:
        first_removed: first index to go.
        first_index: of the log.
        committed: newest index that is known to be committed.
    """
    if first_removed < first_index:
        raise ValueError(f"cannot remove from {first_removed}: log starts at {first_index}")
    if first_removed <= committed:
        raise ValueError(f"cannot remove from {first_removed}: committed up to {committed}")


def write_segment(
    directory: Path,
    suffix: str,
    header: SegmentHeader,
    records: Iterable[bytes],
    cipher: Cipher | None = None,
) -> Path:
    """Write a new segment, durable on return, and return its path.

    Args:
        directory: where; made when missing.
        suffix: QUARANTINE or ARCHIVE.
        header: what it holds and why.
        records: the log records of all indexes of the header, in order.
        cipher: encrypts the file, after compression.

    Raises:
        DiskFaultError: the file could not be written; nothing may be removed then.
    """
    stem = f"log-{header.first_index}-{header.last_index}"
    try:
        directory.mkdir(mode=0o750, parents=True, exist_ok=True)
        path = _free_name(directory, stem, suffix)
        with new_file(path, partial=path.with_suffix(PARTIAL)) as file:
            file.writelines(encrypted(encode_segment(suffix, header, records), cipher))
    except OSError as error:
        raise DiskFaultError(directory / stem, str(error)) from error
    flush_segment(path)
    return path


def encode_segment(suffix: str, header: SegmentHeader, records: Iterable[bytes]) -> Iterator[bytes]:
    """The content of a segment before its encryption, in parts."""
    content = _checksummed(_blocks(header, records))
    return gzipped(content) if suffix == ARCHIVE else content


def flush_segment(path: Path) -> None:
    """Flush a segment, its directory (which may be new) and that directory's parent.

    Raises:
        DiskFaultError: nothing may be removed.
    """
    try:
        with path.open("rb") as file:
            flush_all(file.fileno())
        fsync_directory(path.parent)
        fsync_directory(path.parent.parent)
    except OSError as error:
        raise DiskFaultError(path, str(error)) from error


def read_segment(path: Path, cipher: Cipher | None = None) -> Segment:
    """Read a segment and check every byte of it.

    Raises:
        CorruptionError: the file, a record or the chain is damaged.
        EncryptionError: it is encrypted and the key is wrong or missing.
        OSError: the file cannot be read.
    """
    cipher = (cipher or cipher_for(path)) if is_encrypted(path) else None
    return decode_segment(b"".join(decrypted(path, cipher)), path)


def decode_segment(content: bytes, path: Path) -> Segment:
    """Check the decrypted content of the segment `path`. Raises CorruptionError."""
    if path.suffix == ARCHIVE:
        try:
            content = gzip.decompress(content)
        except (EOFError, gzip.BadGzipFile, zlib.error) as error:
            raise _corrupt(path, f"it does not unpack: {error}") from error
    if len(content) < _HEADER.size + _U32.size or not content.startswith(_MAGIC):
        raise _corrupt(path, "it is not a part of a log")
    body, (crc,) = content[: -_U32.size], _U32.unpack(content[-_U32.size :])
    actual = crc32c(body)
    if actual != crc:
        raise _corrupt(path, f"CRC32C is {actual:08x}, the file says {crc:08x}")
    _, first, last, previous, reason_bytes = _HEADER.unpack_from(body)
    offset = _HEADER.size + reason_bytes
    reason = body[_HEADER.size : offset].decode()
    entries: list[tuple[int, bytes]] = []
    chain = previous
    for index in range(first, last + 1):
        (size,) = _U32.unpack_from(body, offset)
        offset += _U32.size
        digest, entry = decode_log_record(body[offset : offset + size], index, str(path))
        offset += size
        chain = next_chain_digest(chain, entry)
        if chain != digest:
            raise _corrupt(path, f"the chain digest breaks at index {index}")
        entries.append((index, entry))
    if offset != len(body):
        raise _corrupt(path, f"{len(body) - offset} bytes follow the last entry")
    return Segment(first, last, previous, reason, tuple(entries), chain)


def gzipped(parts: Iterable[bytes]) -> Iterator[bytes]:
    """Compress a stream with gzip at level 1."""
    packer = zlib.compressobj(1, wbits=zlib.MAX_WBITS | 16)
    yield from filter(None, map(packer.compress, parts))
    yield packer.flush()


def _checksummed(blocks: Iterable[bytes]) -> Iterator[bytes]:
    crc = crc32c(b"")
    for block in blocks:
        crc = crc32c_extend(crc, block)
        yield block
    yield _U32.pack(crc)


def _blocks(header: SegmentHeader, records: Iterable[bytes]) -> Iterator[bytes]:
    reason = header.reason.encode()
    previous = header.previous_chain_digest
    if len(previous) != DIGEST_BYTES:
        raise ValueError(f"a chain digest has {DIGEST_BYTES} bytes, not {len(previous)}")
    first, last = header.first_index, header.last_index
    yield _HEADER.pack(_MAGIC, first, last, previous, len(reason)) + reason
    for record in records:
        yield _U32.pack(len(record)) + record


def _free_name(directory: Path, stem: str, suffix: str) -> Path:
    path = directory / f"{stem}{suffix}"
    number = 1
    while exists(path):
        number += 1
        path = directory / f"{stem}-{number}{suffix}"
    return path


def _corrupt(path: Path, what: str) -> CorruptionError:
    return CorruptionError(str(path), "", "", what=what, action=_ACTION)
