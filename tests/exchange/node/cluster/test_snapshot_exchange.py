"""Snapshots between nodes: what is given away, what is installed, and what is refused."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest

from exchange.node.cluster.snapshot_exchange import SnapshotExchange
from exchange.node.market.engine_recovery import known_committed
from replication.hooks import ReplicationHalt
from storage import archive
from storage.data_directory import DataDirectory
from storage.format import u64_key
from storage.segment import read_segment
from storage.snapshot_layout import CHUNK_BYTES, SnapshotInfo, encode_manifest

PAYLOAD = b"the whole state " * (CHUNK_BYTES // 10)


@pytest.fixture
def giver(tmp_path: Path) -> Iterator[DataDirectory]:
    with DataDirectory.open(tmp_path / "giver", create=True) as data:
        data.journal.append([(index, b"entry %d" % index) for index in range(1, 51)], committed=50)
        yield data


@pytest.fixture
def taker(tmp_path: Path) -> Iterator[DataDirectory]:
    with DataDirectory.open(tmp_path / "taker", create=True) as data:
        data.journal.append([(index, b"entry %d" % index) for index in range(1, 6)], committed=5)
        data.journal.append([(6, b"of another"), (7, b"leadership")])
        yield data


def take_snapshot(data: DataDirectory, at: int) -> None:
    """Store a snapshot as a node does."""
    data.snapshots.write(
        log_index=at,
        chain_digest=data.journal.chain_digest(at),
        state_digest=b"s" * 16,
        next_event_seq=at * 3,
        payload=PAYLOAD,
        engine="reference",
    )


def carry(giver: DataDirectory, taker: DataDirectory) -> tuple[SnapshotExchange, int, bytes, bytes]:
    """Give the newest snapshot away chunk by chunk; what `install` needs."""
    source, target = SnapshotExchange(giver), SnapshotExchange(taker)
    facts = source.newest()
    assert facts is not None
    for chunk in range(facts.chunk_count):
        target.store_chunk(facts.log_index, chunk, source.read_chunk(facts.log_index, chunk))
    return target, facts.log_index, facts.chain_digest, facts.manifest


def test_a_node_without_snapshots_has_none_to_give(giver: DataDirectory) -> None:
    assert SnapshotExchange(giver).newest() is None
    assert SnapshotExchange(giver).read_chunk(40, 0) == b""


def test_the_log_begins_after_what_was_installed_and_a_foreign_tail_is_kept_apart(
    giver: DataDirectory, taker: DataDirectory
) -> None:
    take_snapshot(giver, 30)
    take_snapshot(giver, 40)
    target, index, digest, manifest = carry(giver, taker)
    assert index == 40
    assert target.install(index, digest, manifest, 5) == ""
    assert (taker.journal.first_index, taker.journal.last_index) == (41, 40)
    assert taker.journal.committed_index == 40
    assert taker.journal.last_chain_digest == giver.journal.chain_digest(40)
    assert taker.snapshots.read(40)[1] == PAYLOAD
    (file,) = taker.quarantine_path.iterdir()
    assert read_segment(file).entries == ((6, b"of another"), (7, b"leadership"))
    for entry in range(41, 51):
        taker.journal.append([(entry, giver.journal.read(entry))])
    assert taker.journal.last_chain_digest == giver.journal.last_chain_digest


def test_committed_entries_that_nobody_could_compare_are_kept_too(
    giver: DataDirectory, taker: DataDirectory
) -> None:
    """The giver's log begins after the taker's ends, so nobody could compare (common = -1)."""
    take_snapshot(giver, 40)
    giver.journal.delete_prefix(41)
    target, index, digest, manifest = carry(giver, taker)
    assert target.install(index, digest, manifest, -1) == ""
    assert taker.journal.first_index == 41
    committed, tail = map(read_segment, sorted(taker.quarantine_path.iterdir()))
    assert committed.entries == tuple((index, b"entry %d" % index) for index in range(1, 6))
    assert tail.entries == ((6, b"of another"), (7, b"leadership"))


def test_a_copy_of_the_log_that_is_interrupted_loses_nothing_and_continues(
    giver, taker, monkeypatch
):
    monkeypatch.setattr(archive, "SEGMENT_BYTES", 10)
    take_snapshot(giver, 40)
    target, *snapshot = carry(giver, taker)
    filling_up = mock.patch.object(taker, "free_bytes", side_effect=[1 << 40, 1 << 20])
    with filling_up, pytest.raises(ReplicationHalt, match="Grow that disk"):
        target.install(*snapshot, -1)
    target.close()
    assert target.install(*snapshot, -1) == "the node is stopping"
    assert (taker.journal.first_index, taker.journal.last_index) == (1, 7)
    target, *snapshot = carry(giver, taker)
    assert target.install(*snapshot, -1) == ""
    segments = [(first, last) for first, last, _ in archive.archived(taker.quarantine_path)]
    assert segments == [(1, 2), (3, 4), (5, 5)]


def test_a_damaged_entry_does_not_keep_the_others_from_being_kept(giver, taker):
    take_snapshot(giver, 40)
    taker.journal.settle()
    with taker.journal._env.write() as txn:  # noqa: SLF001
        txn.put(u64_key(2), b"rotten", db=taker.journal._db)  # noqa: SLF001
    target, index, digest, manifest = carry(giver, taker)
    assert target.install(index, digest, manifest, -1) == ""
    segments = map(read_segment, sorted(taker.quarantine_path.iterdir()))
    assert [index for one in segments for index, _ in one.entries] == [1, 4, 5, 6, 7]


def test_pruned_digests_come_from_the_archive_unless_it_is_damaged(giver, caplog):
    expected = [giver.journal.chain_digest(index) for index in range(18, 23)]
    list(archive.archive_log(giver, 41))
    assert SnapshotExchange(giver).pruned_digests(18, 22) == expected
    (segment,) = giver.archive_path.iterdir()
    segment.write_bytes(segment.read_bytes()[:-1])
    assert SnapshotExchange(giver).pruned_digests(18, 22) == []
    assert "cannot compare a peer's entry 18" in caplog.text


def test_what_does_not_fit_changes_nothing(giver: DataDirectory, taker: DataDirectory) -> None:
    take_snapshot(giver, 40)
    target, index, digest, manifest = carry(giver, taker)
    assert "offered was 41" in target.install(index + 1, digest, manifest, 5)
    assert "manifest" in target.install(index, digest, b"?", 5)
    target.store_chunk(index, 0, b"damaged on the way")
    assert target.install(index, digest, manifest, 5) != ""
    assert (taker.journal.first_index, taker.journal.last_index) == (1, 7)
    assert taker.snapshots.newest_index == 0
    assert not list(taker.quarantine_path.iterdir())


def test_a_crash_between_snapshot_and_log_leaves_the_node_as_it_was(
    giver: DataDirectory, taker: DataDirectory
) -> None:
    take_snapshot(giver, 40)
    _, _, _, manifest = carry(giver, taker)
    taker.snapshots.adopt(manifest)
    info = giver.snapshots.list()[0]
    assert encode_manifest(info) == manifest
    found, refused = taker.snapshots.newest_verified(at_most=taker.journal.last_index)
    assert (found, refused) == (None, [])  # recovery takes the log, and asks again


@pytest.mark.parametrize("tail", [0, 60])
def test_a_snapshot_of_another_log_proves_nothing_of_this_one(
    giver: DataDirectory, taker: DataDirectory, tail: int
) -> None:
    """I1, I3: the node died after it took the snapshot and before it cut its own tail."""
    taker.journal.append([(8 + number, b"never acknowledged") for number in range(tail)])
    take_snapshot(giver, 40)
    _, _, _, manifest = carry(giver, taker)
    taker.snapshots.adopt(manifest)
    assert known_committed(taker) == 5
    assert known_committed(giver) == 50


def test_a_snapshot_that_is_deleted_while_it_is_read_is_gone_and_not_damaged(
    giver: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    take_snapshot(giver, 30)
    take_snapshot(giver, 40)
    read_info = giver.snapshots._info  # noqa: SLF001  # a seam of time

    def read_and_delete(log_index: int) -> SnapshotInfo:
        info = read_info(log_index)
        giver.snapshots.delete_older_than_newest(1)
        return info

    monkeypatch.setattr(giver.snapshots, "_info", read_and_delete)
    assert SnapshotExchange(giver).read_chunk(30, 0) == b""
