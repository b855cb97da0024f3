"""The archive at its boundaries: segment size, expiry, scans, copies, and its child process."""

from __future__ import annotations

import io
import signal
import sys
from types import SimpleNamespace
from unittest import mock

import pytest
import xxhash

from storage import archive, archive_copy, remote_archive
from storage.archive import ArchiveChild, ArchiveError, archive_segment, archived, expire, scan_all
from storage.archive_copy import MissingRange, export_copy, find_missing, import_copy
from storage.errors import CorruptionError
from storage.log_table import LogTable
from storage.remote_archive import RemoteArchive
from storage.segment import ARCHIVE, SegmentHeader, decode_segment, encode_segment
from tests.storage.store_rig import entries, open_descriptors


@pytest.fixture
def log(log_env):
    """Entries 1 to 12."""
    log = LogTable(log_env)
    log.append(entries(1, 12))
    return log


@pytest.fixture
def folder(tmp_path):
    return tmp_path / "archive"


def export(log, folder, *spans, first=1):
    for low, high in spans:
        archive.export_segment(log, folder, low, high + 1)
    log.delete_prefix(first)


def spans_in(folder):
    return [(low, high) for low, high, _ in archived(folder)]


@pytest.mark.parametrize(("size", "stop"), [(30, 4), (31, 5)])
def test_a_segment_ends_with_the_entry_that_reaches_its_size(log, folder, monkeypatch, size, stop):
    monkeypatch.setattr(archive, "SEGMENT_BYTES", size)
    assert (archive_segment(log, folder, 1), spans_in(folder)) == (1, [])
    assert (archive_segment(log, folder, 13), spans_in(folder)) == (stop, [(1, stop - 1)])


@pytest.mark.parametrize(("first", "before", "stop"), [(1, 5, 5), (12, 13, 13)])
def test_a_segment_that_holds_the_first_entry_is_flushed_and_reused(
    log, folder, flushed, *, first, before, stop
):
    export(log, folder, (1, 12), first=first)
    flushed.clear()
    assert (archive_segment(log, folder, before), spans_in(folder)) == (stop, [(1, 12)])
    assert flushed[0] == folder / "log-1-12.gz"


def test_a_segment_that_reads_back_differently_is_corruption(log, folder):
    with (
        mock.patch.object(archive, "read_segment"),
        pytest.raises(CorruptionError, match="does not read"),
    ):
        archive_segment(log, folder, 5)


@pytest.mark.parametrize(
    ("most_bytes", "before", "kept"), [(30, 9, 3), (29, 9, 2), (0, 4, 2), (0, 5, 1)]
)
def test_the_oldest_segments_expire_beyond_the_size_and_below_the_index(
    tmp_path, most_bytes, before, kept
):
    spans = [(1, 2), (3, 4), (5, 6)]
    for low, high in spans:
        (tmp_path / f"log-{low}-{high}.gz").write_bytes(bytes(10))
    expire(tmp_path, most_bytes, before)
    assert spans_in(tmp_path) == spans[-kept:]


def test_a_scan_yields_each_entry_once_from_overlapping_segments_and_the_log(log, folder):
    export(log, folder, (1, 3), (3, 5), (8, 11), first=10)
    present = [*entries(1, 5), *entries(8, 12)]
    for start, stop in [(1, 13), (3, 4), (5, 9), (2, 10), (9, 11), (11, 12)]:
        expected = [one for one in present if start <= one[0] < stop]
        assert list(scan_all(log, folder, start, stop)) == expected


def test_a_scan_reads_no_segment_outside_its_range(log, folder):
    export(log, folder, (4, 6), first=10)
    for name in ("log-1-3.gz", "log-7-9.gz"):
        (folder / name).write_bytes(b"damaged")
    assert list(scan_all(log, folder, 4, 7)) == entries(4, 6)


@pytest.mark.parametrize(
    ("spans", "missing"),
    [
        ([], (1, 9)),
        ([(1, 2), (4, 5), (9, 9)], (6, 8)),
        ([(2, 6), (7, 11)], (1, 1)),
        ([(1, 9)], None),
    ],
    ids=str,
)
def test_the_newest_missing_range_is_found_with_its_digest(log, folder, spans, missing):
    wanted = missing and MissingRange(*missing, log.chain_digest(missing[1]))
    export(log, folder, *spans, first=10)
    assert find_missing(log, folder) == wanted


def test_a_copy_needs_room_for_a_segment_beside_the_newer_ones(log, folder):
    export(log, folder, (1, 2), (8, 9), first=10)
    needed = (folder / "log-8-9.gz").stat().st_size + archive.SEGMENT_BYTES
    assert [bool(find_missing(log, folder, size)) for size in (needed - 1, needed)] == [False, True]


@pytest.mark.parametrize(
    ("first", "last", "size", "copied_from"),
    [
        (1, 12, 99, 8),
        (1, 12, 20, 11),
        (1, 12, 21, 10),
        (9, 10, 99, 9),
        (1, 8, 99, 8),
        (1, 2, 99, 2),
        (4, 7, 99, 4),
    ],
)
def test_an_export_has_the_newest_wanted_entries_of_one_source(
    log, folder, monkeypatch, *, first, last, size, copied_from
):
    monkeypatch.setattr(archive_copy, "SEGMENT_BYTES", size)
    wanted = MissingRange(first, last, log.chain_digest(last))
    export(log, folder, (2, 7), first=8)
    segment = decode_segment(export_copy(log, folder, wanted), folder / "copy.gz")
    assert list(segment.entries) == entries(copied_from, last)


def test_an_import_is_flushed_and_an_empty_one_is_refused(log, folder, flushed):
    wanted = MissingRange(1, 4, log.chain_digest(4))
    empty = b"".join(encode_segment(ARCHIVE, SegmentHeader(5, 4, wanted.digest, ""), []))
    with pytest.raises(ArchiveError, match="of another log"):
        import_copy(log, folder, wanted, empty)
    import_copy(log, folder, wanted, export_copy(log, folder, wanted))
    assert (flushed[-3:], folder.stat().st_mode & 0o007) == (
        [folder / "log-1-4.gz", folder, folder.parent],
        0,
    )


@pytest.mark.parametrize(
    ("stderr", "text"), [(b"one\ntwo\nlast\n", "last"), (b"", "exit status -9")]
)
def test_a_stopped_child_is_killed_and_its_failure_has_its_last_line(tmp_path, stderr, text):
    child = ArchiveChild(tmp_path)
    with mock.patch.object(archive.subprocess, "Popen") as popen:
        process = popen.return_value.__enter__.return_value
        process.configure_mock(returncode=0, **{"communicate.return_value": (b"7\n", stderr)})
        assert (child.write(9), process.kill.call_count) == (7, 0)
        child.stop()
        process.returncode = -signal.SIGKILL
        with pytest.raises(ArchiveError, match=f"^{text}$"):
            child.write(9)
    assert process.kill.call_count == 2


@pytest.mark.parametrize(("before", "uploads"), [(2, 0), (3, 1)])
def test_an_upload_starts_only_for_a_segment_that_is_due(log, folder, before, uploads):
    export(log, folder, (1, 2), (3, 4))
    with mock.patch.object(ArchiveChild, "run") as run:
        ArchiveChild(folder.parent).upload(before, "s3://bucket", "", "")
    assert run.call_count == uploads


@pytest.fixture
def bucket(monkeypatch):
    """Stands in for boto3. The objects are kept by key."""
    objects = {}

    def paginate(**request):
        found = [key for key in objects if key.startswith(request["Prefix"])]
        return [
            {},
            *({"Contents": [{"Key": key, "Size": len(objects[key])}]} for key in found[::-1]),
        ]

    client = SimpleNamespace(
        put_object=lambda **request: objects.setdefault(request["Key"], request["Body"]),
        get_object=lambda **request: {"Body": io.BytesIO(objects[request["Key"]])},
        get_paginator=lambda _: SimpleNamespace(paginate=paginate),
    )
    boto3, botocore = mock.Mock(), mock.Mock()
    boto3.Session.return_value.client.return_value = client
    botocore.exceptions.BotoCoreError = botocore.exceptions.ClientError = KeyError
    monkeypatch.setitem(sys.modules, "boto3", boto3)
    monkeypatch.setitem(sys.modules, "botocore", botocore)
    return SimpleNamespace(objects=objects, boto3=boto3, botocore=botocore)


def test_segments_move_to_the_bucket_and_come_back(log, folder, bucket, tmp_path):
    export(log, folder, (1, 2), (3, 4), (5, 6))
    content = (folder / "log-3-4.gz").read_bytes()
    remote = RemoteArchive("s3://bucket/a/b/", "endpoint", "region")
    remote.move(folder, 6)
    bucket.objects["a/b/notes.txt"] = b""
    first, second = remote.segments()
    assert (spans_in(folder), first[:2], second[:2], second.bytes) == (
        [(5, 6)],
        (1, 2),
        (3, 4),
        len(content),
    )
    for _ in range(2):
        assert remote.fetch(second, tmp_path / "new/folder").read_bytes() == content
    assert bucket.boto3.Session.mock_calls == [
        mock.call(region_name="region"),
        mock.call().client("s3", endpoint_url="endpoint", config=mock.ANY),
    ]
    del bucket.objects[first.key]
    with pytest.raises(ArchiveError, match="s3://bucket/a/b/"):
        remote.fetch(first, tmp_path)


def test_a_local_segment_stays_if_its_object_reads_back_differently(log, folder, bucket, capsys):
    export(log, folder, (1, 2))
    content = (folder / "log-1-2.gz").read_bytes()
    bucket.objects[f"log-1-2-{xxhash.xxh3_64_intdigest(content)}.gz"] = b"damaged"
    for status, spans in [(1, [(1, 2)]), (0, [])]:
        with mock.patch.object(remote_archive, "lower_priority") as lower:
            assert remote_archive._main([str(folder), "9", "s3://bucket"]) == status  # noqa: SLF001
        assert (spans_in(folder), lower.called) == (spans, True)
        assert ("fails the checksum in its name" in capsys.readouterr().err) == bool(status)
        bucket.objects.clear()


@pytest.mark.parametrize(
    ("url", "endpoint", "what"),
    [
        ("s3://", "", "not an archive URL"),
        ("bucket/prefix", "", "not an archive URL"),
        ("s3://name:word@bucket", "", "takes no credentials"),
        ("s3://bucket", "name@host", "takes no credentials"),
    ],
)
@pytest.mark.usefixtures("bucket")
def test_a_wrong_location_is_refused(url, endpoint, what):
    with pytest.raises(ArchiveError, match=what):
        RemoteArchive(url, endpoint)


@pytest.mark.usefixtures("bucket")
def test_segments_in_the_bucket_are_not_missing_and_need_no_room(log, folder):
    wanted, remote = MissingRange(1, 3, log.chain_digest(3)), RemoteArchive("s3://bucket")
    export(log, folder, (4, 9), first=10)
    remote.move(folder, 10)
    assert find_missing(log, folder, most_bytes=1, remote=remote) == wanted


@pytest.mark.parametrize(("before", "status", "output"), [("5", 0, "5\n"), ("99", 1, "")])
@pytest.mark.usefixtures("log")
def test_the_archiving_command_prints_the_next_index_or_fails(
    log_env, capsys, before, status, output
):
    log_env.close()  # LMDB opens a file once in a process
    folder = log_env.path.parent
    with mock.patch.object(archive, "lower_priority") as lower:
        assert archive._main([str(folder), before]) == status  # noqa: SLF001
    printed = capsys.readouterr()
    assert (printed.out, bool(printed.err), lower.called) == (output, bool(status), True)
    assert open_descriptors(folder) == []


def test_archived_entries_are_deleted_in_transactions_of_a_fixed_size(log, folder, monkeypatch):
    monkeypatch.setattr(archive, "DELETE_ENTRIES", 3)
    with mock.patch.object(log, "delete_prefix", wraps=log.delete_prefix) as delete:
        stops = list(archive.archive_log(SimpleNamespace(journal=log, archive_path=folder), 9))
    assert (stops, [call.args[0] for call in delete.mock_calls]) == ([9], [4, 7, 9])
