"""LMDB's meta pages and the commit mark, on files built from the documented layouts."""

from __future__ import annotations

import struct

import pytest

from storage.commit_mark import CommitMark, Mark, check_mark, read_mark
from storage.errors import REBUILD, CorruptionError
from storage.format import crc32c
from storage.pages import MetaPage, quick_check, read_meta_pages
from tests.storage.store_rig import open_descriptors


def meta_page(place, txn_id, *, size=512, magic=0xBEEFC0DE, version=1, flags=8, last=1):
    """The byte after the page size differs between commits."""
    fields = (place, flags, magic, version, size, txn_id % 256, last, txn_id)
    return struct.pack("=Q2xH4xII16xIB91xQQ", *fields).ljust(size, b"\0")


def write_pages(folder, *pages):
    (folder / "data.mdb").write_bytes(b"".join(pages))
    return folder / "data.mdb"


def write_commits(folder, even, odd):
    return write_pages(folder, meta_page(0, even), meta_page(1, odd))


def crc_of(txn_id):
    return crc32c(meta_page(txn_id % 2, txn_id)[:144])


@pytest.mark.parametrize(("ids", "newest"), [((0, 0), 0), ((0, 1), 1), ((2, 1), 0), ((2, 3), 1)])
def test_the_newest_commit_comes_first(tmp_path, ids, newest):
    write_commits(tmp_path, *ids)
    assert [page.place for page in quick_check(tmp_path)] == [newest, 1 - newest]


@pytest.mark.parametrize("ids", [(1, 2), (2, 2), (2, 5), (0, 2), (1, 0), (1, 1)])
def test_commits_must_be_successive_with_the_even_one_first(tmp_path, ids):
    with pytest.raises(CorruptionError, match="not successive"):
        read_meta_pages(write_commits(tmp_path, *ids))


@pytest.mark.parametrize("size", [512, 32768])
def test_the_smallest_and_the_largest_page_size_are_read(tmp_path, size):
    path = write_pages(tmp_path, meta_page(0, 2, size=size), meta_page(1, 1, size=size)[:152])
    assert read_meta_pages(path)[0].page_bytes == size


@pytest.mark.parametrize(
    ("second", "what"),
    [
        (meta_page(1, 1)[:151], "the file ends inside meta page 1"),
        (meta_page(1, 1, magic=1), "magic 0x1"),
        (meta_page(1, 1, version=2), "data version 2"),
        (meta_page(0, 1), "page number 0"),
        (meta_page(1, 1, flags=2), "flags 0x2"),
        (meta_page(1, 1, size=256), "the page size is 256"),
        (meta_page(1, 1, size=513), "the page size is 513"),
        (meta_page(1, 1, size=65536), "the page size is 65536"),
        (meta_page(1, 1, size=1024), "disagree on the page size: 512 and 1024"),
        (meta_page(1, 1, last=2), "the file is cut short"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_damaged_meta_page_is_refused(tmp_path, second, what):
    write_pages(tmp_path, meta_page(0, 0), second)
    with pytest.raises(CorruptionError, match=what):
        quick_check(tmp_path)


def test_the_mark_follows_each_commit_that_the_file_still_holds(tmp_path):
    write_commits(tmp_path, 2, 3)
    writer = CommitMark(tmp_path)
    body = struct.pack("<8sQII", b"LSMARK1\0", 3, crc_of(3), crc_of(2))
    assert (tmp_path / "commit-mark").read_bytes() == body + struct.pack("<I", crc32c(body))
    for ids, noted, mark in [
        ((4, 3), 4, Mark(4, crc_of(4), crc_of(3))),
        ((4, 5), 5, Mark(5, crc_of(5), crc_of(4))),
        ((6, 7), 6, Mark(6, crc_of(6), 0)),  # another thread has overwritten commit 5
        ((6, 7), 8, Mark(6, crc_of(6), 0)),  # an empty commit
    ]:
        write_commits(tmp_path, *ids)
        writer.note(noted)
        assert read_mark(tmp_path) == mark
    writer.close()
    assert open_descriptors(tmp_path) == []


def test_an_empty_mark_is_no_mark(tmp_path):
    (tmp_path / "commit-mark").touch()
    assert read_mark(tmp_path) is None


@pytest.mark.parametrize(("magic", "extra"), [(b"LSMARK2", b""), (b"LSMARK1", b"x")])
@pytest.mark.parametrize("name", ["log", "index"])
def test_another_kind_of_file_is_no_mark_and_only_an_index_is_rebuilt(tmp_path, name, magic, extra):
    body = struct.pack("<8sQII", magic, 1, 0, 0)
    (tmp_path / name).mkdir()
    (tmp_path / name / "commit-mark").write_bytes(body + struct.pack("<I", crc32c(body)) + extra)
    with pytest.raises(CorruptionError) as error:
        read_mark(tmp_path / name)
    assert (REBUILD in error.value.action) == (name == "index")


@pytest.mark.parametrize(
    ("mark", "what"),
    [
        (Mark(5, 55, 44), ""),
        (Mark(4, 44, 33), ""),
        (Mark(3, 33, 55), ""),
        (Mark(6, 66, 55), "commit 6 was durable, but the data file ends at commit 5"),
        (Mark(5, 1, 44), "the meta page of commit 5 is not the one it was"),
        (Mark(4, 1, 33), "the meta page of commit 4 is not the one it was"),
        (Mark(4, 44, 55), "commit 3 poses as commit 5"),
    ],
)
def test_the_data_file_must_hold_the_marked_commit(tmp_path, mark, what):
    found = ""
    try:
        check_mark(tmp_path, mark, MetaPage(1, 5, 512, 1, 55), MetaPage(0, 4, 512, 1, 44))
    except CorruptionError as error:
        found = error.what.partition(":")[0]
    assert found == what
