"""Rewriting a snapshot never leaves a moment without one, since a pruned log depends on it."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaos.sim.memory_stores import MemorySnapshotStore
from storage.data_directory import DataDirectory
from storage.errors import EntryNotFoundError
from storage.snapshot_layout import CHUNK_BYTES, SnapshotInfo, describe
from storage.snapshots import LmdbSnapshotStore


def write(store: LmdbSnapshotStore | MemorySnapshotStore, engine: str) -> SnapshotInfo:
    return store.write(
        log_index=7,
        chain_digest=bytes(16),
        state_digest=b"digest",
        next_event_seq=70,
        payload=b"state",
        engine=engine,
    )


def test_identical_snapshot_from_another_engine_is_not_rewritten(tmp_path: Path) -> None:
    """A crash between deleting and rewriting it would lose the snapshot."""
    with DataDirectory.open(tmp_path / "data", create=True) as data:
        for store in (data.snapshots, MemorySnapshotStore()):
            first = write(store, "reference")
            assert write(store, "native") == first
            assert store.list() == [first]


def test_replace_is_atomic(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An interruption leaves either the old or the new snapshot intact."""
    payload = bytes(range(256)) * (CHUNK_BYTES // 100)
    told_anew = describe(
        log_index=7,
        chain_digest=bytes(16),
        state_digest=b"digest of today",
        next_event_seq=70,
        payload=payload,
        engine="native",
    )
    assert told_anew.chunks > 2
    with DataDirectory.open(tmp_path / "data", create=True) as data:
        former = write(data.snapshots, "reference")
        with monkeypatch.context() as cut:
            cut.setattr("storage.snapshots.encode_manifest", _end)
            with pytest.raises(KeyboardInterrupt):
                data.snapshots.replace(told_anew, payload)
        assert data.snapshots.newest_verified() == ((former, b"state"), [])

        data.snapshots.replace(told_anew, payload)
        assert data.snapshots.newest_verified() == ((told_anew, payload), [])


def _end(_: SnapshotInfo) -> bytes:
    raise KeyboardInterrupt


@pytest.mark.parametrize("read", [LmdbSnapshotStore.check, LmdbSnapshotStore.read])
def test_a_snapshot_that_is_deleted_during_a_read_is_not_damaged(damaged, read, monkeypatch):
    with DataDirectory.open(damaged, create=False) as data:
        store = data.snapshots
        read_chunk = store._chunk  # noqa: SLF001

        def delete_and_read(info, number):
            if number:
                store.delete_older_than_newest(1)
            return read_chunk(info, number)

        monkeypatch.setattr(store, "_chunk", delete_and_read)
        with pytest.raises(EntryNotFoundError):
            read(store, 100)
        assert not store.has_damage
