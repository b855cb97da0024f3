"""The log under repair: holes, cuts, a new base, and what its write-ahead log adds."""

from __future__ import annotations

from contextlib import ExitStack, closing
from functools import reduce

import pytest

from storage import wal
from storage.errors import CorruptionError
from storage.format import GENESIS_DIGEST, encode_log_record, next_chain_digest, u64_key
from storage.journal import encode_append
from storage.log_records import HOLE, LogRecord
from storage.log_table import LogTable
from storage.salvage import damaged_log
from storage.salvage.damaged_log import DamagedLog
from storage.salvage.log import salvage_log
from storage.salvage.log_pages import LogPages
from storage.tail_doubt import TailDoubt, read_doubt
from tests.storage.store_rig import entries, open_descriptors, overwrite


def record(index):
    chain = [entry for _, entry in entries(1, index)]
    return LogRecord(reduce(next_chain_digest, chain, GENESIS_DIGEST), chain[-1])


def stored(*indexes):
    return [(index, encode_log_record(index, *record(index))) for index in indexes]


def foreign(index):
    return index, encode_log_record(index, b"?" * 16, b"of another log")


def set_aside(log):
    return {path.name: path.read_bytes() for path in log.env.path.glob("entries-*")}


@pytest.fixture
def log(log_env, monkeypatch):
    """Entries 3 to 9, of which 6 is committed."""
    monkeypatch.setattr(damaged_log, "BATCH_RECORDS", 2)
    table = LogTable(log_env)
    table.append(entries(1, 9), committed=6)
    table.delete_prefix(3)
    return DamagedLog(log_env)


def test_an_empty_log_has_nothing(log_env):
    log = DamagedLog(log_env)
    assert (log.last_index, log.committed_index, log.digest(0)) == (0, 0, GENESIS_DIGEST)
    log.put(stored(1))
    assert (log.sound_record(1), log.digest(2)) == (record(1), None)


def test_records_after_the_base_are_stored_with_holes_between_them(log):
    log.put([*stored(2, 12), foreign(3), *stored(13)])
    log.find_holes()
    assert (log.stored(2), log.last_index, log.damaged) == (None, 13, {3, 10, 11})
    assert (log.stored(10), log.stored(3)) == (HOLE, HOLE + foreign(3)[1])
    assert sorted(log.holes_after(10)) == [11]
    log.patch({10: record(10)})
    assert (log.damaged, log.sound_record(10)) == ({3, 11}, record(10))


def test_a_digest_is_known_from_its_entry_or_from_the_next(log):
    log.put([(5, HOLE)])
    assert [log.continues(at, record(at).digest) for at in (2, 5, 9, 10)] == [True] * 3 + [False]
    assert not log.continues(5, b"?" * 16)


@pytest.mark.parametrize(
    ("committed", "last_kept", "doubt"),
    [
        (6, 4, TailDoubt(4, 9)),
        (6, 8, TailDoubt(8, 9)),
        (11, 8, TailDoubt(8, 11, is_unbounded=True)),
    ],
)
def test_a_cut_keeps_the_entries_aside_and_records_the_loss(log, committed, last_kept, doubt):
    log.store_committed(committed)
    log.damaged.update((3, 9))
    log.cut(last_kept)
    removed = b"".join(one for _, one in stored(*range(last_kept + 1, 10)))
    assert set_aside(log) == {f"entries-{last_kept + 1}-9.damaged": removed}
    assert (read_doubt(log.meta), log.committed_index) == (doubt, min(committed, last_kept))
    assert (log.last_index, LogTable(log.env).last_index, log.damaged) == (
        last_kept,
        last_kept,
        {3},
    )


def test_a_cleared_log_begins_at_one_and_remembers_how_long_it_was(log):
    log.damaged.add(5)
    log.clear()
    assert (log.base, log.last_index, log.committed_index) == ((0, GENESIS_DIGEST), 0, 0)
    assert (log.damaged, log.env.entries("log"), read_doubt(log.meta)) == (
        set(),
        0,
        TailDoubt(0, 9),
    )
    assert list(set_aside(log)) == ["entries-3-9.damaged"]


@pytest.mark.parametrize(
    ("index", "last", "removed_to", "holes"), [(5, 9, 5, {6}), (12, 12, 9, set())]
)
def test_a_snapshot_becomes_the_base(log, index, last, removed_to, holes):
    log.damaged.update((5, 6))
    log.begin_after(index, record(index).digest)
    assert (log.base, log.last_index, log.damaged) == ((index, record(index).digest), last, holes)
    table = LogTable(log.env)
    assert (table.first_index, table.last_index) == (index + 1, last)
    assert list(set_aside(log)) == [f"entries-3-{removed_to}.damaged"]


def test_a_log_is_extended_back_with_holes_up_to_its_former_base(log):
    log.extend_back(0, GENESIS_DIGEST, record(2))
    assert (log.base, log.damaged) == ((0, GENESIS_DIGEST), {1})
    log.patch({1: record(1)})
    assert list(LogTable(log.env).scan(1)) == entries(1, 9)


@pytest.fixture
def salvage(log, tmp_path, monkeypatch):
    """Salvage the log beside a write-ahead log with the given appends and one damaged text."""
    monkeypatch.setattr(wal, "HALF_BYTES", 4096)
    path = log.env.path / "wal"
    with ExitStack() as stack:

        def run(*appends, committed=0, damage=b"none"):
            writer = wal.WriteAheadLog(path, wal.read_wal(path))
            for records in appends:
                writer.append(encode_append(records, committed))
            writer.note_durable()
            writer.close()
            path.write_bytes(path.read_bytes().replace(damage, damage.upper()))
            log.env.close()
            salvaged = salvage_log(tmp_path, {})
            stack.callback(salvaged.env.close)
            assert wal.inspect_wal(path) == (None, [], True)
            assert path.with_suffix(".damaged").exists() == (damage != b"none")
            return salvaged

        yield run


def test_a_sound_table_is_kept_and_takes_the_wal_with_its_commit_index(salvage):
    log = salvage(stored(9, 10), stored(11), committed=10)
    assert (log.last_index, log.committed_index, read_doubt(log.meta)) == (11, 10, None)
    assert list(log.env.path.glob("*.damaged")) == []


def test_the_wal_replaces_an_uncommitted_tail_that_differs(salvage):
    digest = next_chain_digest(record(6).digest, b"new")
    log = salvage([(7, encode_log_record(7, digest, b"new"))])
    assert (log.last_index, log.sound_record(7), log.damaged) == (7, (digest, b"new"), set())


def test_a_wal_that_contradicts_a_committed_entry_is_refused(salvage, tmp_path):
    with pytest.raises(CorruptionError, match="it belongs to another log") as kept:
        salvage([foreign(6)])
    assert (kept.value.key, open_descriptors(tmp_path)) == ("index 6", [])


@pytest.mark.parametrize(
    ("others", "holes"), [(stored(10, 11), set()), ([*stored(10), foreign(11)], {10, 11})]
)
def test_sound_records_of_a_damaged_frame_are_taken_back_to_a_refuted_one(salvage, others, holes):
    log = salvage([*others, (99, b"garbled")], stored(12), damage=b"garbled")
    assert (log.last_index, log.damaged, read_doubt(log.meta)) == (12, holes, None)


def test_a_damaged_last_frame_leaves_an_unbounded_doubt(salvage):
    log = salvage(stored(10), stored(11), damage=b"entry   11")
    assert (log.last_index, read_doubt(log.meta)) == (10, TailDoubt(10, is_unbounded=True))


def test_damaged_entries_at_the_end_are_cut(log, salvage):
    for index in (5, 8, 9):
        overwrite(log.env, "log", u64_key(index), b"damaged")
    log = salvage()
    assert (log.last_index, log.damaged, read_doubt(log.meta)) == (7, {5}, TailDoubt(7, 9))


def test_a_table_with_a_missing_key_is_copied_and_filled_from_a_freed_page(log, salvage):
    log.meta.put_many({"owner": b"the identity"})
    overwrite(log.env, "log", u64_key(5), None)
    log = salvage()
    assert (log.base[0], log.last_index, log.committed_index, log.damaged) == (2, 9, 6, set())
    assert log.sound_record(5) == record(5)
    assert (log.env.path / "data.mdb.damaged").exists()


@pytest.mark.parametrize(
    ("is_newest", "stated_end", "is_meta_whole", "doubt"),
    [
        (True, 10, True, None),
        (True, 11, True, TailDoubt(10, 11)),
        (True, 10, False, TailDoubt(10, 10)),
        (True, None, True, TailDoubt(10, 9, is_unbounded=True)),
        (False, 10, True, TailDoubt(10, 9, is_unbounded=True)),
    ],
)
def test_a_copied_table_is_in_doubt_unless_its_newest_commit_counts_to_its_end(
    salvage, monkeypatch, *, is_newest, stated_end, is_meta_whole, doubt
):
    monkeypatch.setattr("storage.salvage.log.has_sound_pages", lambda _: False)
    monkeypatch.setattr("storage.salvage.log.has_newest_commit", lambda _: is_newest)
    monkeypatch.setattr(LogPages, "stated_end", lambda _: stated_end)
    monkeypatch.setattr(LogPages, "copy_meta", lambda _: is_meta_whole)
    assert read_doubt(salvage(stored(10)).meta) == doubt


def test_the_wal_fills_a_hole_of_the_table_and_a_leftover_file_is_ignored(log, salvage):
    overwrite(log.env, "log", u64_key(5), b"damaged")
    with closing(wal.WriteAheadLog(log.env.path / "wal.partial", wal.Lap(0, [], 64))) as leftover:
        leftover.append(b"of an interrupted salvage")
    log = salvage(stored(5))
    assert (log.last_index, log.damaged, log.sound_record(5)) == (9, set(), record(5))
