"""The snapshot store with chunks of four bytes: transfers, damage, deletion and limits."""

from __future__ import annotations

from unittest import mock

import pytest

from storage import snapshots
from storage.errors import CorruptionError, EntryNotFoundError
from storage.format import chunk_key, seal, u64_key
from storage.log_records import LogRecord
from storage.snapshot_layout import decode_manifest, describe, encode_manifest
from storage.snapshots import LmdbSnapshotStore, deleted_as_foreign
from tests.storage.store_rig import overwrite, write_snapshot

FIELDS = {
    "log_index": 1, "chain_digest": bytes(16), "state_digest": bytes(64), "next_event_seq": 0,
    "payload": b"state", "engine": "e" * 200,
}  # fmt: skip


@pytest.fixture
def store(index_env, monkeypatch):
    """Snapshots at 2, 4 and 6, of two chunks each."""
    for module in ("snapshots", "snapshot_layout"):
        monkeypatch.setattr(f"storage.{module}.CHUNK_BYTES", 4)
    store = LmdbSnapshotStore(index_env)
    for index in (2, 4, 6):
        write_snapshot(store, index, bytes([index]) * 16)
    return store


def indexes(infos):
    return [info.log_index for info in infos]


def put_sealed(env, database, key, body):
    overwrite(env, database, key, seal(database, key, body))


@pytest.mark.parametrize(
    "wrong",
    [
        {"log_index": 0},
        {"next_event_seq": -1},
        {"chain_digest": bytes(15)},
        {"state_digest": bytes(65)},
        {"engine": "e" * 201},
    ],
    ids=lambda wrong: next(iter(wrong)),
)
def test_each_field_is_refused_one_past_its_limit(wrong):
    assert decode_manifest(encode_manifest(describe(**FIELDS))) == describe(**FIELDS)
    with pytest.raises(ValueError, match=r"too low|bytes"):
        describe(**FIELDS | wrong)


def test_a_manifest_must_fit_its_lengths_and_its_chunk_count():
    body = encode_manifest(describe(**FIELDS | {"state_digest": b"", "engine": ""}))
    assert decode_manifest(body).chunks == 1
    for wrong, what in [
        (body[:-1], "too short"),
        (body + b"x", "does not fit its lengths"),
        (body[:24] + b"\2" + body[25:], "2 chunks do not fit 5 bytes"),
    ]:
        with pytest.raises(ValueError, match=what):
            decode_manifest(wrong)


def test_an_empty_store_has_no_index(index_env):
    store = LmdbSnapshotStore(index_env)
    assert (store.newest_index, store.oldest_index, store.has_damage) == (0, 0, False)
    with pytest.raises(EntryNotFoundError) as error:
        store.read(3)
    assert (error.value.first, error.value.last) == (0, 0)


def test_snapshots_are_found_by_position_and_by_chain(store):
    assert (store.oldest_index, store.newest_index) == (2, 6)
    assert [store.newest_verified(at_most)[0][0].log_index for at_most in (4, 3)] == [4, 2]
    assert [store.newest_of(lambda _, one=one: bytes([one]) * 16) for one in (4, 5)] == [4, 0]
    with pytest.raises(EntryNotFoundError) as error:
        store.read_chunk(3, 0)
    assert (error.value.first, error.value.last) == (2, 6)


@pytest.mark.parametrize(("pace", "sleeps"), [(1, [3, 7]), (8, [0, 0])])
def test_a_paced_write_sleeps_until_each_chunk_is_due(store, monkeypatch, pace, sleeps):
    monkeypatch.setattr(snapshots, "time", clock := mock.Mock())
    clock.monotonic.side_effect = [10, 11, 11]
    write_snapshot(store, 8, pace_bytes_per_s=pace)
    assert [call.args[0] for call in clock.sleep.mock_calls] == sleeps
    with pytest.raises(ValueError, match="must be positive"):
        write_snapshot(store, 9, pace_bytes_per_s=0)


@pytest.mark.parametrize("way", ["write", "replace", "adopt"])
def test_a_shorter_snapshot_leaves_no_chunk_of_the_old_one_and_is_flushed(store, index_env, way):
    info = describe(**FIELDS | {"log_index": 4, "payload": b"new"})
    with mock.patch.object(index_env, "sync") as sync:
        if way == "write":
            write_snapshot(store, 4, payload=b"new")
        elif way == "replace":
            store.replace(info, b"new")
        else:
            store.put_chunk(4, 0, b"new")
            store.adopt(encode_manifest(info))
    assert (store.read(4)[1], index_env.entries("snapshot_chunks"), sync.call_count) == (
        b"new",
        5,
        1,
    )


def test_staged_chunks_outlast_a_write_but_not_another_transfer_or_a_restart(store, index_env):
    def staged():
        return index_env.entries("snapshot_chunks") - 2 * len(store.list())

    store.put_chunk(9, 0, b"stat")
    store.put_chunk(9, 1, b"e")
    write_snapshot(store, 8)
    LmdbSnapshotStore(index_env, sweep=False)
    assert staged() == 2
    store.put_chunk(1, 0, b"stat")
    write_snapshot(store, 10)
    assert staged() == 1
    with pytest.raises(CorruptionError, match="the chunk is missing"):
        store.adopt(encode_manifest(describe(**FIELDS)))
    LmdbSnapshotStore(index_env)
    assert staged() == 0


@pytest.mark.parametrize(
    ("database", "key", "body"),
    [("snapshot_chunks", chunk_key(6, 1), b"x"), ("snapshots", u64_key(6), b"no manifest")],
    ids=["chunk", "manifest"],
)
def test_a_sealed_record_with_wrong_content_is_damage_until_deleted(
    store, index_env, database, key, body
):
    put_sealed(index_env, database, key, body)
    (info, _), refused = store.newest_verified()
    assert (info.log_index, indexes(refused), store.has_damage) == (4, [6], True)
    assert (indexes(store.all_sound()), store.delete_damaged()) == ([4, 2], [6])
    assert (store.has_damage, index_env.entries("snapshot_chunks")) == (False, 4)


def test_a_damaged_chunk_shows_in_a_single_read(store, index_env):
    overwrite(index_env, "snapshot_chunks", chunk_key(2, 1), b"damaged")
    assert (store.read_chunk(2, 0), store.has_damage) == (b"stat", False)
    assert (store.oldest_verified().log_index, store.has_damage) == (4, True)


def test_a_damaged_manifest_is_not_the_one_snapshot_that_is_kept(store, index_env):
    overwrite(index_env, "snapshots", u64_key(6), b"damaged")
    with pytest.raises(ValueError, match="at least one"):
        store.delete_older_than_newest(0)
    assert (store.delete_older_than_newest(1), store.has_damage) == ([2], True)


@pytest.mark.parametrize(
    ("last", "digests", "foreign"), [(6, {2: 2}, set()), (5, {}, {6}), (5, {2: 9, 4: 4}, {2, 6})]
)
@pytest.mark.usefixtures("flushed")
def test_snapshots_beyond_the_log_or_off_its_chain_are_foreign(
    store, index_env, last, digests, foreign
):
    records = {index: LogRecord(bytes([byte]) * 16, b"") for index, byte in digests.items()}
    assert store.delete_foreign(mock.Mock(sound_record=records.get), last) == bool(foreign)
    assert deleted_as_foreign(index_env.path) == foreign
    assert set(indexes(store.list())) == {2, 4, 6} - foreign


def test_a_manifest_under_a_damaged_key_is_deleted_too(store, index_env):
    overwrite(index_env, "snapshots", u64_key(7) + b"?", b"damaged")
    with pytest.raises(CorruptionError, match="its key is damaged"):
        store.read(7)
    assert (store.delete_damaged(), indexes(store.list())) == ([7], [6, 4, 2])


def test_a_new_transfer_removes_the_chunks_that_an_interrupted_write_left(store, index_env):
    put_sealed(index_env, "snapshot_chunks", chunk_key(8, 0), b"left")
    store.put_chunk(9, 0, b"stat")
    assert index_env.entries("snapshot_chunks") == 7
