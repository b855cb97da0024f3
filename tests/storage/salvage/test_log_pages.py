"""What a salvage concludes about a log's base and end from the pages that are left."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from storage.archive import export_segment
from storage.errors import CorruptionError
from storage.format import GENESIS_DIGEST, encode_log_record, seal, u64_key
from storage.log_table import BASE
from storage.memory import MemoryJournal
from storage.meta import LmdbMeta
from storage.salvage.log_pages import LogPages
from storage.salvage.meta_copy import keep_meta_copy
from storage.salvage.raw_lmdb import LmdbTree
from tests.storage.store_rig import entries

JOURNAL = MemoryJournal()
JOURNAL.append(entries(1, 9))
SNAPSHOTS = {index: JOURNAL.chain_digest(index) for index in (4, 6)}


def record(index):
    """The key and value of an entry; of the base record for a negative index."""
    if index < 0:
        return u64_key(0), seal("log", u64_key(0), BASE.pack(-index, JOURNAL.chain_digest(-index)))
    return u64_key(index), encode_log_record(
        index, JOURNAL.chain_digest(index), JOURNAL.read(index)
    )


class Pages:
    """Stands for `RawLmdb`: a tree that reaches some records, and other leaves with one each."""

    def __init__(self, count, reached, loose=()):
        self._tree = None if count is None else LmdbTree(count, 2)
        self._reached = list(reached)
        self._leaves = [
            SimpleNamespace(key=key, value=value) for key, value in (*self._reached, *loose)
        ]

    def tree(self, _name):
        return self._tree

    def records(self, _tree):
        return iter(self._reached)

    def all_leaves(self):
        return enumerate(self._leaves)

    def leaf(self, number):
        return [self._leaves[number]]

    def value(self, node):
        return node.value


def pages_of(env, count, reached, loose=()):
    return LogPages(Pages(count, map(record, reached), map(record, loose)), env, env.path.parent)


@pytest.mark.parametrize(
    ("left", "base", "end"),
    [
        ((8, [-2, 3, 8], []), 2, 9),
        ((9, [1, 8], []), 0, 9),
        ((7, [8], [-3, -2]), 3, None),
        ((7, [8], [2, 1]), 0, None),
        ((8, [8], [2]), 0, None),
        ((7, [8], [2]), 4, None),
        ((None, [], []), 4, None),
        ((0, [], []), 4, None),
    ],
    ids=[
        "stated",
        "first",
        "old-bases",
        "loose-first",
        "counts-all",
        "snapshot",
        "no-tree",
        "zeros",
    ],
)
def test_the_base_is_read_or_else_guessed_and_only_a_read_one_gives_the_end(
    log_env, left, base, end
):
    pages = pages_of(log_env, *left)
    assert pages.copy_entries(SNAPSHOTS).base == (base, JOURNAL.chain_digest(base))
    assert pages.stated_end() == end


def test_without_a_base_record_the_log_begins_after_the_archive_or_at_one(log_env):
    assert pages_of(log_env, None, []).copy_entries({}).base == (0, GENESIS_DIGEST)
    for first in (1, 3, 5):
        export_segment(JOURNAL, log_env.path.parent / "archive", first, first + 2)
    assert pages_of(log_env, 1, [8], [-2]).copy_entries(SNAPSHOTS).base[0] == 6


def test_loose_pages_fill_holes_from_the_end_and_show_the_highest_entry(log_env, monkeypatch):
    monkeypatch.setattr("storage.salvage.log_pages.BATCH_RECORDS", 2)
    assert pages_of(log_env, None, []).highest_index() == 0
    pages = pages_of(log_env, 7, [1, 7], [2, 4, 5, 6, 9, 8])
    log = pages.copy_entries({})
    log.find_holes()
    pages.fill_holes(log)
    assert (log.damaged, log.last_index, pages.highest_index()) == ({2, 3}, 7, 9)


@pytest.mark.parametrize(
    ("count", "has_value", "is_whole"), [(1, True, True), (2, True, False), (0, False, False)]
)
def test_the_older_copy_fills_in_only_for_missing_metadata(log_env, count, has_value, is_whole):
    reached = [(b"owner", seal("meta", b"owner", b"new") if has_value else b"damaged")]
    pages = LogPages(Pages(count, reached), log_env, log_env.path.parent)
    if not is_whole:
        with pytest.raises(CorruptionError, match="both unreadable"):
            pages.copy_meta()
    keep_meta_copy(log_env.path.parent, {"owner": b"old", "other": b"old"})
    assert pages.copy_meta() == is_whole
    expected = {"owner": b"new" if has_value else b"old"} | ({} if is_whole else {"other": b"old"})
    assert LmdbMeta(log_env).items() == expected
