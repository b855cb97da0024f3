"""The check of B-tree pages, on files built from the documented layout."""

from __future__ import annotations

import errno
import os
import struct
from unittest import mock

import pytest

from storage.page_layout import KeyRange, LayoutError, PageLayout
from tests.storage.lmdb_pages import BRANCH, SIZE, branch, large, node, overflow, page, patched

ROOT = 3


@pytest.fixture
def fault(tmp_path):
    """The fault in a file whose database "db" has the given pages, from its root on."""

    def check(*pages, keys=KeyRange("db")):  # noqa: B008 - immutable
        meta = struct.pack("=120xQQ", 1, 2).ljust(SIZE, b"\0")
        main = page(2, node(b"db", struct.pack("=40xQ", ROOT), flags=2))
        (tmp_path / "data").write_bytes(b"".join([bytes(SIZE), meta, main, *pages]))
        with (tmp_path / "data").open("rb") as file:
            try:
                layout = PageLayout(file.fileno(), SIZE, txn_id=7)
                layout.check([keys]) if keys else layout.check_all()
            except LayoutError as error:
                return str(error)
        return ""

    return check


TWO = page(ROOT, node(b"a", b"odd"), node(b"bb", b"odd"))


@pytest.mark.parametrize(
    ("root", "what"),
    [
        (TWO, ""),
        (page(ROOT, node(b"a", bytes(SIZE - 18 - 9))), ""),
        (patched(TWO, 0, 4), "page 3 has a damaged header"),
        (patched(TWO, 10, 4), "page 3 has a damaged header"),
        (patched(TWO, 12, 16), "page 3 has a damaged header"),
        (patched(TWO, 12, 19), "page 3 has a damaged header"),
        (patched(TWO, 14, 18), "page 3 has a damaged header"),
        (patched(TWO, 14, SIZE), "page 3 has a damaged header"),
        (patched(TWO, 16, SIZE - 2), "page 3 has a damaged record header"),
        (page(ROOT, node(b"a", flags=4)), "page 3 has a damaged record header"),
        (page(ROOT, node(b"a", b"tree", flags=2)), "page 3 has a damaged record header"),
        (page(ROOT, node(b"a", b"odd", size=1)), "the records of page 3 overlap or leave a gap"),
        (page(ROOT, node(b"a"), node(b"a")), "the keys of page 3 are out of order"),
        (page(ROOT, node(b"a"), node(b"c"), node(b"b")), "the keys of page 3 are out of order"),
        (TWO[:-1], "page 3 lies beyond the end of the file"),
        (branch(ROOT, (b"", ROOT)), "page 3 does not belong below its branch"),
        (page(ROOT, node(b"", size=4, flags=1), kind=BRANCH), f"page {2**32 + 4} lies beyond"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
@pytest.mark.parametrize("keys", [KeyRange("db"), None], ids=["range", "all"])
def test_each_kind_of_damage_to_a_page_is_named(fault, root, what, keys):
    found = fault(root, keys=keys)
    assert (found[: len(what)], bool(found)) == (what, bool(what))


@pytest.mark.parametrize(
    ("left", "right", "misplaced"), [(b"al", b"mz", None), (b"am", b"nz", 4), (b"ak", b"lz", 5)]
)
def test_a_leaf_has_only_keys_from_its_separator_to_below_the_next(fault, left, right, misplaced):
    leaves = [
        page(number, node(keys[:1]), node(keys[1:])) for number, keys in [(4, left), (5, right)]
    ]
    what = f"page {misplaced} does not belong below its branch" if misplaced else ""
    assert fault(branch(ROOT, (b"", 4), (b"m", 5)), *leaves) == what


@pytest.mark.parametrize(("depth", "is_refused"), [(32, False), (33, True)])
def test_a_tree_has_at_most_lmdbs_32_levels(fault, depth, is_refused):
    branches = [branch(number, (b"", number + 1)) for number in range(ROOT, ROOT + depth - 1)]
    assert bool(fault(*branches, page(ROOT + depth - 1, node(b"a")))) == is_refused


@pytest.mark.parametrize(("key", "checked"), [(b"e", "cdefg"), (b"a", "abc")])
def test_a_write_checks_two_leaves_on_each_side_of_its_own(fault, key, checked):
    names = "abcdefghi"
    root = branch(ROOT, *((name.encode(), number) for number, name in enumerate(names, 4)))

    def leaves(damaged):
        for number, name in enumerate(names, 4):
            yield bytes(SIZE) if name == damaged else page(number, node(name.encode()))

    found = [name for name in names if fault(root, *leaves(name), keys=KeyRange("db", key, key))]
    assert "".join(found) == checked


@pytest.mark.parametrize(("size", "pages"), [(SIZE - 16, 1), (SIZE - 15, 2)])
def test_a_large_value_has_just_the_pages_that_it_needs(fault, size, pages):
    root = page(ROOT, large(b"k", 4, size))
    own, other = KeyRange("db", b"k", b"k"), KeyRange("db", b"l", b"l")
    assert fault(root, overflow(4, pages), keys=own) == ""
    assert "does not begin a value" in fault(root, overflow(4, 3 - pages), keys=own)
    assert fault(root, overflow(4, 3 - pages), keys=other) == ""


def test_shared_overflow_pages_and_a_missing_database_are_damage(fault):
    root = page(ROOT, large(b"k", 4, 9), large(b"l", 4, 9))
    assert fault(root, overflow(4, 1)) == "two records of the database db share a page"
    assert fault(TWO, keys=KeyRange("other")) == "the database other is not listed"


def test_only_an_io_error_is_damage(fault):
    with mock.patch.object(os, "pread", side_effect=OSError(errno.EIO, "")):
        assert fault(TWO) == "page 1 has an unreadable sector"
    with (
        mock.patch.object(os, "pread", side_effect=PermissionError),
        pytest.raises(PermissionError),
    ):
        fault(TWO)


def test_a_range_covers_the_ranges_within_it_of_the_same_database():
    others = [("db", b"b", b"d"), ("db", b"a", b"d"), ("db", b"b", b"e"), ("other", b"c", b"c")]
    covered = [KeyRange("db", b"b", b"d").covers(KeyRange(*other)) for other in others]
    assert covered == [True, False, False, False]
