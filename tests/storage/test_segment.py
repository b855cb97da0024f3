"""Segment files and sealed records whose checksum is right and whose content is not."""

from __future__ import annotations

import struct
from pathlib import Path

import pytest
import xxhash

from storage.errors import CorruptionError, DiskFaultError
from storage.format import crc32c, encode_log_record, key_u64, next_chain_digest, seal, unseal
from storage.segment import (
    QUARANTINE,
    SegmentHeader,
    decode_segment,
    flush_segment,
    read_segment,
    write_segment,
)

BEFORE = b"p" * 16
RECORD = encode_log_record(7, next_chain_digest(BEFORE, b"entry"), b"entry")


def segment(
    *, magic=b"LSQUAR1\0", last=7, before=BEFORE, reason=b"why", records=(RECORD,), tail=b""
):
    body = struct.pack("<8sQQ16sI", magic, 7, last, before, len(reason)) + reason
    body += b"".join(struct.pack("<I", len(record)) + record for record in records) + tail
    return body + struct.pack("<I", crc32c(body))


def test_segments_of_one_range_are_numbered_and_flushed_with_their_directories(tmp_path, flushed):
    folder, header = tmp_path / "new/quarantine", SegmentHeader(7, 7, BEFORE, "why")
    paths = [write_segment(folder, QUARANTINE, header, [RECORD]) for _ in range(3)]
    assert [path.stem for path in paths] == ["log-7-7", "log-7-7-2", "log-7-7-3"]
    assert flushed[-3:] == [paths[2], folder, folder.parent]
    assert paths[2].read_bytes() == segment()
    assert read_segment(paths[2]).entries == ((7, b"entry"),)


def test_a_segment_needs_a_whole_digest_and_a_file_to_flush(tmp_path):
    with pytest.raises(ValueError, match="16 bytes, not 15"):
        write_segment(tmp_path, QUARANTINE, SegmentHeader(7, 7, BEFORE[1:], ""), [RECORD])
    with pytest.raises(DiskFaultError):
        flush_segment(tmp_path / "missing")


def test_the_shortest_segment_has_no_entry_and_no_reason():
    content = segment(last=6, reason=b"", records=())
    assert decode_segment(content, Path("file")).last_chain_digest == BEFORE
    with pytest.raises(CorruptionError, match="it is not a part of a log"):
        decode_segment(content[:-1], Path("file"))


@pytest.mark.parametrize(
    ("fields", "what"),
    [
        ({"magic": b"LSQUAR2\0"}, "it is not a part of a log"),
        ({"before": b"?" * 16}, "the chain digest breaks at index 7"),
        ({"tail": b"xy"}, "2 bytes follow the last entry"),
    ],
)
def test_a_segment_with_a_valid_checksum_is_still_checked(fields, what):
    with pytest.raises(CorruptionError, match=what):
        decode_segment(segment(**fields), Path("file"))


@pytest.mark.parametrize(
    ("header", "what"),
    [((2, 0, 4), "format 2/0"), ((1, 1, 4), "format 1/1"), ((1, 0, 5), "length 5")],
)
def test_a_sealed_record_with_a_valid_checksum_is_still_checked(header, what):
    rest = struct.pack("<HHI", *header) + b"body"
    record = struct.pack("<I", crc32c(b"meta\0key" + rest)) + rest
    with pytest.raises(CorruptionError, match=what):
        unseal("meta", b"key", record, file="file", name="key")


def test_a_sealed_record_may_be_empty_and_a_key_longer_than_its_number():
    assert unseal("meta", b"key", seal("meta", b"key"), file="file", name="key") == b""
    assert key_u64(bytes(7) + b"\x05rest") == 5


def test_a_long_entry_is_chained_like_a_short_one():
    entry = bytes(range(256)) * 17
    assert next_chain_digest(BEFORE, entry) == xxhash.xxh3_128_digest(BEFORE + entry)
