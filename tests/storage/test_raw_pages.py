"""Plain reads of an LMDB file: its free pages, and what is left of its records."""

from __future__ import annotations

import errno
import os
import struct
from contextlib import closing
from unittest import mock

import pytest

from storage import free_pages
from storage.salvage.raw_lmdb import LmdbNode, LmdbTree, RawLmdb
from tests.storage.lmdb_pages import BRANCH, branch, large, node, overflow, page, patched
from tests.storage.store_rig import open_descriptors

SIZE = 4096
NO_PAGE = 2**64 - 1


def meta(place, txn_id, *, free_root=NO_PAGE, main_root=NO_PAGE):
    fields = (place, 8, 0xBEEFC0DE, 1, SIZE, free_root, 1, main_root, 1, txn_id)
    return struct.pack("=Q2xH4xII16xI36xQ32xQQQQ", *fields).ljust(SIZE, b"\0")


def write(folder, *pages):
    (folder / "data.mdb").write_bytes(b"".join(one.ljust(SIZE, b"\0") for one in pages))
    return folder


def u64(*numbers):
    return struct.pack(f"={len(numbers)}Q", *numbers)


def holes(folder):
    with mock.patch.object(free_pages, "punch_hole") as punch:
        free_pages.give_back(folder)
    assert open_descriptors(folder) == []
    return [(at // SIZE, size // SIZE) for _, at, size in (call.args for call in punch.mock_calls)]


def test_runs_of_pages_that_older_commits_freed_become_holes(tmp_path):
    assert holes(write(tmp_path, meta(0, 8), meta(1, 9))) == []
    many = u64(9000, *range(100, 9100))  # over 64 KiB, so its size needs both halves of the field
    write(
        tmp_path, meta(0, 8), meta(1, 9, free_root=2),
        branch(2, (b"", 3), (u64(8), 4)),
        page(3, node(u64(6), u64(2, 31, 40, 77)), large(u64(7), 5, len(many))),
        page(4, node(u64(8), u64(2, 32, 30)), node(u64(9), u64(1, 50))),
        bytes(16) + many,
    )  # fmt: skip
    assert holes(tmp_path) == [(30, 3), (40, 1), (100, 9000)]


def leaf(number, *nodes, **options):
    return page(number, *nodes, size=SIZE, **options)


def database(number, records, root):
    return leaf(number, node(b"db", bytes(32) + u64(records, root), flags=2))


@pytest.mark.parametrize(
    ("metas", "tree"),
    [
        ([meta(0, 8, main_root=2), meta(1, 9, main_root=3)], LmdbTree(3, 4)),
        ([meta(0, 10, main_root=2), meta(1, 9, main_root=3)], LmdbTree(0, NO_PAGE)),
        ([meta(0, 8, main_root=2), meta(0, 9, main_root=3)], LmdbTree(0, NO_PAGE)),
        ([b"", b""], None),
    ],
    ids=["second", "first", "damaged", "none"],
)
def test_a_database_is_found_in_the_newest_readable_commit(tmp_path, metas, tree):
    with closing(
        RawLmdb(write(tmp_path, *metas, database(2, 0, NO_PAGE), database(3, 3, 4)))
    ) as raw:
        assert (raw.tree("db"), raw.tree("other")) == (tree, None)
    assert open_descriptors(tmp_path) == []
    assert [LmdbTree(*one).is_empty for one in [(0, NO_PAGE), (0, 0), (1, NO_PAGE)]] == [
        True,
        False,
        False,
    ]


def test_records_come_in_order_without_loops_or_unreadable_pages(tmp_path):
    root = leaf(2, *(node(b"k", size=child) for child in (3, 2, 99, 4, 3)), kind=BRANCH)
    first, second = (
        leaf(3, node(b"a", b"one")),
        leaf(4, large(b"b", 5, 3), large(b"c", 5, 6 * SIZE + 1)),
    )
    with closing(
        RawLmdb(write(tmp_path, b"", meta(1, 1), root, first, second, overflow(5, 1)[:16] + b"two"))
    ) as raw:
        assert list(raw.records(LmdbTree(3, 2))) == [(b"a", b"one"), (b"b", b"two"), (b"c", b"")]
        assert len(raw.value(LmdbNode(b"", 6 * SIZE, 1, memoryview(u64(5))))) == 6 * SIZE
        assert raw.value(LmdbNode(b"", 99, 1, memoryview(b"cut"))) == b"cut"
        with mock.patch.object(os, "pread", side_effect=[OSError(errno.EIO, ""), PermissionError]):
            assert raw.leaf(3) == []
            with pytest.raises(PermissionError):
                raw.leaf(3)


@pytest.mark.parametrize(
    ("damage", "keys"),
    [
        ({0: 3}, "abcd"),
        ({10: 3}, "abcd"),
        ({0: 3, 10: 3}, ""),
        ({12: 16}, "abcd"),
        ({12: 25, 14: 0}, "abcd"),
        ({14: 0, 16: 15, 18: SIZE - 7}, "cd"),
    ],
    ids=str,
)
def test_a_leafs_records_are_found_by_their_offsets_or_one_after_another(tmp_path, damage, keys):
    content = leaf(2, node(b"a"), large(b"b", 9, 999), node(b"c", b"even"), node(b"d", b"odd"))
    for offset, value in damage.items():
        content = patched(content, offset, value)
    with closing(RawLmdb(write(tmp_path, b"", meta(1, 1), content))) as raw:
        assert b"".join(sorted(one.key for _, one in raw.all_leaves())).decode() == keys
