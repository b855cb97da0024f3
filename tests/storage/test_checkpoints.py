"""When the journal writes to its write-ahead log, when to LMDB, and what a restart finds."""

from __future__ import annotations

import struct
from concurrent.futures import Future
from contextlib import ExitStack

import pytest

from storage import journal as journal_module
from storage import wal
from storage.errors import CorruptionError, DiskFaultError, StorageError
from storage.format import GENESIS_DIGEST, encode_log_record, next_chain_digest
from storage.journal import LmdbJournal, encode_append, find_records, follow_up
from storage.meta import LmdbMeta
from storage.tail_doubt import TailDoubt, read_doubt
from storage.wal_sectors import unwritten_sectors
from tests.storage.store_rig import entries, open_descriptors
from tests.waiting import TIMEOUT_S

RECORD_BYTES = 12 + 36 + 10  # in a frame: index and length, the record's header, the entry


@pytest.fixture
def start(log_env, monkeypatch):
    """Open the journal as after a kill: an earlier one gets no chance to checkpoint."""
    monkeypatch.setattr(wal, "HALF_BYTES", 4096)
    monkeypatch.setattr(journal_module, "LAP_ENTRIES", 4)
    with ExitStack() as stack:

        def open_journal():
            stack.close()
            journal = LmdbJournal(log_env)
            stack.callback(journal._wal.close)  # noqa: SLF001
            stack.callback(journal._mover.shutdown)  # noqa: SLF001
            return journal

        yield open_journal


def append_each(journal, first, last):
    for entry in entries(first, last):
        journal.append([entry])


def in_wal(env):
    lap = wal.read_wal(env.path / "wal")
    return len(lap.before), len(lap.bodies)


@pytest.mark.parametrize(
    ("count", "short_bytes", "checkpointed"),
    [(4, 999, 0), (5, 999, 5), (2, 8 + 2 * RECORD_BYTES, 0), (2, 7 + 2 * RECORD_BYTES, 2)],
)
def test_an_append_beyond_either_limit_goes_straight_to_lmdb(
    start, monkeypatch, count, short_bytes, checkpointed
):
    monkeypatch.setattr(journal_module, "SHORT_BYTES", short_bytes)
    journal = start()
    journal.append([])
    journal.append(entries(1, count), committed=1)
    assert (journal.checkpointed_index, journal.committed_index) == (checkpointed, 1)
    journal = start()
    assert (list(journal.scan(1)), journal.committed_index) == (entries(1, count), 1)


def test_a_full_lap_is_checkpointed_before_its_half_is_used_again(start, log_env):
    journal = start()
    for last, frames, checkpointed in [
        (4, (0, 4), 0),
        (5, (4, 1), 0),
        (8, (4, 4), 0),
        (9, (4, 1), 4),
    ]:
        append_each(journal, journal.last_index + 1, last)
        assert (in_wal(log_env), journal.checkpointed_index) == (frames, checkpointed)
    append_each(journal, 10, 13)
    assert (in_wal(log_env), journal.checkpointed_index) == ((4, 1), 8)
    assert list(start().scan(1)) == entries(1, 13)


@pytest.mark.parametrize(("extra", "frames"), [(0, (0, 2)), (1, (1, 1))])
def test_an_append_that_does_not_fit_begins_a_lap(start, log_env, extra, frames):
    journal = start()
    journal.append(entries(1, 1))
    used = 64 + 2 * (24 + 8 + RECORD_BYTES + 24) + 24  # head, two frames with seals, note
    journal.append([(2, bytes(10 + 4096 - used + extra))])
    assert in_wal(log_env) == frames


@pytest.mark.parametrize(("last", "checkpointed"), [(4, 0), (5, 5)])
def test_a_restart_checkpoints_only_if_it_finds_two_laps(start, last, checkpointed):
    append_each(start(), 1, last)
    assert start().checkpointed_index == checkpointed


@pytest.mark.parametrize("count", [1, 5], ids=["wal", "lmdb"])
def test_the_commit_index_never_falls(start, count):
    journal = start()
    assert journal.committed_index == 0
    journal.append(entries(1, 2), committed=2)
    journal.append(entries(3, 2 + count), committed=1)
    assert (journal.committed_index, start().committed_index) == (2, 2)


@pytest.mark.parametrize(("first_removed", "last"), [(3, 2), (4, 3)])
def test_the_first_uncommitted_and_the_last_entry_can_be_truncated_for_good(
    start, log_env, tmp_path, first_removed, last
):
    journal = start()
    journal.append(entries(1, 4), committed=2)
    with pytest.raises(ValueError, match="committed up to 2"):
        journal.truncate_suffix(2, tmp_path, "why")
    assert journal.truncate_suffix(5, tmp_path, "why") is None
    assert journal.checkpointed_index == 0
    journal.truncate_suffix(first_removed, tmp_path, "why")
    assert (journal.checkpointed_index, in_wal(log_env)) == (last, (0, 0))
    assert b"entry" not in (log_env.path / "wal").read_bytes()
    assert start().last_index == last


@pytest.mark.parametrize(("before", "checkpointed"), [(6, 5), (7, 7), (8, 7)])
def test_pruning_checkpoints_only_if_it_reaches_into_the_wal(start, before, checkpointed):
    journal = start()
    journal.append(entries(1, 5))
    journal.append(entries(6, 7))
    journal.delete_prefix(before)
    assert (journal.first_index, journal.checkpointed_index) == (before, checkpointed)


def test_a_snapshot_replaces_both_laps(start, log_env):
    journal = start()
    append_each(journal, 1, 5)
    journal.begin_after(20, b"d" * 16)
    append_each(journal, 21, 21)
    assert (in_wal(log_env), journal.checkpointed_index) == ((1, 1), 20)
    append_each(journal, 22, 25)
    assert list(start().scan(21)) == entries(21, 25)


def test_closing_checkpoints_and_releases_the_wal(log_env):
    journal = LmdbJournal(log_env)
    journal.append(entries(1, 2))
    journal.close()
    assert log_env.entries("log") == 2
    assert "wal" not in open_descriptors(log_env.path)


def test_a_reader_sees_the_wal_but_cannot_append(start, log_env):
    start().append(entries(1, 2))
    log_env.readonly = True
    reader = LmdbJournal(log_env)
    with pytest.raises(StorageError, match="open for reading only"):
        reader.append(entries(3, 3))
    reader.close()
    assert (reader.last_index, log_env.entries("log")) == (2, 0)


def test_after_a_fault_the_wal_is_neither_written_nor_lent(start, log_env):
    journal = start()
    log_env.fault(OSError("no space"))
    for write in (lambda: journal.append(entries(1, 1)), journal.lend):
        with pytest.raises(DiskFaultError, match="an earlier write failed"):
            write()
    assert in_wal(log_env) == (0, 0)


def test_a_torn_last_append_leaves_a_doubt_and_a_whole_one_none(start, log_env):
    start().append(entries(1, 2))
    journal, path = start(), log_env.path / "wal"
    assert read_doubt(LmdbMeta(log_env)) is None
    before = path.read_bytes()
    journal.append([(3, bytes(1500))])
    path.write_bytes(path.read_bytes()[:512] + before[512:])
    assert (start().last_index, read_doubt(LmdbMeta(log_env))) == (2, TailDoubt(2))


def test_damage_to_an_append_that_was_noted_as_durable_is_no_torn_write(start, log_env):
    journal, path = start(), log_env.path / "wal"
    before = path.read_bytes()
    journal.append([(1, bytes(1500))])
    journal.note_durable()
    content = path.read_bytes()
    path.write_bytes(content[:512] + before[512:1024] + content[1024:])
    with pytest.raises(CorruptionError, match="append 1 of 1 that were durable"):
        start()


@pytest.mark.parametrize(("index", "previous"), [(2, GENESIS_DIGEST), (1, b"?" * 16)])
def test_the_wal_must_continue_the_table_in_index_and_chain(log_env, index, previous):
    record = encode_log_record(index, next_chain_digest(previous, b"entry"), b"entry")
    lap = wal.Lap(2, [encode_append([(index, record)], 0)], 0)
    with pytest.raises(CorruptionError, match="does not go on from entry 0"):
        follow_up(lap, 0, GENESIS_DIGEST, log_env)


def test_records_of_a_damaged_wal_are_found_by_index_unless_no_lap_could_hold_them():
    def stored(index, record, size=None):
        return struct.pack("<QI", index, len(record) if size is None else size) + record

    content = stored(7, b"one") + stored(8, b"other") + stored(7, b"", wal.LAP_BYTES + 1)
    content += stored(7, b"", wal.LAP_BYTES) + stored(7, b"")
    assert list(find_records(content, 7)) == [b"one", stored(7, b""), b""]
    assert list(find_records(stored(7, b"")[:-1], 7)) == []


@pytest.mark.parametrize("count", [1, 5], ids=["full-lap", "large-append"])
def test_a_checkpoint_prepares_the_next_lap_off_the_append_path(start, log_env, count):
    journal = start()
    append_each(journal, 1, 4)
    journal.append(entries(5, 4 + count))  # lap 3 begins
    journal.after_checkpoint((freed := Future()).set_result)
    assert freed.result(TIMEOUT_S) == 4
    path = log_env.path / "wal"
    assert unwritten_sectors(path, wal.read_wal(path).salt, 4, path.read_bytes()[:4096])


def test_settling_takes_over_from_a_running_checkpoint(start, log_env):
    journal = start()
    append_each(journal, 1, 5)
    journal.settle()
    assert (log_env.entries("log"), journal.checkpointed_index, start().committed_index) == (
        5,
        5,
        0,
    )
