"""What the repair of a data directory takes from peers, what it gives up, and what it reports."""

from __future__ import annotations

from contextlib import ExitStack, closing
from functools import partial

import pytest

from replication.repair import directory
from replication.repair.copies import RepairRequest, answer
from replication.repair.directory import DirectoryRepair
from replication.repair.segments import repair_segment
from storage import wal
from storage.data_directory import DataDirectory
from storage.encryption.master_key import master_key
from storage.errors import CorruptionError
from storage.event_layout import EventBatchRecord
from storage.format import u64_key
from storage.log_records import last_hole
from storage.marker import read_marker
from storage.salvage.fresh_start import restore_marker, start_afresh
from storage.salvage.index import discard_damaged_index
from storage.salvage.meta_copy import keep_meta_copy, read_meta_copy
from storage.salvage.replacement import aside_path
from storage.snapshot_layout import decode_manifest
from storage.tail_doubt import TailDoubt, read_doubt
from tests.storage.store_rig import entries, open_descriptors, overwrite, write_snapshot

pytestmark = pytest.mark.usefixtures("flushed", "small_wal")


@pytest.fixture
def small_wal(monkeypatch):
    monkeypatch.setattr(wal, "HALF_BYTES", 4096)
    monkeypatch.setattr("storage.journal.SHORT_BYTES", 0)  # so it holds no copy of an entry


@pytest.fixture
def nodes(tmp_path):
    with ExitStack() as stack:
        yield Nodes(tmp_path, stack)


class Nodes:
    """Makes directories of one cluster, whose log has entries 1 to 9."""

    def __init__(self, folder, stack):
        self.folder, self._stack = folder, stack

    def write(self, name, *, snapshots=(), first=1, damaged=(), meta=(), log=None):
        data = DataDirectory.open(self.folder / name, create=True, cluster_id="c")
        data.journal.append(log or entries(1, 9))
        data.meta.put_many({"owner": b"identity", **dict(meta)})
        for index in snapshots:
            write_snapshot(data.snapshots, index, data.journal.chain_digest(index))
        data.journal.delete_prefix(first)
        for index in damaged:
            overwrite(data.journal._env, "log", u64_key(index), b"damaged")  # noqa: SLF001
        return data

    def peer(self, name="peer", leads=0, **content):
        data = self._stack.enter_context(self.write(name, **content))
        return partial(answer, data.journal, data.snapshots, leads=leads)

    def repair(self, **content):
        self.write("node", **content).close()
        return self._stack.enter_context(closing(DirectoryRepair(self.folder / "node", "c", 2)))


@pytest.mark.parametrize(
    ("content", "problem", "loss"),
    [
        ({}, "", ""),
        ({"damaged": [3], "snapshots": [2, 4]}, "", ""),
        ({"damaged": [5]}, "entry 5 is damaged", "entries 5 to 9"),
        ({"damaged": [2, 7]}, "2 entries from 2 to 7 are damaged", "entries 2 to 9"),
        ({"damaged": [9]}, "", "entries 9 to 9 and any later ones"),
        ({"damaged": [4], "snapshots": [4]}, "entry 4 is damaged", ""),
        ({"damaged": [1]}, "entry 1 is damaged", None),
        ({"first": 4}, "the log begins after entry 3, and no snapshot is sound", None),
    ],
    ids=str,
)
def test_the_problem_and_the_loss_that_giving_up_would_cause(nodes, content, problem, loss):
    repair = nodes.repair(**content)
    assert (repair.problem, repair.describe_loss(), repair.repaired) == (problem, loss, 0)
    assert repair.is_whole == (content in ({}, {"damaged": [9]}))


def test_copies_of_several_peers_are_combined_before_anything_is_given_up(nodes):
    repair = nodes.repair(damaged=[4, 5])
    peers = {"b": nodes.peer("b", leads=2, damaged=[5]), "c": nodes.peer("c", damaged=[4])}
    for repaired, problem in [(1, "entry 4 is damaged"), (2, "")]:
        repair.try_peers({"down": lambda _: None, **peers})
        assert (repair.repaired, repair.problem, repair.log.last_index) == (repaired, problem, 9)


@pytest.mark.parametrize(("leads", "last"), [(0, 9), (1, 9), (2, 3)])
def test_the_log_is_cut_only_for_a_primary_of_its_generation(nodes, leads, last):
    repair = nodes.repair(damaged=[4, 6])
    repair.try_peers({"b": nodes.peer(leads=leads, first=8)})
    assert (repair.log.last_index, bool(repair.problem)) == (last, last == 9)


@pytest.mark.parametrize(
    ("peer", "taken"),
    [
        ({"snapshots": [6, 7]}, [7, 2]),
        ({"snapshots": [1]}, [2]),
        ({"snapshots": [7], "log": [(index, b"other") for index in range(1, 10)]}, [2]),
    ],
    ids=["newer", "older", "foreign"],
)
def test_only_a_needed_newer_snapshot_of_the_same_log_is_taken(nodes, peer, taken):
    repair = nodes.repair(damaged=[4], snapshots=[2])
    repair.try_peers({"b": nodes.peer(first=8, **peer)})
    assert bool(repair.problem) == (taken == [2])
    manifests = repair.serve(RepairRequest([])).snapshots
    assert [decode_manifest(manifest).log_index for manifest in manifests] == taken


@pytest.mark.parametrize(("has_all_answers", "base"), [(True, 4), (False, 0)])
def test_the_log_skips_to_its_snapshot_only_once_no_peer_has_the_entry(
    nodes, has_all_answers, base
):
    repair = nodes.repair(damaged=[4], snapshots=[4])
    peer = nodes.peer(first=8)
    repair.try_peers({"b": peer, "c": peer if has_all_answers else lambda _: None})
    assert (repair.log.base[0], read_doubt(repair.log.meta)) == (base, None)


def test_a_snapshot_beyond_a_lost_end_becomes_the_base(nodes):
    repair = nodes.repair(damaged=[8, 9], snapshots=[9])
    assert repair.describe_loss() == "any entries after 9"
    repair.skip_to_snapshot()
    assert (repair.log.base[0], repair.log.last_index) == (9, 9)


@pytest.mark.parametrize(
    ("peer", "meta", "limit", "base"),
    [
        ({}, {}, 5, 0),
        ({}, {}, 4, 5),
        ({}, {"replayable": b""}, 5, 5),
        ({"first": 2}, {}, 5, 5),
        ({"snapshots": [2, 3]}, {"replayable": b""}, 2, 3),
        ({"log": [*entries(1, 4), (5, b"other")]}, {}, 5, 5),
    ],
    ids=["whole", "too-far", "migrated", "pruned", "snapshot", "foreign"],
)
def test_a_log_without_a_snapshot_reaches_back_to_a_peers(
    nodes, monkeypatch, *, peer, meta, limit, base
):
    monkeypatch.setattr(directory, "REACH_BACK_MAX", limit)
    repair = nodes.repair(first=6, meta=meta)
    peers = {"b": nodes.peer(**peer)}
    for _ in range(3):  # the new base, its entries, its snapshot
        repair.try_peers(peers)
    assert (repair.log.base[0], repair.is_whole) == (base, base < 5)


def test_a_log_that_nothing_can_start_is_given_up_whole(nodes):
    repair = nodes.repair(first=6)
    repair.give_up()
    assert (repair.problem, repair.log.last_index) == ("", 0)


@pytest.mark.parametrize(
    ("indexed", "doubt"), [(9, None), (10, TailDoubt(9, 10, is_unbounded=True))]
)
def test_closing_records_the_last_hole_and_drops_events_beyond_the_log(nodes, indexed, doubt):
    path = nodes.folder / "node"
    with nodes.write("node", damaged=[2, 3], snapshots=[5]) as data:
        data.events.append([EventBatchRecord(1, 1, indexed, b"events")])
    repair = DirectoryRepair(path, "c", 2)
    assert read_meta_copy(path) == {"owner": b"identity"}
    repair.close()
    assert (open_descriptors(path), read_meta_copy(path)["last_hole"]) == ([], b"3")
    with DataDirectory.open(path, create=False) as data:
        assert (last_hole(data.meta), read_doubt(data.meta)) == (3, doubt)
        assert data.events.last_entry() == (0 if doubt else 9)
    discard_damaged_index(path)
    assert list(path.glob("index/*.damaged")) == []


def test_a_directory_without_readable_metadata_starts_afresh_and_keeps_its_files(nodes):
    nodes.write("node", snapshots=[5]).close()
    path = nodes.folder / "node"
    (path / "log/data.mdb").write_bytes(b"rubbish")
    (path / "meta-copy").write_bytes(b"rubbish")
    repair = DirectoryRepair(path, "c", 2)
    assert (repair.log, bool(repair.problem), repair.describe_loss()) == (None, True, None)
    repair.try_peers({"b": nodes.peer(leads=2, snapshots=[7])})
    assert (repair.problem, open_descriptors(path)) == ("", [])
    assert {str(one.relative_to(path)) for one in path.rglob("*.damaged")} == {
        "log/data.mdb.damaged", "log/wal.damaged", "index/data.mdb.damaged",
    }  # fmt: skip
    assert not (path / "meta-copy").exists()
    assert not (path / "log/wal").samefile(path / "log/wal.damaged")
    with DataDirectory.open(path, create=False) as data:
        assert (data.journal.last_index, list(data.snapshots.list())) == (0, [])


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_a_damaged_marker_and_keyring_are_replaced(tmp_path, is_encrypted):
    path, key = tmp_path / "node", str(tmp_path / "key") * is_encrypted
    if key:
        master_key(key).generate()
    with DataDirectory.open(path, create=True, cluster_id="c", key=key) as data:
        marker = data.marker
    (path / "LOCKSTEP").write_bytes(marker.encode().replace(b'"c"', b'"d"'))
    restore_marker(path, "c")
    assert read_marker(path) == marker
    if key:
        (path / "keyring").write_bytes(b"rubbish")
        with pytest.raises(CorruptionError):
            start_afresh(path, "")
        start_afresh(path, key)
        assert (path / "keyring.damaged").read_bytes() == b"rubbish"
        DataDirectory.open(path, create=False, key=key).close()


def test_the_copy_of_the_metadata_is_written_only_when_it_changes(tmp_path, flushed):
    keep_meta_copy(tmp_path, {"owner": b"identity", "committed_index": b"1"})
    flushed.clear()
    keep_meta_copy(tmp_path, {"owner": b"identity", "committed_index": b"2"})
    assert (flushed, read_meta_copy(tmp_path)) == ([], {"owner": b"identity"})


def test_damaged_files_of_one_name_are_numbered(tmp_path):
    for name in ("wal.damaged", "wal.2.damaged", "wal.3.damaged"):
        assert aside_path(tmp_path / "wal") == tmp_path / name
        (tmp_path / name).touch()


def test_snapshots_beyond_a_cut_go_because_the_primary_may_have_another_history(nodes):
    repair = nodes.repair(damaged=[4, 7], snapshots=[2, 7])
    repair.try_peers({"b": nodes.peer(leads=2, first=9)})
    manifests = repair.serve(RepairRequest([])).snapshots
    assert [decode_manifest(manifest).log_index for manifest in manifests] == [2]


@pytest.mark.parametrize("name", ["other.gz", "log-1-2.gz", "log-1-9.gz"])
def test_a_segment_is_repaired_only_if_it_exists_and_the_next_entry_is_known(nodes, name):
    peer = nodes.peer()
    with nodes.write("node") as data:
        for existing in ("other.gz", "log-1-9.gz"):
            (data.path / existing).touch()
        assert not repair_segment(data, data.path / name, [peer])


def test_a_snapshot_beyond_the_log_is_evidence_that_its_end_was_lost(nodes):
    with nodes.write("node", log=entries(1, 5)) as data:
        write_snapshot(data.snapshots, 9)
    with closing(DirectoryRepair(nodes.folder / "node", "c", 2)) as repair:
        repair.skip_to_snapshot()
        assert read_doubt(repair.log.meta) == TailDoubt(5, 9, is_unbounded=True)
