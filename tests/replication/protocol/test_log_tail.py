"""The log's tail in memory, and a follower's send window."""

from __future__ import annotations

import pytest

from replication.protocol import follower_progress, log_tail
from replication.protocol.follower_progress import FollowerProgress, Stage
from replication.protocol.log_tail import LogTail
from replication.protocol.messages import SnapshotPull
from storage.errors import CorruptionError
from tests.replication.lone_node import OTHER_DIGEST, digest_at, entry, hello_of, journal_of


def tail_of(stored=5, pushed=0, pruned=0):
    tail = LogTail(journal_of(stored, pruned))
    push(tail, pushed)
    return tail


def push(tail, count):
    for index in range(tail.last_index + 1, tail.last_index + 1 + count):
        tail.push(index, entry(index))


def extend(tail, count):
    indexes = range(tail.last_index + 1, tail.last_index + 1 + count)
    tail.extend(list(map(entry, indexes)), list(map(digest_at, indexes)))


def flush(tail, index):
    return tail.flushed(index, digest_at(index))


def durable(tail):
    assert tail.durable_digest == digest_at(tail.durable_index)
    return tail.durable_index


@pytest.fixture(params=[("TAIL_BYTES_MAX", 30), ("TAIL_ENTRIES_MAX", 3)], ids=str)
def three_in_memory(request, monkeypatch):
    monkeypatch.setattr(log_tail, *request.param)


@pytest.mark.parametrize("add", [push, extend])
def test_added_entries_have_indexes_digests_and_byte_totals(add):
    tail = tail_of(pruned=2)
    for count in (1, 0, 2):
        add(tail, count)
    assert [one.log_index for one in tail.entries(6, 9, 100)] == [6, 7, 8]
    assert [tail.total_at(index) for index in range(5, 10)] == [None, 10, 20, 30, None]
    digests = [tail.digest(index) for index in range(1, 10)]
    assert digests == [None, *map(digest_at, range(2, 9)), None]


@pytest.mark.parametrize(("last", "size", "count"), [(9, 0, 1), (9, 19, 1), (9, 20, 2), (8, 99, 2)])
def test_a_read_ends_at_its_last_entry_or_its_size_limit(last, size, count):
    entries = tail_of(pushed=4).entries(7, last, size)
    assert [one.entry for one in entries] == [entry(7), entry(8)][:count]


@pytest.mark.usefixtures("three_in_memory")
@pytest.mark.parametrize("add", [push, extend])
def test_only_flushed_entries_beyond_the_limit_are_evicted(add):
    tail = tail_of()
    add(tail, 2)
    add(tail, 3)
    assert tail.first_in_memory == 6
    flush(tail, 6)
    assert (tail.first_in_memory, tail.digest(6)) == (7, digest_at(6))
    flush(tail, 10)
    assert tail.first_in_memory == 8
    add(tail, 1)
    assert tail.first_in_memory == 9


@pytest.mark.usefixtures("three_in_memory")
def test_truncated_entries_free_their_memory():
    tail = tail_of(pushed=3)
    tail.cut(6)
    tail.was_cut(6)
    push(tail, 2)
    flush(tail, 8)
    assert [one.log_index for one in tail.entries(6, 8, 100)] == [6, 7, 8]
    assert tail.first_in_memory == 6


def test_a_flush_report_must_name_a_new_entry_of_this_log():
    tail = tail_of(pushed=2)
    assert [flush(tail, 5), flush(tail, 8), tail.flushed(6, OTHER_DIGEST)] == [False] * 3
    assert (flush(tail, 6), durable(tail), tail.is_settled) == (True, 6, False)
    assert (flush(tail, 7), durable(tail), tail.is_settled) == (True, 7, True)


def test_a_truncation_of_flushed_entries_lowers_the_flushed_index():
    tail = tail_of(pushed=2)
    tail.cut(3)
    assert (durable(tail), tail.first_in_memory, tail.is_settled) == (3, 4, False)
    tail.was_cut(3)
    assert tail.is_settled


def test_the_last_pending_truncation_flushes_the_entries_before_it():
    tail = tail_of(pushed=4)
    tail.cut(8)
    tail.cut(7)
    push(tail, 1)
    tail.was_cut(8)
    assert (flush(tail, 6), durable(tail)) == (False, 5)
    tail.was_cut(7)
    assert durable(tail) == 7


@pytest.mark.parametrize("last_kept", [1, 6])
def test_a_truncation_outside_the_log_is_refused(last_kept):
    with pytest.raises(ValueError, match="the log does not have it"):
        tail_of(pruned=2).cut(last_kept)


@pytest.mark.usefixtures("three_in_memory")
def test_a_snapshot_replaces_entries_and_pending_truncations():
    tail = tail_of(pushed=3)
    tail.cut(7)
    tail.reset(20, digest_at(20))
    assert (durable(tail), tail.is_settled, tail.digest(19)) == (20, True, None)
    push(tail, 3)
    flush(tail, 23)
    assert (tail.first_in_memory, tail.entries(21, 21, 0)[0].entry) == (21, entry(21))


def test_the_base_follows_pruning_and_never_moves_back():
    journal = journal_of(9)
    tail = LogTail(journal)
    tail.release(5)
    tail.release(3)
    tail.prefix_dropped()
    assert tail.base_index == 4
    journal.delete_prefix(7)
    tail.prefix_dropped()
    assert tail.base_index == 6


def test_a_short_range_is_measured_exactly_and_a_damaged_one_not_at_all(monkeypatch):
    journal = journal_of(0)
    journal.append([(index, bytes(2**index)) for index in range(1, 6)])
    tail = LogTail(journal)
    assert [tail.estimate_bytes(2, last) for last in (1, 2, 4)] == [0, 4, 4 + 8 + 16]

    def damaged(_):
        raise CorruptionError("log", "", "", what="damaged", action="")

    monkeypatch.setattr(journal, "read", damaged)
    assert tail.estimate_bytes(2, 4) == 0


@pytest.mark.parametrize("limit", [("WINDOW_BYTES", 20), ("WINDOW_MESSAGES", 2)], ids=str)
def test_a_full_window_opens_with_an_ack_or_a_new_sync(monkeypatch, limit):
    monkeypatch.setattr(follower_progress, *limit)
    peer = FollowerProgress("b", "data", 1, hello_of("b"), 0)
    for reopen in (lambda: peer.begin(Stage.SYNCING, 2, 0), lambda: peer.acknowledged(2, 0)):
        peer.sent(2, 10, 0)
        assert peer.has_room
        peer.sent(4, 9 + 1, 0)
        peer.acknowledged(1, 0)
        assert not peer.has_room
        reopen()
        assert peer.has_room


def test_only_an_ack_of_more_entries_is_progress():
    peer = FollowerProgress("b", "data", 1, hello_of("b"), 0)
    peer.acknowledged(1, now_ns=10)
    peer.acknowledged(1, now_ns=20)
    assert (peer.match, peer.progressed_ns) == (1, 10)


def test_the_fourth_request_in_a_row_for_a_chunk_means_that_it_is_gone():
    peer = FollowerProgress("b", "data", 1, hello_of("b"), 0)
    verdicts = [peer.count_pull(SnapshotPull(1, 9, chunk)) for chunk in (0, 0, 0, 1, 1, 1, 1)]
    assert verdicts == [False] * 6 + [True]
