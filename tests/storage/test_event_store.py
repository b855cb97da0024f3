"""The event store's limits, its deletion in small transactions, and malformed records."""

from __future__ import annotations

from dataclasses import replace

import pytest

from storage import event_layout, events
from storage.errors import CorruptionError, EntryNotFoundError
from storage.event_layout import EventBatchRecord, check_batch, decode_batch, decode_index
from storage.events import LmdbEventStore
from storage.format import seal, u64_key
from tests.storage.store_rig import overwrite

LARGEST = EventBatchRecord(1, 1, 1, b"four", [(bytes(500), bytes(65536)), (b"k", b"")])
RECORD_BYTES = 12 + 32 + 4


def batch(number):
    """Events 2n - 1 and 2n, of log entry 10n."""
    return EventBatchRecord(2 * number - 1, 2 * number, 10 * number, b"four")


@pytest.fixture
def store(index_env):
    store = LmdbEventStore(index_env)
    assert (store.last_entry(), store.first_seq_from(5), store.read_from(0, 1)) == (0, 1, [])
    store.append([batch(number) for number in range(1, 6)])
    return store


@pytest.mark.parametrize(
    "wrong",
    [
        {"first_seq": 0},
        {"first_seq": 2},
        {"payload": b"five!"},
        {"index": [(b"", b"")]},
        {"index": [(bytes(501), b"")]},
        {"index": [(b"k", bytes(65537))]},
    ],
)
def test_each_field_is_refused_one_past_its_limit(monkeypatch, wrong):
    monkeypatch.setattr(event_layout, "BATCH_BYTES_MAX", 4)
    check_batch(LARGEST)
    with pytest.raises(ValueError, match=r"range|bytes"):
        check_batch(replace(LARGEST, **wrong))


def test_the_shortest_bodies_are_read():
    assert decode_batch(bytes(32)) == (EventBatchRecord(0, 0, 0, b""), [])
    assert decode_index(bytes(8)) == (0, b"")


@pytest.mark.parametrize(("size", "what"), [(31, "too short"), (33, "does not fit its lengths")])
def test_a_sealed_record_that_is_malformed_is_corruption(store, index_env, size, what):
    overwrite(index_env, "events", u64_key(1), seal("events", u64_key(1), bytes(size)))
    overwrite(index_env, "event_index", b"k", seal("event_index", b"k", bytes(7)))
    with pytest.raises(CorruptionError, match=what):
        store.read_from(1, 1)
    with pytest.raises(CorruptionError, match="7 bytes is too short"):
        store.scan_index(b"", limit=1)


@pytest.mark.parametrize(("size", "count"), [(4, 1), (5, 2), (8, 2), (99, 4)])
def test_a_read_ends_with_the_batch_that_reaches_its_size(store, size, count):
    assert store.read_from(4, size) == [batch(2 + number) for number in range(count)]


def test_events_are_found_by_log_index(store):
    store.delete_before(3)
    assert [store.first_seq_from(index) for index in (1, 20, 21, 50, 51)] == [3, 3, 5, 9, 11]
    assert store.last_entry() == 50


def test_a_reader_does_not_see_beyond_its_end_or_what_the_owner_has_dropped(store, index_env):
    reader = LmdbEventStore(index_env)
    store.append([batch(6)])
    assert reader.read_from(9, 99) == [batch(5)]
    store.delete_before(3)
    with pytest.raises(EntryNotFoundError):
        reader.read_from(2, 99)


def test_a_replay_is_compared_within_one_append_and_with_the_oldest_batch(store):
    store.append([batch(6), batch(6)])
    with pytest.raises(CorruptionError, match="the replay differs: stored 13"):
        store.append([batch(7), replace(batch(7), payload=b"other")])
    with pytest.raises(CorruptionError, match="the replay differs: stored 1"):
        store.append([replace(batch(1), last_seq=1)])
    assert store.last_seq == 12


@pytest.mark.parametrize(
    ("most", "size", "first"),
    [(1, 999, 3), (3, 999, 7), (3, RECORD_BYTES, 5), (3, RECORD_BYTES - 1, 3), (0, 0, 9)],
)
def test_one_deletion_keeps_to_its_count_and_size(store, monkeypatch, most, size, first):
    monkeypatch.setattr(events, "_DELETE_BYTES", size)
    store.delete_before(99, most=most)
    assert store.first_seq == first


def test_nothing_is_written_for_a_replay_or_a_deletion_of_nothing(store, index_env):
    index_env.fault(OSError("every write would fail"))
    store.append([batch(5)])
    store.delete_before(1)
    assert (store.first_seq, store.last_seq) == (1, 10)
