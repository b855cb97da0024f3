"""The log's LMDB table: limits, damaged records and their repair, and the stored doubt."""

from __future__ import annotations

import pytest

from storage import log_table
from storage.errors import CorruptionError, EntryNotFoundError
from storage.format import encode_log_record, next_chain_digest, seal, u64_key
from storage.log_records import HOLE, LogRecord, last_hole, patch_verified
from storage.log_table import LogTable, read_base, write_base
from storage.meta import LmdbMeta
from storage.tail_doubt import (
    TailDoubt,
    add_doubt,
    add_evidence,
    check_no_loss,
    clear_doubt,
    read_doubt,
)
from tests.storage.store_rig import entries, overwrite


@pytest.fixture
def table(log_env):
    """Entries 3 to 9, of which 4 is committed."""
    table = LogTable(log_env)
    table.append(entries(1, 9), committed=4)
    table.delete_prefix(3)
    return table


def damage(env, *indexes, record=b"damaged"):
    for index in indexes:
        overwrite(env, "log", u64_key(index), record)


def test_the_table_alone_keeps_entries_and_the_highest_commit_index(table, log_env):
    table.append([])
    table.append(entries(10, 11), committed=2)
    for one in (table, LogTable(log_env)):
        assert (one.first_index, one.last_index, one.committed_index) == (3, 11, 4)
        assert one.last_chain_digest == next_chain_digest(one.chain_digest(10), one.read(11))


def test_an_entry_may_have_exactly_the_maximum_size(table, monkeypatch):
    monkeypatch.setattr(log_table, "ENTRY_BYTES_MAX", 10)
    table.append(entries(10, 10))
    with pytest.raises(ValueError, match="11 bytes exceed 10"):
        table.append([(11, bytes(11))])


@pytest.mark.parametrize(("index", "opens"), [(5, True), (6, False), (9, False)])
def test_opening_checks_the_last_entries_and_the_one_before(
    table, log_env, monkeypatch, index, opens
):
    monkeypatch.setattr(log_table, "TAIL_ENTRIES_CHECKED", 3)
    damage(log_env, index)
    if opens:
        assert LogTable(log_env).last_index == table.last_index
    else:
        with pytest.raises(CorruptionError, match=f"index {index}"):
            LogTable(log_env)


@pytest.mark.parametrize("hole", [6, 8])
def test_opening_passes_over_a_known_hole(table, log_env, monkeypatch, hole):
    monkeypatch.setattr(log_table, "TAIL_ENTRIES_CHECKED", 3)
    damage(log_env, hole, record=HOLE)
    assert LogTable(log_env).last_index == table.last_index


@pytest.mark.usefixtures("table")
def test_opening_checks_the_entries_after_a_known_hole(log_env):
    damage(log_env, 5, record=HOLE)
    damage(log_env, 6)
    with pytest.raises(CorruptionError, match="index 6"):
        LogTable(log_env)


@pytest.mark.parametrize(
    ("database", "key", "record", "what"),
    [
        ("log", u64_key(5), None, r"6 entries are stored for indexes 3\.\.9"),
        ("log", u64_key(0), seal("log", u64_key(0), b"short"), "its body has 5 bytes"),
        ("meta", b"committed_index", seal("meta", b"committed_index", b"short"), "it has 5 bytes"),
    ],
    ids=["count", "base", "commit-index"],
)
@pytest.mark.usefixtures("table")
def test_wrong_counts_and_sizes_are_corruption(log_env, database, key, record, what):
    overwrite(log_env, database, key, record)
    with pytest.raises(CorruptionError, match=what):
        _ = LogTable(log_env).committed_index


@pytest.mark.parametrize("index", [3, 5, 9])
def test_a_missing_entry_is_corruption_for_a_read_and_a_scan(table, log_env, index):
    damage(log_env, index, record=None)
    for read in (lambda: table.read(index), lambda: list(table.scan(3))):
        with pytest.raises(CorruptionError, match=f"index {index}.*the entry is missing"):
            read()
    assert (table.sound_record(index), table.stored_record(index)) == (None, b"")


def test_an_append_does_not_overwrite_an_unknown_entry(table, log_env):
    damage(log_env, 11)
    with pytest.raises(CorruptionError, match="an entry that is not known"):
        table.append(entries(10, 10))
    assert (table.last_index, table.stored_record(11)) == (9, b"damaged")


@pytest.mark.parametrize(
    ("start", "stop", "named"), [(2, 5, 2), (3, 11, 10), (9, 12, 11), (10, 12, 10), (11, None, 11)]
)
def test_a_scan_beyond_the_log_names_the_missing_index_and_the_bounds(table, start, stop, named):
    with pytest.raises(EntryNotFoundError) as error:
        next(table.scan(start, stop))
    assert str(error.value) == str(EntryNotFoundError("log index", named, first=3, last=9))


@pytest.mark.parametrize(("before", "first", "last"), [(9, 9, 9), (10, 0, 0)])
def test_a_read_names_the_bounds_that_another_process_has_left(table, log_env, before, first, last):
    LogTable(log_env).delete_prefix(before)
    with pytest.raises(EntryNotFoundError) as error:
        table.read(before - 1)
    assert str(error.value) == str(
        EntryNotFoundError("log index", before - 1, first=first, last=last)
    )


@pytest.mark.parametrize("limit", [("_SLICE_BYTES", 2 * 46), ("_SLICE_ENTRIES", 2)], ids=str)
def test_a_scan_reads_ahead_one_slice(table, log_env, monkeypatch, limit):
    monkeypatch.setattr(log_table, *limit)
    scan = table.scan(3)
    next(scan)
    damage(log_env, 4, 5)
    assert next(scan) == entries(4, 4)[0]
    with pytest.raises(CorruptionError, match="index 5"):
        next(scan)


@pytest.mark.parametrize(("index", "digest_bytes"), [(9, 16), (10, 15)])
def test_a_log_begins_anew_only_beyond_its_end_and_with_a_whole_digest(table, index, digest_bytes):
    with pytest.raises(ValueError, match="cannot begin after"):
        table.begin_after(index, bytes(digest_bytes))


@pytest.mark.usefixtures("table")
def test_a_base_of_zero_is_stored_as_no_record(log_env):
    with log_env.write() as txn:
        write_base(log_env, txn, 0, b"?" * 16)
        assert read_base(log_env, txn) == (0, bytes(16))


def test_a_run_of_damaged_entries_is_patched_from_copies_that_the_chain_vouches_for(table, log_env):
    copies = [(index, table.sound_record(index)) for index in (5, 6)]
    forged = LogRecord(copies[0][1].digest, b"another entry")
    damage(log_env, 5, 6)
    assert patch_verified(table, [copies[0]]) == 0
    assert patch_verified(table, [(6, LogRecord(b"?" * 16, b"entry"))]) == 0
    assert patch_verified(table, [(5, forged), copies[1]]) == 1
    assert table.damaged == {5}
    damage(log_env, 6)
    assert patch_verified(table, copies) == 2
    assert (list(table.scan(3)), table.damaged) == (entries(3, 9), set())


def test_a_patch_leaves_pruned_and_sound_entries_alone(table):
    table.patch(dict.fromkeys((2, 5), LogRecord(b"?" * 16, b"other")))
    assert table.stored_record(2) == b""
    assert table.stored_record(5) == encode_log_record(5, table.chain_digest(5), b"entry    5")


def test_doubts_merge_into_the_widest_and_a_new_one_ends_an_acceptance(log_env):
    meta = LmdbMeta(log_env)
    assert (read_doubt(meta), last_hole(meta)) == (None, 0)
    add_doubt(meta, TailDoubt(5, 9, is_unbounded=True, is_accepted=True))
    add_doubt(meta, TailDoubt(7, 8))
    assert read_doubt(meta) == TailDoubt(5, 9, is_unbounded=True)
    clear_doubt(meta)
    assert read_doubt(meta) is None


@pytest.mark.parametrize(
    ("known", "reached", "doubt"),
    [
        (None, 5, None),
        (None, 6, TailDoubt(5, 6, is_unbounded=True)),
        (TailDoubt(5, 7), 7, TailDoubt(5, 7)),
        (TailDoubt(5, 7), 8, TailDoubt(5, 8, is_unbounded=True)),
    ],
)
def test_evidence_beyond_a_known_loss_makes_it_unbounded(log_env, known, reached, doubt):
    meta = LmdbMeta(log_env)
    if known:
        add_doubt(meta, known)
    add_evidence(meta, 5, reached)
    assert read_doubt(meta) == doubt


def test_only_a_proven_loss_that_nobody_accepted_is_corruption(log_env):
    meta = LmdbMeta(log_env)
    for doubt in (TailDoubt(5, 5), TailDoubt(5, 6, is_accepted=True)):
        add_doubt(meta, doubt)
        check_no_loss(meta, "file")
    add_doubt(meta, TailDoubt(5))
    with pytest.raises(CorruptionError, match="may lack entries after 5"):
        check_no_loss(meta, "file")


@pytest.mark.parametrize(("start", "stop"), [(10, None), (1, 1), (20, 12)])
def test_an_empty_scan_may_lie_outside_the_log(table, start, stop):
    assert list(table.scan(start, stop)) == []
